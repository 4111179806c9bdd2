//! Prints JSON objects as the rows of a table.

use clap::Args;
use serde::Serialize;
use serde_json::{Value, json};

use super::client::TargetNode;
use super::rest::items;
use crate::cli::output;

/// A column's heading, the JSON pointer to its value, and the function that formats the value.
pub(crate) type Column = (&'static str, &'static str, fn(&Value) -> String);

/// The arguments of a command that lists what the admin service reports.
#[derive(Debug, Args)]
pub(crate) struct Listing {
    #[command(flatten)]
    pub(super) target: TargetNode,
    /// Prints JSON.
    #[arg(long)]
    pub(super) json: bool,
}

impl Listing {
    /// Prints the items as JSON if that was asked for, and otherwise passes them to `as_table`.
    pub(super) fn print<T: Serialize>(&self, items: T, as_table: impl FnOnce(T)) {
        if self.json { output::line(format!("{:#}", json!(items))) } else { as_table(items) }
    }
}

pub(crate) fn print(rows: &[Value], columns: &[Column], if_empty: &str) {
    let header: Vec<_> = columns.iter().map(|column| column.0).collect();
    let cells = |row: &Value| {
        columns
            .iter()
            .map(|(_, at, format)| format(row.pointer(at).unwrap_or(&Value::Null)))
            .collect()
    };
    output::table(&header, rows.iter().map(cells).collect(), if_empty);
}

/// Formats any value. Control characters are replaced, because untrusted users choose some of the
/// texts and could otherwise send commands to the terminal.
pub(crate) fn text(value: &Value) -> String {
    match value {
        Value::Null => String::new(),
        Value::Bool(is_set) => if *is_set { "yes" } else { "no" }.to_owned(),
        Value::String(text) => text.replace(char::is_control, "?"),
        Value::Array(values) => values.iter().map(text).collect::<Vec<_>>().join(", "),
        Value::Number(_) | Value::Object(_) => value.to_string().replace(char::is_control, "?"),
    }
}

/// Formats seconds since the Unix epoch.
pub(crate) fn moment(value: &Value) -> String {
    match text(value).parse::<u64>() {
        Ok(seconds @ 1..) => output::moment(seconds.saturating_mul(1_000_000)),
        _ => "never".to_owned(),
    }
}

/// Formats the size of a list or a map.
pub(crate) fn count(value: &Value) -> String {
    value.as_object().map_or_else(|| items(value).len(), |map| map.len()).to_string()
}

/// Formats one field of each object in a list.
pub(crate) fn each(list: &Value, field: &str) -> String {
    text(&items(list).iter().map(|item| item[field].clone()).collect())
}
