//! Reads the cells of workbooks. Like a [`crate::Conversion`], this belongs in a child process.

use std::io::Cursor;

use calamine::{Data, Dimensions, Reader, SheetVisible, Sheets, Xls, open_workbook_auto_from_rs};

use crate::number_format::{self, Epoch};

/// The start of a compound file, such as XLS.
pub(crate) const COMPOUND_FILE: &[u8] = b"\xd0\xcf\x11\xe0";

/// Returns true if a file begins like XLSX, ODS or XLS. It parses nothing.
#[must_use]
pub fn is_workbook(bytes: &[u8]) -> bool {
    bytes.starts_with(b"PK\x03\x04") || bytes.starts_with(COMPOUND_FILE)
}

/// Returns the name of the first visible sheet with content in one line, and then its CSV.
///
/// Lines are numbered like the rows, because a line break in a cell becomes NUL and a space. A
/// merged cell is repeated in each of its rows that has other content.
#[must_use]
pub fn first_sheet(bytes: &[u8]) -> Option<String> {
    let mut book = open_workbook_auto_from_rs(Cursor::new(bytes)).ok()?;
    let mut sheets = book.sheets_metadata().to_vec();
    sheets.retain(|sheet| sheet.visible == SheetVisible::Visible);
    for sheet in sheets {
        let cells = book.worksheet_range(&sheet.name).ok()?;
        let Some((top, left)) = cells.start() else { continue };
        let styles = book.worksheet_style(&sheet.name).ok();
        let merged = merged_cells(&mut book, &sheet.name);
        let mut csv = sheet.name.replace('\n', " ") + &"\n".repeat(top as usize + 1);
        for (row, values) in (top..).zip(cells.rows()) {
            csv += &",".repeat(left as usize);
            let is_filled = values.iter().any(|value| *value != Data::Empty);
            let reaches_row =
                |area: &&Dimensions| is_filled && area.start.0 < row && row <= area.end.0;
            let from_above: Vec<_> = merged.iter().filter(reaches_row).collect();
            for (column, value) in (left..).zip(values) {
                let area = from_above.iter().find(|area| area.start.1 == column);
                let place = area.map_or((row, column), |area| area.start);
                let value = cells.get_value(place).unwrap_or(value);
                let style = styles.as_ref().and_then(|styles| styles.get(place));
                let format = style.and_then(|style| style.number_format.as_ref());
                let text = match (value, format) {
                    // A staff number can owe its leading zeros to its format.
                    (Data::Float(number), Some(format)) => {
                        number_format::shown(*number, &format.format_code, Epoch::Year1900)
                    }
                    _ => spellings(value).swap_remove(0),
                };
                csv.extend(["\"", &text.replace('"', "\"\"").replace(['\r', '\n'], "\0 "), "\","]);
            }
            csv.push('\n');
        }
        return Some(csv);
    }
    None
}

fn merged_cells(book: &mut Sheets<Cursor<&[u8]>>, sheet: &str) -> Vec<Dimensions> {
    match book {
        Sheets::Xlsx(book) => book.merge_cells_by_sheet_name(sheet).unwrap_or_default(),
        Sheets::Xls(book) => book.merge_cells_by_sheet_name(sheet).unwrap_or_default(),
        _ => Vec::new(),
    }
}

/// Returns the text of all sheets of an XLS file.
pub(crate) fn xls_text(bytes: &[u8]) -> Option<String> {
    let mut pieces = Vec::new();
    for (name, cells) in Xls::new(Cursor::new(bytes)).ok()?.worksheets() {
        pieces.push(name);
        pieces.extend(cells.used_cells().flat_map(|(_, _, value)| spellings(value)));
    }
    Some(pieces.join(" "))
}

/// Returns at least one way to write a value.
fn spellings(value: &Data) -> Vec<String> {
    match value {
        Data::DateTime(moment) if moment.is_duration() || moment.as_f64() < 1.0 => {
            vec![number_format::shown(moment.as_f64(), "[h]:mm:ss", Epoch::Year1900)]
        }
        Data::DateTime(moment) if moment.as_f64() < number_format::DAYS_MAX => {
            let (year, month, day, ..) = moment.to_ymd_hms_milli();
            vec![
                format!("{year}-{month:02}-{day:02}"),
                format!("{day:02}.{month:02}.{year}"),
                format!("{month:02}/{day:02}/{year}"),
            ]
        }
        _ => vec![value.to_string()],
    }
}
