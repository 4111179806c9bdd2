//! Tells from a converter's status and messages whether the file or the node is at fault.
//!
//! Invariant: a kill is never blamed on the file, because callers remember such a verdict.

use std::io;
use std::process::ExitStatus;

use skep_api::converter::was_killed;
use tokio::io::{AsyncRead, AsyncReadExt};

/// The amount that is kept of each end of the messages.
const MESSAGES_END_BYTES: usize = 4 << 10;
const LINE_BYTES_MAX: usize = 200;
const EXIT_CODE_OF_PANIC: i32 = 101;

/// The words in which Rust, the C and C++ libraries and the renderers report a lack of memory.
const OUT_OF_MEMORY: [&str; 5] =
    ["out of memory", "memory allocation", "cannot allocate", "bad_alloc", "get_buffer() failed"];

/// The way in which a converter ended.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum ConverterEnding {
    /// Its output is the result.
    Finished,
    /// The file made it crash or exceed a limit.
    Crashed,
    /// It or its program was killed, or could not start.
    Interrupted,
}

impl ConverterEnding {
    pub(super) fn of(status: ExitStatus) -> Self {
        match status.code() {
            Some(0) => Self::Finished,
            Some(EXIT_CODE_OF_PANIC) => Self::Crashed,
            None if !was_killed(status) => Self::Crashed,
            _ => Self::Interrupted,
        }
    }
}

/// Both ends of the standard error of a converter and its program.
#[derive(Debug)]
pub(super) struct ConverterMessages(String);

impl ConverterMessages {
    /// Reads to the end, so that a full pipe never stops the writer.
    pub(super) async fn read(mut pipe: impl AsyncRead + Unpin) -> io::Result<Self> {
        let mut kept = Vec::new();
        while pipe.read_buf(&mut kept).await? > 0 {
            if kept.len() > 2 * MESSAGES_END_BYTES {
                kept.drain(MESSAGES_END_BYTES..kept.len() - MESSAGES_END_BYTES);
            }
        }
        Ok(Self(String::from_utf8_lossy(&kept).trim().to_owned()))
    }

    pub(super) fn report_lack_of_memory(&self) -> bool {
        let text = self.0.to_ascii_lowercase();
        OUT_OF_MEMORY.iter().any(|words| text.contains(words))
    }

    /// Returns the first line, which mostly has the cause, and the last, with a program's status.
    pub(super) fn summary(&self) -> Vec<&str> {
        let mut lines = self.0.lines();
        let ends = [lines.next(), lines.next_back()].into_iter().flatten();
        ends.map(|line| &line[..line.floor_char_boundary(LINE_BYTES_MAX)]).collect()
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt;

    use rustix::process::Signal;

    use super::{ConverterEnding, ConverterMessages, ExitStatus, MESSAGES_END_BYTES};

    #[test]
    fn only_crashes_and_limits_are_blamed_on_the_file() {
        let ending = |raw| ConverterEnding::of(ExitStatus::from_raw(raw));
        assert_eq!(ending(0), ConverterEnding::Finished);
        for raw in [Signal::ABORT.as_raw(), Signal::XCPU.as_raw(), 101 << 8] {
            assert_eq!(ending(raw), ConverterEnding::Crashed, "{raw}");
        }
        for raw in [Signal::KILL.as_raw(), Signal::TERM.as_raw(), 1 << 8] {
            assert_eq!(ending(raw), ConverterEnding::Interrupted, "{raw}");
        }
    }

    #[tokio::test]
    async fn both_ends_of_long_messages_are_kept() {
        let text = format!("no codec\n{}Out of memory\n", "noise\n".repeat(50_000));
        let messages = ConverterMessages::read(text.as_bytes()).await.unwrap();
        assert!(messages.0.len() <= 2 * MESSAGES_END_BYTES);
        assert_eq!(messages.summary(), ["no codec", "Out of memory"]);
        assert!(messages.report_lack_of_memory());
        assert!(!ConverterMessages("no codec".to_owned()).report_lack_of_memory());
    }
}
