//! Encrypts the records of a segment by their offsets. Headers, heads and padding stay plain, and a
//! batch's checksum covers the encrypted bytes.
//!
//! **No key and offset cover different bytes.** Each segment draws its key's salt from the system,
//! and only the process that created it appends to it.

use std::io;
use std::sync::Arc;

use skep_cipher::{Keystream, PREFIX_BYTES, PrefixError, Purpose};

use super::error::LogError;
use super::files::{LogFile, LogFiles};

/// The fingerprint and the salt of a segment's key.
pub(crate) type KeyPrefix = [u8; PREFIX_BYTES];

/// Draws the prefix of a new segment, if the log is encrypted.
pub(super) fn new_prefix(files: &dyn LogFiles) -> Result<Option<KeyPrefix>, LogError> {
    let Some(key) = files.disk_key() else { return Ok(None) };
    let (prefix, _stream) = key
        .new_file(Purpose::Log)
        .map_err(|error| LogError::io("draw a salt for", files.folder(), error))?;
    Ok(Some(prefix))
}

/// The cipher of one segment. That of a plain segment changes nothing.
#[derive(Clone, Debug)]
pub(crate) struct SegmentCipher(pub(super) Option<Keystream>);

impl SegmentCipher {
    pub(super) const PLAIN: Self = Self(None);

    /// Returns the cipher of a segment whose header is intact.
    ///
    /// # Errors
    /// The key does not fit. That is not reported as damage, for which a node abandons its log.
    pub(super) fn open(
        files: &dyn LogFiles,
        name: &str,
        prefix: Option<&KeyPrefix>,
    ) -> Result<Self, LogError> {
        let problem = match (files.disk_key(), prefix) {
            (None, None) => return Ok(Self::PLAIN),
            (None, Some(_)) => "is encrypted, but this node is not",
            (Some(_), None) => "is not encrypted, but this node is",
            (Some(key), Some(prefix)) => match key.open_file(Purpose::Log, prefix) {
                Ok(stream) => return Ok(Self(Some(stream))),
                Err(PrefixError::WrongKey) => "is encrypted with another master key",
                Err(error) => return Err(LogError::damaged(name, 0, error.to_string())),
            },
        };
        let reason = format!("{name} {problem}; check the master key and the data folder");
        Err(LogError::Stopped { reason: reason.into() })
    }

    /// Encrypts or decrypts the records at an offset of the segment.
    pub(super) fn apply(&self, offset: u64, records: &mut [u8]) {
        if let Some(stream) = &self.0 {
            stream.apply(offset, records);
        }
    }

    /// Returns a view of the segment for reading records. The bytes between them are meaningless.
    pub(super) fn reader(&self, file: &Arc<dyn LogFile>) -> Arc<dyn LogFile> {
        let file = Arc::clone(file);
        match self.0.clone() {
            Some(stream) => Arc::new(DecryptedSegment { file, stream }),
            None => file,
        }
    }
}

#[derive(Debug)]
struct DecryptedSegment {
    file: Arc<dyn LogFile>,
    stream: Keystream,
}

impl LogFile for DecryptedSegment {
    fn write_at(&self, _bytes: &[u8], _offset: u64) -> io::Result<()> {
        Err(io::ErrorKind::Unsupported.into())
    }

    fn sync_data(&self) -> io::Result<()> {
        self.file.sync_data()
    }

    fn read_at(&self, buffer: &mut [u8], offset: u64) -> io::Result<()> {
        self.file.read_at(buffer, offset)?;
        self.stream.apply(offset, buffer);
        Ok(())
    }

    fn length(&self) -> io::Result<u64> {
        self.file.length()
    }

    fn drop_cache(&self) {
        self.file.drop_cache();
    }
}
