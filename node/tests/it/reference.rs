//! Generates the pages of `docs/reference` from the definitions in the code, and compares them.
//!
//! `UPDATE_GOLDEN=1 cargo xtask test reference::` rewrites each page below its marker.

mod cli;
mod configuration;
mod errors;
mod limits;
mod metrics;
mod sources;

use std::{env, fs};

const MARKER: &str = "<!-- The rest of this page is generated. -->\n";

/// Compares or rewrites the generated part of a page, and returns the part above it.
fn check(name: &str, generated: &str) -> String {
    let path = format!("../docs/reference/{name}.md");
    let page = fs::read_to_string(&path).unwrap();
    let (top, stored) = page.split_once(MARKER).expect("the page has the marker");
    if env::var_os("UPDATE_GOLDEN").is_some() {
        fs::write(&path, format!("{top}{MARKER}{generated}")).unwrap();
    } else {
        assert!(
            stored == generated,
            "{path} is out of date: run `UPDATE_GOLDEN=1 cargo xtask test reference::`\n{:#?}",
            stored.lines().zip(generated.lines()).find(|(old, new)| old != new)
        );
    }
    top.to_owned()
}

/// Formats a Markdown table. The result is empty if there are no rows.
fn table<const N: usize>(header: [&str; N], rows: impl IntoIterator<Item = [String; N]>) -> String {
    let line = |row: [String; N]| {
        format!("| {} |\n", row.map(|cell| cell.replace('\n', " ").replace('|', "\\|")).join(" | "))
    };
    let body: String = rows.into_iter().map(line).collect();
    if body.is_empty() {
        return body;
    }
    format!("\n| {} |\n{}|\n{body}", header.join(" | "), "|---".repeat(N))
}

/// Formats each item as code, and joins them with commas.
fn code_list(items: impl IntoIterator<Item = impl std::fmt::Display>) -> String {
    items.into_iter().map(|item| format!("`{item}`")).collect::<Vec<_>>().join(", ")
}
