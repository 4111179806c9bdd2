//! Derives the keys of files and records from the master key.

use std::sync::Arc;
use std::{fmt, io};

use zeroize::Zeroizing;

use crate::Keystream;

const KEY_CONTEXT: &str = "skep encryption at rest v1 key";
const FINGERPRINT_CONTEXT: &str = "skep encryption at rest v1 fingerprint";

/// The kind of data that a key encrypts. The numbers are part of the formats.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Purpose {
    /// A segment of the Raft log.
    Log = 1,
    /// A file of a replica's database.
    State = 2,
    /// A record on a device.
    Shard = 3,
    /// A file of a search index.
    Search = 4,
    /// A file of a backup in a folder.
    Backup = 5,
}

/// The root of all keys on a cluster's disks. Cheap to clone.
#[derive(Clone)]
pub struct DiskKey {
    secret: Arc<Zeroizing<[u8; 32]>>,
    fingerprint: [u8; 16],
}

impl DiskKey {
    /// Derives the key from a cluster's master key.
    #[must_use]
    pub fn derive(master: &[u8; 32]) -> Self {
        let mut fingerprint = [0; 16];
        fingerprint.copy_from_slice(&blake3::derive_key(FINGERPRINT_CONTEXT, master)[..16]);
        let secret = Arc::new(Zeroizing::new(blake3::derive_key(KEY_CONTEXT, master)));
        Self { secret, fingerprint }
    }

    /// Returns a value that identifies the key and may be stored in the open.
    #[must_use]
    pub fn fingerprint(&self) -> [u8; 16] {
        self.fingerprint
    }

    /// Returns the keystream of one file or record. The salt of a new one must include at least
    /// 12 bytes from [`fill_random`].
    #[must_use]
    pub fn stream(&self, purpose: Purpose, salt: &[u8]) -> Keystream {
        let mut hasher = blake3::Hasher::new_keyed(&self.secret);
        hasher.update(&[purpose as u8]).update(salt);
        Keystream::new(hasher.finalize().as_bytes())
    }
}

impl fmt::Debug for DiskKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DiskKey").finish_non_exhaustive()
    }
}

/// Fills a salt with random bytes from the operating system.
///
/// # Errors
/// The system has no source of randomness.
pub fn fill_random(salt: &mut [u8]) -> io::Result<()> {
    getrandom::fill(salt).map_err(|error| io::Error::other(format!("no random bytes: {error}")))
}
