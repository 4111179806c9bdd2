//! All terminal output: headings, lines and tables.
//!
//! Colour is used only on a terminal. `NO_COLOR` and `TERM=dumb` disable it.

use crate::heartbeat;
use owo_colors::OwoColorize;
use std::env;
use std::io::{self, IsTerminal};

#[derive(Clone, Copy, Debug)]
enum Stream {
    Stdout,
    Stderr,
}

fn colours(stream: Stream) -> bool {
    let terminal = match stream {
        Stream::Stdout => io::stdout().is_terminal(),
        Stream::Stderr => io::stderr().is_terminal(),
    };
    terminal
        && env::var_os("NO_COLOR").is_none_or(|value| value.is_empty())
        && env::var_os("TERM").is_none_or(|term| term != "dumb")
}

fn painted(text: &str, stream: Stream, paint: impl Fn(&str) -> String) -> String {
    if colours(stream) { paint(text) } else { text.to_owned() }
}

/// Prints a plain line.
#[expect(clippy::print_stdout, reason = "this module owns terminal output")]
pub(crate) fn line(text: &str) {
    heartbeat::note_output();
    println!("{text}");
}

/// Prints a line that is no part of the result.
#[expect(clippy::print_stderr, reason = "this module owns terminal output")]
pub(crate) fn progress(text: &str) {
    eprintln!("{text}");
}

/// Prints the heading of a step.
pub(crate) fn heading(text: &str) {
    heartbeat::begin_step(text);
    line("");
    line(&painted(&format!("== {text} =="), Stream::Stdout, |text| text.bold().cyan().to_string()));
}

/// Prints a success message.
pub(crate) fn good(text: &str) {
    line(&format!("{} {text}", painted("ok", Stream::Stdout, |text| text.green().to_string())));
}

/// Prints a warning.
pub(crate) fn warning(text: &str) {
    line(&format!("{} {text}", painted("note:", Stream::Stdout, |text| text.yellow().to_string())));
}

/// Prints a failure that does not abort the command.
pub(crate) fn bad(text: &str) {
    line(&format!(
        "{} {text}",
        painted("FAILED", Stream::Stdout, |text| text.red().bold().to_string())
    ));
}

/// Prints a command for the user to copy, and its purpose.
pub(crate) fn suggestion(purpose: &str, command: &str) {
    line(&format!(
        "  {}",
        painted(&format!("# {purpose}"), Stream::Stdout, |text| text.dimmed().to_string())
    ));
    line(&format!("  {command}"));
}

/// Prints a fatal error.
#[expect(clippy::print_stderr, reason = "this module owns terminal output")]
pub(crate) fn error(text: &str) {
    eprintln!("{} {text}", painted("error:", Stream::Stderr, |text| text.red().bold().to_string()));
}

/// Prints rows under a header, columns as wide as their widest cell.
pub(crate) fn table(header: &[&str], rows: &[Vec<String>]) {
    for (place, text) in table_lines(header, rows).iter().enumerate() {
        if place == 0 {
            line(&painted(text, Stream::Stdout, |text| text.bold().to_string()));
        } else {
            line(text);
        }
    }
}

fn table_lines(header: &[&str], rows: &[Vec<String>]) -> Vec<String> {
    let header: Vec<String> = header.iter().map(|cell| (*cell).to_owned()).collect();
    let all: Vec<&Vec<String>> = std::iter::once(&header).chain(rows).collect();
    let width = |column: usize| {
        all.iter()
            .filter_map(|row| row.get(column))
            .map(|cell| cell.chars().count())
            .max()
            .unwrap_or(0)
    };
    let widths: Vec<usize> = (0..header.len()).map(width).collect();
    all.iter()
        .map(|row| {
            let cells: Vec<String> =
                row.iter().zip(&widths).map(|(cell, width)| format!("{cell:<width$}")).collect();
            format!("  {}", cells.join("  ")).trim_end().to_owned()
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_line_up() {
        let lines = table_lines(
            &["node", "address"],
            &[vec!["n1".into(), "http://a".into()], vec!["node-two".into(), "b".into()]],
        );
        assert_eq!(lines, ["  node      address", "  n1        http://a", "  node-two  b"]);
    }
}
