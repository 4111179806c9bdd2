//! Naming and creation of segment files.
//!
//! **A file with its final name has a valid header.** Before a segment is used, it is written and
//! synced under a temporary name, then renamed, and then the folder is synced.

use std::sync::Arc;

use super::batch::BatchBody;
use super::cipher::SegmentCipher;
use super::error::LogError;
use super::files::{LogFile, LogFiles, write_with_space};
use super::header::LogSegmentHeader;

const PREFIX: &str = "segment-";
const SUFFIX: &str = ".log";
const TEMPORARY_SUFFIX: &str = ".new";
/// Digits of the number in a name.
const DIGITS: usize = 20;

/// Returns the file name of a segment.
pub(crate) fn name(number: u64) -> String {
    format!("{PREFIX}{number:0DIGITS$}{SUFFIX}")
}

/// Parses a segment's number from its file name. Returns `None` for other files.
pub(crate) fn number(name: &str) -> Option<u64> {
    let digits = name.strip_prefix(PREFIX)?.strip_suffix(SUFFIX)?;
    if digits.len() == DIGITS && digits.bytes().all(|byte| byte.is_ascii_digit()) {
        digits.parse().ok()
    } else {
        None
    }
}

/// Returns true for the temporary name of an unfinished segment.
pub(crate) fn is_temporary(name: &str) -> bool {
    name.strip_suffix(TEMPORARY_SUFFIX).and_then(number).is_some()
}

/// The segment that the writer appends to.
#[derive(Debug)]
pub(crate) struct OpenLogSegment {
    pub(crate) number: u64,
    pub(crate) file: Arc<dyn LogFile>,
    pub(crate) salt: u32,
    pub(crate) cipher: SegmentCipher,
    pub(crate) sector: u32,
    /// The offset of the first batch.
    pub(crate) start: u64,
    /// The offset of the next batch.
    pub(crate) end: u64,
}

impl OpenLogSegment {
    /// Returns the file from which records are read.
    pub(crate) fn reader(&self) -> Arc<dyn LogFile> {
        self.cipher.reader(&self.file)
    }
}

/// Creates a segment durably, with `repeat` as its first batch if given.
///
/// # Errors
/// A system call failed. The state on disk is then unknown.
pub(crate) fn create(
    files: &dyn LogFiles,
    header: &LogSegmentHeader,
    repeat: Option<&BatchBody>,
) -> Result<OpenLogSegment, LogError> {
    let name = name(header.segment);
    let temporary = format!("{name}{TEMPORARY_SUFFIX}");
    let cipher = SegmentCipher::open(files, &name, header.key_prefix.as_ref())?;
    let mut bytes = header.encode();
    let start = u64::try_from(bytes.len()).expect("a length fits into 64 bits");
    if let Some(body) = repeat {
        bytes.extend(body.clone().frame(header.first, header.salt, header.sector, &cipher, start));
    }
    let file = write_with_space(files, || files.create(&temporary))
        .map_err(|error| LogError::io("create", &temporary, error))?;
    write_with_space(files, || file.write_at(&bytes, 0))
        .map_err(|error| LogError::io("write", &temporary, error))?;
    fail::fail_point!("log-segment-written");
    file.sync_data().map_err(|error| LogError::io("sync", &temporary, error))?;
    fail::fail_point!("log-segment-synced");
    files.rename(&temporary, &name).map_err(|error| LogError::io("rename", &temporary, error))?;
    fail::fail_point!("log-segment-renamed");
    files.sync_folder().map_err(|error| LogError::io("sync the folder of", &name, error))?;
    write_with_space(files, || files.note_newest_segment(header.segment))
        .map_err(|error| LogError::io("note the number of", &name, error))?;
    let end = u64::try_from(bytes.len()).expect("a length fits into 64 bits");
    Ok(OpenLogSegment {
        number: header.segment,
        file,
        salt: header.salt,
        cipher,
        sector: header.sector,
        start,
        end,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn segment_names_round_trip() {
        assert_eq!(name(7), "segment-00000000000000000007.log", "twenty digits sort as text");
        assert_eq!(number(&name(u64::MAX)), Some(u64::MAX), "the largest");
        assert!(is_temporary("segment-00000000000000000007.log.new"), "never finished");
        for other in [
            "LOCK",
            "segment-7.log",
            "segment-0000000000000000000x.log",
            "segment-00000000000000000007.log.new",
        ] {
            assert_eq!(number(other), None, "{other}");
        }
    }
}
