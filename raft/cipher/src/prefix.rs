//! The prefix of an encrypted file: magic and version, the key's fingerprint, the salt, and a
//! CRC32C of those. The checksum tells a damaged prefix from a wrong key.

use std::io;
use std::ops::Range;

use crate::{DiskKey, Keystream, Purpose, fill_random};

/// The length of the prefix.
pub const PREFIX_BYTES: usize = 64;

/// Eight letters and the format's version.
const MAGIC: &[u8; 12] = b"skep-enc\x01\0\0\0";
const FINGERPRINT: Range<usize> = 12..28;
const SALT: Range<usize> = 28..60;

/// The reason why a file cannot be decrypted.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PrefixError {
    /// The file ends within the prefix.
    #[error("the file is shorter than its encryption prefix")]
    Short,
    /// The file starts with something else.
    #[error("the file has no encryption prefix")]
    NotEncrypted,
    /// The checksum is wrong.
    #[error("the file's encryption prefix is damaged")]
    Damaged,
    /// The prefix is intact, and names another key.
    #[error("the file is encrypted with another master key")]
    WrongKey,
}

impl From<PrefixError> for io::Error {
    fn from(error: PrefixError) -> Self {
        Self::new(io::ErrorKind::InvalidData, error)
    }
}

/// Returns true if a file starts like an encrypted one.
#[must_use]
pub fn is_encrypted(file_start: &[u8]) -> bool {
    file_start.starts_with(MAGIC)
}

impl DiskKey {
    /// Draws a salt, and returns the prefix and the keystream of a new file.
    ///
    /// # Errors
    /// The system has no source of randomness.
    pub fn new_file(&self, purpose: Purpose) -> io::Result<([u8; PREFIX_BYTES], Keystream)> {
        let mut prefix = [0; PREFIX_BYTES];
        prefix[..MAGIC.len()].copy_from_slice(MAGIC);
        prefix[FINGERPRINT].copy_from_slice(&self.fingerprint());
        fill_random(&mut prefix[SALT])?;
        let checksum = checksum(&prefix);
        prefix[SALT.end..].copy_from_slice(&checksum);
        Ok((prefix, self.stream(purpose, &prefix[SALT])))
    }

    /// Returns the keystream of the file that starts with these bytes.
    ///
    /// # Errors
    /// [`PrefixError`].
    pub fn open_file(&self, purpose: Purpose, file_start: &[u8]) -> Result<Keystream, PrefixError> {
        let prefix = file_start.first_chunk::<PREFIX_BYTES>().ok_or(PrefixError::Short)?;
        if !is_encrypted(prefix) {
            return Err(PrefixError::NotEncrypted);
        }
        if prefix[SALT.end..] != checksum(prefix) {
            return Err(PrefixError::Damaged);
        }
        if prefix[FINGERPRINT] != self.fingerprint() {
            return Err(PrefixError::WrongKey);
        }
        Ok(self.stream(purpose, &prefix[SALT]))
    }
}

fn checksum(prefix: &[u8; PREFIX_BYTES]) -> [u8; 4] {
    crc32c::crc32c(&prefix[..SALT.end]).to_le_bytes()
}
