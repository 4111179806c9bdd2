//! *End marks*: small files that say how far the log has been synced. The segments alone cannot
//! tell a lost end from a torn write, or an old copy from the current log.
//!
//! Invariant: **a mark names only a batch that is already durable.** A mark may lag, be torn or be
//! missing, so a crash never makes a log look too short. Neither does a release without marks.

use std::fs::{self, File};
use std::io;
use std::os::unix::fs::FileExt;
use std::path::Path;

use skep_placement::ids::RaftId;

/// The name of an end mark, in the log's folder and on devices.
pub const END_MARK_FILE: &str = "log-end";

/// The end of a node's log. It only increases, even if the log is replaced.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct LogEnd {
    /// The highest Raft id of the system group in the log, or 0. A rejoin or a restore begins a new
    /// log, whose batches count from 1 again, but always under a higher id.
    pub system: RaftId,
    /// The number of the last batch.
    pub batch: u64,
}

impl LogEnd {
    /// Reads a mark. Returns `None` if it is missing, torn or unreadable.
    pub(crate) fn read(path: &Path) -> Option<Self> {
        Self::parse(&fs::read_to_string(path).ok()?)
    }

    /// Overwrites a mark in place, which also works on a full disk. It does not sync.
    pub(crate) fn write(self, mark: &File) -> io::Result<()> {
        mark.write_all_at(self.line().as_bytes(), 0)
    }

    fn line(self) -> String {
        let numbers = format!("{:020} {:020}", self.system.0, self.batch);
        format!("{numbers} {:08x}\n", crc32c::crc32c(numbers.as_bytes()))
    }

    fn parse(text: &str) -> Option<Self> {
        let mut numbers = text.split(' ').map(str::parse::<u64>);
        let end = Self { system: RaftId(numbers.next()?.ok()?), batch: numbers.next()?.ok()? };
        text.starts_with(&end.line()).then_some(end)
    }
}

/// Opens the mark in a folder for writing, and creates it if it is missing.
pub(crate) fn open_mark(folder: &Path) -> io::Result<File> {
    File::options().create(true).truncate(false).write(true).open(folder.join(END_MARK_FILE))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_torn_or_damaged_mark_says_nothing() {
        for number in [0, 1, 4_711, u64::MAX] {
            let end = LogEnd { system: RaftId(number / 3), batch: number };
            let line = end.line();
            assert_eq!((LogEnd::parse(&line), line.len()), (Some(end), 51));
            for at in 0..line.len() {
                assert_eq!(LogEnd::parse(&line[..at]), None);
                for bit in 0..8 {
                    let mut bytes = line.clone().into_bytes();
                    bytes[at] ^= 1 << bit;
                    assert_eq!(LogEnd::parse(&String::from_utf8_lossy(&bytes)), None);
                }
            }
        }
    }
}
