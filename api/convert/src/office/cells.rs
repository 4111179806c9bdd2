//! Finds the cells of an XLSX file that show something else than they store, such as dates.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

use super::markup::tags;
use crate::limits::TEXT_BYTES_MAX;
use crate::number_format::{self, Epoch};

#[derive(Default)]
struct Cell<'a> {
    kind: Cow<'a, str>,
    style: usize,
    value: Cow<'a, str>,
    formula: Cow<'a, str>,
}

/// The number formats of a workbook.
#[derive(Default)]
struct Formats<'a> {
    epoch: Epoch,
    patterns_by_id: BTreeMap<Cow<'a, str>, Cow<'a, str>>,
    ids_by_style: Vec<Cow<'a, str>>,
}

/// Appends each such text once. In the markup, the styles must precede the sheets.
pub(super) fn push_shown(markup: &str, text: &mut String) {
    let mut formats = Formats::default();
    let mut is_in_cell_styles = false;
    let mut cell = Cell::default();
    let mut seen = BTreeSet::new();
    for tag in tags(markup) {
        match tag.name {
            _ if text.len() > TEXT_BYTES_MAX => return,
            "cellXfs" => is_in_cell_styles = !tag.is_closing(),
            "c" if tag.is_closing() => {
                let shown = formats.shown(&std::mem::take(&mut cell));
                if let Some(shown) = shown.filter(|shown| seen.insert(shown.clone())) {
                    text.extend([" ", &shown]);
                }
            }
            _ if tag.is_closing() => {}
            "workbookPr" if matches!(&*tag.attribute("date1904"), "1" | "true") => {
                formats.epoch = Epoch::Year1904;
            }
            // Those after the cells' styles belong to conditional formats.
            "numFmt" if formats.ids_by_style.is_empty() => {
                let id = tag.attribute("numFmtId");
                formats.patterns_by_id.insert(id, tag.attribute("formatCode"));
            }
            "xf" if is_in_cell_styles => formats.ids_by_style.push(tag.attribute("numFmtId")),
            "c" => {
                let style = tag.attribute("s").parse().unwrap_or(0);
                cell = Cell { kind: tag.attribute("t"), style, ..Cell::default() };
            }
            "v" => cell.value = tag.text(),
            "f" => cell.formula = tag.text(),
            _ => {}
        }
    }
}

impl Formats<'_> {
    fn shown(&self, cell: &Cell<'_>) -> Option<String> {
        let shown = match &*cell.kind {
            "str" => return None,
            _ if cell.value.is_empty() => cell.formula.to_string(),
            "b" => if cell.value == "1" { "TRUE" } else { "FALSE" }.to_owned(),
            "" | "n" => {
                let id = self.ids_by_style.get(cell.style).map_or("", |id| &**id);
                let own = self.patterns_by_id.get(id).map(|pattern| &**pattern);
                let pattern = own.unwrap_or_else(|| number_format::built_in(id));
                number_format::shown(cell.value.parse().ok()?, pattern, self.epoch)
            }
            _ => return None,
        };
        (shown != cell.value).then_some(shown)
    }
}
