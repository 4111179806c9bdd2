//! All terminal output: lines, tables and errors. Colour is used only on a terminal.

use std::io::{ErrorKind, IsTerminal, Write};
use std::sync::OnceLock;

use comfy_table::presets::NOTHING;
use comfy_table::{Cell, ContentArrangement, Table};
use indicatif::{ProgressBar, ProgressStyle};
use owo_colors::OwoColorize;
use rustix::fs::FileType;
use rustix::io::Errno;

use super::errors::CliError;
use crate::telemetry::log_queue;

/// The first failure to write to standard output.
static WRITE_ERROR: OnceLock<std::io::Error> = OnceLock::new();

/// Prints a line to standard output. A failure is reported when the command ends.
pub(super) fn line(text: impl AsRef<str>) {
    if let Err(error) = writeln!(std::io::stdout().lock(), "{}", text.as_ref()) {
        WRITE_ERROR.get_or_init(|| error);
    }
}

/// Fails if a line was lost, unless its reader has closed the pipe.
pub(super) fn finish() -> Result<(), CliError> {
    let lost = WRITE_ERROR.get().filter(|error| error.kind() != ErrorKind::BrokenPipe);
    lost.map_or(Ok(()), |error| Err(CliError::failed(format!("cannot print: {error}"))))
}

/// Fails with `remedy` unless all lines so far have reached their reader, or the disk.
pub(super) fn confirm_secret(remedy: &str) -> Result<(), CliError> {
    let error = match (WRITE_ERROR.get(), rustix::fs::fsync(std::io::stdout())) {
        (Some(error), _) => error.to_string(),
        // Pipes and terminals cannot be synced.
        (None, Ok(()) | Err(Errno::INVAL | Errno::ROFS | Errno::NOTSUP)) => return Ok(()),
        (None, Err(error)) => error.to_string(),
    };
    Err(CliError::failed(format!("cannot print the secret: {error}; {remedy}")))
}

/// Returns true if standard output is a device such as `/dev/null`, or was closed.
pub(super) fn is_discarded() -> bool {
    let stdout = std::io::stdout();
    let kind = rustix::fs::fstat(&stdout).map(|found| FileType::from_raw_mode(found.st_mode));
    kind == Ok(FileType::CharacterDevice) && !stdout.is_terminal()
}

/// Prints the heading of a table.
pub(super) fn heading(text: &str) {
    line("");
    line(if std::io::stdout().is_terminal() { text.bold().to_string() } else { text.to_owned() });
}

/// Prints a table, or `if_empty` if there are no rows.
pub(super) fn table(header: &[&str], rows: Vec<Vec<String>>, if_empty: &str) {
    if rows.is_empty() {
        line(format!("  {if_empty}"));
        return;
    }
    let mut table = Table::new();
    table.load_style(NOTHING).set_content_arrangement(ContentArrangement::Disabled);
    table.set_header(header.iter().map(|name| Cell::new(name.to_uppercase())));
    for row in rows {
        // Replace control characters. Users choose some of these texts, and could otherwise send
        // escape sequences to the terminal.
        table.add_row(row.iter().map(|cell| cell.replace(char::is_control, "?")));
    }
    table.lines().for_each(|text| line(text.trim_end()));
}

/// Returns a progress bar that counts thousandths. It is drawn only if standard error is a
/// terminal.
pub(super) fn permille_bar() -> ProgressBar {
    let style =
        ProgressStyle::with_template("{bar:30.cyan/blue} {percent:>3} % {elapsed} {wide_msg}")
            .expect("the template is valid");
    ProgressBar::new(1_000).with_style(style)
}

/// Returns a progress bar that leaves room for sizes, a rate and a time within 80 columns.
pub(super) fn short_bar() -> ProgressBar {
    let style = ProgressStyle::with_template("{bar:20.cyan/blue} {percent:>3} % {wide_msg}");
    permille_bar().with_style(style.expect("the template is valid"))
}

/// Prints a non-fatal note to standard error.
pub(super) fn note(text: &str) {
    let mark = if std::io::stderr().is_terminal() {
        "note:".yellow().to_string()
    } else {
        "note:".to_owned()
    };
    let _closed = writeln!(std::io::stderr().lock(), "{mark} {text}");
}

/// Prints a fatal error to standard error.
pub(super) fn error(text: &str) {
    let mark = if std::io::stderr().is_terminal() {
        "error:".red().bold().to_string()
    } else {
        "error:".to_owned()
    };
    log_queue::flush_around(|| log_queue::write(format!("{mark} {text}\n").as_bytes()));
}

/// Prints the help, the version or a usage error.
pub(super) fn clap(error: &clap::Error) {
    // Ignore the error if the reader has closed the pipe.
    let _closed = error.print();
}

/// Clears the terminal for a redraw.
pub(super) fn clear_screen() {
    if std::io::stdout().is_terminal() {
        let _closed = write!(std::io::stdout().lock(), "\x1b[2J\x1b[H");
    }
}

/// Formats a byte count with a binary unit.
pub(super) fn bytes(count: u64) -> String {
    bytesize::ByteSize(count).display().iec().to_string()
}

/// Formats microseconds since the Unix epoch as an RFC 3339 time in UTC.
pub(super) fn moment(micros: u64) -> String {
    let moment = time::OffsetDateTime::from_unix_timestamp_nanos(i128::from(micros) * 1000);
    let text = moment.ok().and_then(|moment| moment.replace_nanosecond(0).ok());
    let text =
        text.and_then(|moment| moment.format(&time::format_description::well_known::Rfc3339).ok());
    text.unwrap_or_else(|| micros.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn formats_sizes_and_times() {
        let shown = [0, 1023, 1024, 1536, 10_239, 1_048_576, 5_000_000_000, u64::MAX].map(bytes);
        assert_eq!(
            shown,
            ["0 B", "1023 B", "1.0 KiB", "1.5 KiB", "10.0 KiB", "1.0 MiB", "4.7 GiB", "16.0 EiB"]
        );
        assert_eq!(moment(1_700_000_000_123_456), "2023-11-14T22:13:20Z");
    }
}
