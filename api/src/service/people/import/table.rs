//! Finds the table of people in CSV as spreadsheets write it and as people type it.

use crate::limits;

const SEPARATORS: [u8; 4] = *b",;\t|";

/// The texts that spreadsheets show for a failed formula, in the languages of the web page.
const FORMULA_ERRORS: &str = "#N/A #REF! #VALUE! #NAME? #DIV/0! #NUM! #NULL! #DATA! #SPILL! #CALC! \
    #NV #BEZUG! #WERT! #ZAHL!";

/// The meaning of a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum PersonColumn {
    Login,
    Name,
    FirstName,
    LastName,
    Email,
    Group,
    Password,
}

impl PersonColumn {
    /// Recognises a heading in the languages of the web page.
    fn of(heading: &str) -> Option<Self> {
        let letters = heading.to_lowercase().replace(|letter: char| !letter.is_alphanumeric(), "");
        Some(match letters.as_str() {
            "username" | "login" | "benutzername" => Self::Login,
            "name" | "displayname" | "fullname" | "anzeigename" => Self::Name,
            "firstname" | "givenname" | "vorname" => Self::FirstName,
            "lastname" | "surname" | "familyname" | "nachname" => Self::LastName,
            "email" | "mail" | "emailaddress" | "emailadresse" => Self::Email,
            "group" | "gruppe" => Self::Group,
            "password" | "passwort" | "kennwort" => Self::Password,
            _ => return None,
        })
    }
}

/// A reason why no row of a file can be read.
#[derive(Debug, thiserror::Error)]
pub(super) enum PeopleTableError {
    #[error("no line names the columns; one of them must be called username")]
    NoHeader,
    #[error("the columns {0} and {1} mean the same; remove one of them")]
    Twice(String, String),
    #[error("a quotation mark in line {0} is never closed")]
    OpenQuote(usize),
    #[error("the file has no people below the names of its columns")]
    Empty,
    #[error("a file can have at most {} people", limits::IMPORTED_PEOPLE)]
    TooLong,
}

/// A row that is not empty.
pub(super) struct CsvRow {
    /// The line of the file in which it begins, from 1.
    pub(super) line: usize,
    pub(super) cells: csv::StringRecord,
}

/// The header and the rows below it.
pub(super) struct PeopleTable {
    pub(super) header: CsvRow,
    pub(super) rows: Vec<CsvRow>,
    columns: Vec<Option<PersonColumn>>,
}

impl PeopleTable {
    /// Takes the line and the separator that give the most known headings.
    pub(super) fn parse(text: &str) -> Result<Self, PeopleTableError> {
        let text = text.trim_end_matches('\u{1a}').replace("\r\n", "\n").replace('\r', "\n");
        let (line, separator) = find_header(&text).ok_or(PeopleTableError::NoHeader)?;
        let above: usize = text.split_inclusive('\n').take(line - 1).map(str::len).sum();
        let mut rows = split_rows(&text[above..], separator, line)?.into_iter();
        let header = rows.next().ok_or(PeopleTableError::NoHeader)?;
        let columns: Vec<_> = header.cells.iter().map(PersonColumn::of).collect();
        for (later, column) in columns.iter().enumerate().filter(|(_, column)| column.is_some()) {
            if let Some(first) = columns[..later].iter().position(|other| other == column) {
                let [first, later] = [first, later].map(|place| header.cells[place].to_owned());
                return Err(PeopleTableError::Twice(first, later));
            }
        }
        // Lists that were joined repeat their header.
        let rows: Vec<CsvRow> = rows.filter(|row| row.cells != header.cells).collect();
        if rows.is_empty() {
            return Err(PeopleTableError::Empty);
        }
        Ok(Self { header, rows, columns })
    }

    /// Returns a cell, which is empty if the table or the row lacks it.
    pub(super) fn cell<'a>(&self, row: &'a CsvRow, column: PersonColumn) -> &'a str {
        let place = self.columns.iter().position(|known| *known == Some(column));
        place.and_then(|place| row.cells.get(place)).unwrap_or_default()
    }

    /// Returns a cell that would be imported although its formula has failed.
    pub(super) fn formula_error<'a>(&self, row: &'a CsvRow) -> Option<&'a str> {
        let mut used =
            row.cells.iter().zip(&self.columns).filter_map(|(cell, column)| column.map(|_| cell));
        used.find(|cell| FORMULA_ERRORS.split(' ').any(|error| error == *cell))
    }

    /// Returns the headings that mean nothing here. A filled column without one gets its number.
    pub(super) fn skipped_columns(&self) -> Vec<String> {
        let is_filled = |place: usize| {
            self.rows.iter().any(|row| row.cells.get(place).is_some_and(|cell| !cell.is_empty()))
        };
        let unknown = (0..self.header.width()).filter(|place| self.columns[*place].is_none());
        let named = unknown.filter_map(|place| match &self.header.cells[place] {
            "" => is_filled(place).then(|| (place + 1).to_string()),
            heading => Some(heading.to_owned()),
        });
        named.collect()
    }
}

impl CsvRow {
    /// Returns the number of cells without the empty ones at the end.
    pub(super) fn width(&self) -> usize {
        self.cells.len() - self.cells.iter().rev().take_while(|cell| cell.trim().is_empty()).count()
    }
}

fn find_header(text: &str) -> Option<(usize, u8)> {
    let mut best = ((0, 0), None);
    for (line, content) in (1..=limits::IMPORT_TITLE_LINES).zip(text.lines()) {
        for separator in SEPARATORS {
            for row in split_rows(content, separator, line).unwrap_or_default() {
                let known: Vec<_> = row.cells.iter().filter_map(PersonColumn::of).collect();
                let score = (known.len(), row.cells.len());
                if known.contains(&PersonColumn::Login) && score > best.0 {
                    best = (score, Some((line, separator)));
                }
            }
        }
    }
    best.1
}

fn split_rows(
    text: &str,
    separator: u8,
    first_line: usize,
) -> Result<Vec<CsvRow>, PeopleTableError> {
    let text = without_padding(text, char::from(separator), first_line)?;
    let mut builder = csv::ReaderBuilder::new();
    builder.delimiter(separator).has_headers(false).flexible(true);
    let mut rows = Vec::new();
    // A flexible reader of a string cannot fail.
    for cells in builder.from_reader(text.as_bytes()).into_records().flatten() {
        if cells.as_slice().trim().is_empty() {
            continue;
        }
        if rows.len() > limits::IMPORTED_PEOPLE {
            return Err(PeopleTableError::TooLong);
        }
        // The position of a record lies before the empty lines that precede it.
        let position = cells.position().map_or([0, 1], |at| [at.byte(), at.line()]);
        let [byte, line] = position.map(|number| usize::try_from(number).unwrap_or(1));
        let empty = text.bytes().skip(byte).take_while(|byte| *byte == b'\n').count();
        rows.push(CsvRow { line: first_line + line - 1 + empty, cells });
    }
    Ok(rows)
}

/// Removes the spaces around cells. The CSV reader would take a quotation mark after a space for
/// text, and its own trimming would also change a quoted password.
fn without_padding(
    text: &str,
    separator: char,
    first_line: usize,
) -> Result<String, PeopleTableError> {
    let ends = [separator, '\n'];
    let is_padding = |letter: char| letter.is_whitespace() && !ends.contains(&letter);
    let (mut bare, mut rest) = (String::new(), text);
    while !rest.is_empty() {
        rest = rest.trim_start_matches(is_padding);
        while let Some(inside) = rest.strip_prefix('"') {
            let Some((quoted, after)) = inside.split_once('"') else {
                return Err(PeopleTableError::OpenQuote(first_line + bare.matches('\n').count()));
            };
            bare.extend(["\"", quoted, "\""]);
            rest = after;
        }
        let (cell, after) = rest.split_at(rest.find(ends).unwrap_or(rest.len()));
        let (end, after) = after.split_at(after.len().min(1));
        bare.extend([cell.trim_end_matches(is_padding), end]);
        rest = after;
    }
    Ok(bare)
}
