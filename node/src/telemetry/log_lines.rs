//! The log writer, which turns each event into one line of bounded length.
//!
//! Anyone who can reach a port can influence logged names, paths and messages. An unescaped line
//! break would let them forge a log line.

use std::borrow::Cow;
use std::fmt::Write as _;
use std::io::{self, Write};

use tracing_subscriber::fmt::MakeWriter;

use super::log_queue;

/// The length at which a text line is truncated.
const LINE_BYTES_MAX: usize = 16 << 10;

/// Writes events to standard error.
#[derive(Clone, Copy, Debug)]
pub(super) enum LogLines {
    /// Text that keeps colour codes. The formatter has already escaped any codes inside fields.
    Coloured,
    /// Text without colour codes.
    Plain,
    /// JSON, written unchanged: it has no raw line breaks, and truncation would make it invalid.
    Json,
}

impl<'a> MakeWriter<'a> for LogLines {
    type Writer = Self;

    fn make_writer(&'a self) -> Self {
        *self
    }
}

impl Write for LogLines {
    /// Writes one event. The formatter always passes a complete one.
    fn write(&mut self, event: &[u8]) -> io::Result<usize> {
        let line = match self {
            Self::Json => Cow::Borrowed(event),
            Self::Coloured | Self::Plain => one_line(event, matches!(self, Self::Coloured)),
        };
        log_queue::write(&line);
        Ok(event.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Escapes and truncates an event to one line that ends in a newline.
fn one_line(event: &[u8], is_coloured: bool) -> Cow<'_, [u8]> {
    let text = event.strip_suffix(b"\n").unwrap_or(event);
    let is_kept = |character: char| {
        !character.is_control() || character == '\t' || (is_coloured && character == '\u{1b}')
    };
    let text = String::from_utf8_lossy(text);
    if text.len() <= LINE_BYTES_MAX && text.chars().all(is_kept) {
        return Cow::Borrowed(event);
    }
    let mut line = String::with_capacity(text.len().min(LINE_BYTES_MAX) + 64);
    for (at, character) in text.char_indices() {
        if line.len() >= LINE_BYTES_MAX {
            write!(line, "… ({} bytes more)", text.len() - at)
                .expect("writing to a string cannot fail");
            break;
        }
        if is_kept(character) {
            line.push(character);
        } else {
            line.extend(character.escape_default());
        }
    }
    line.push('\n');
    Cow::Owned(line.into_bytes())
}

#[cfg(test)]
mod tests {
    use super::{LINE_BYTES_MAX, one_line};

    fn shown(event: &str) -> String {
        String::from_utf8(one_line(event.as_bytes(), false).into_owned()).expect("text")
    }

    #[test]
    fn a_field_cannot_forge_a_line() {
        assert_eq!(shown("a node joins name=n1\n"), "a node joins name=n1\n");
        assert_eq!(
            shown("name=n9\n2026 INFO forged\r\u{1b}[2K\u{85}\n"),
            "name=n9\\n2026 INFO forged\\r\\u{1b}[2K\\u{85}\n"
        );
    }

    #[test]
    fn a_field_cannot_fill_the_log() {
        let line = shown(&"é".repeat(LINE_BYTES_MAX));
        assert!(
            line.len() < LINE_BYTES_MAX + 64 && line.ends_with("… (16384 bytes more)\n"),
            "{}",
            line.len()
        );
    }
}
