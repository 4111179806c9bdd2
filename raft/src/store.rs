//! The storage interface that consensus needs for a replica's state, and the RocksDB store.
//!
//! These traits add folders and checkpoints to those of [`skep_metadata::store`], so that consensus
//! runs the same way on RocksDB and in memory.

#[cfg(feature = "rocksdb")]
pub mod rocksdb;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use skep_cipher::DiskKey;
use skep_metadata::store::{Changes, ReadState, StateError};

#[cfg(feature = "rocksdb")]
pub use self::rocksdb::{RocksOptions, RocksShared, RocksStore};

/// The failpoint that changes a row before RocksDB checksums it, as faulty memory would.
pub const FLIP_BIT: &str = "state-flip-bit";

/// The open store of one replica.
pub trait ReplicaStore: Send + Sync {
    /// Returns an immutable snapshot that stays readable for as long as it is held.
    fn snapshot(&self) -> Box<dyn ReadState>;

    /// Like [`Self::snapshot`], for reading many rows once. Its scans push nothing out of a cache.
    fn snapshot_for_walk(&self) -> Box<dyn ReadState> {
        self.snapshot()
    }

    /// Applies all changes atomically.
    ///
    /// # Errors
    /// The store failed; the replica must stop.
    fn commit(&self, changes: Changes) -> Result<(), StateError>;

    /// Like [`Self::commit`], but does not wait for a flush or a compaction.
    ///
    /// # Errors
    /// After [`StateError::NotInMemory`], nothing has changed. Otherwise the replica must stop.
    fn commit_at_once(&self, _changes: Changes) -> Result<(), StateError> {
        Err(StateError::NotInMemory)
    }

    /// Makes the state durable, and copies or links it into a new folder. Both then contain
    /// everything that was committed before the call.
    ///
    /// # Errors
    /// The store failed.
    fn checkpoint(&self, folder: &Path) -> Result<(), StateError>;

    /// Returns the error of a failed background operation, if any. The replica must then stop.
    fn background_failure(&self) -> Option<String>;

    /// Starts to write buffered changes out, if other stores need the memory.
    fn release_memory(&self) {}

    /// Merges one run of small files, and returns false if there is none. Calls must not overlap.
    ///
    /// # Errors
    /// The files stay as they are, and the store stays usable.
    fn merge_small_files(&self) -> Result<bool, StateError> {
        Ok(false)
    }

    /// Estimates the bytes that a copy of the state takes on disk.
    fn size_bytes(&self) -> u64 {
        0
    }
}

/// A factory that opens replica stores.
pub trait StoreFactory: Send + Sync {
    /// Opens the store in a folder, creating an empty one if the folder is empty or missing.
    ///
    /// # Errors
    /// The folder holds something else, or cannot be read and written.
    fn open(&self, folder: &Path) -> Result<Arc<dyn ReplicaStore>, StateError>;

    /// Opens the store or checkpoint in a folder read-only. It shares no cache with other stores.
    ///
    /// # Errors
    /// The folder holds no state, or a damaged one.
    fn peek(&self, folder: &Path) -> Result<Box<dyn ReadState>, StateError>;

    /// Verifies the checksums in some `files` of the checkpoint in `folder`, unless it is told to
    /// stop. It may write to the empty folder `scratch`, which is on the same file system.
    ///
    /// # Errors
    /// The files are not known to be intact. Reading all rows decides that.
    fn verify_files(
        &self,
        _folder: &Path,
        _files: &BTreeSet<PathBuf>,
        _scratch: &Path,
        _is_stopping: &dyn Fn() -> bool,
    ) -> Result<(), StateError> {
        Err(StateError::Storage { detail: "this store cannot read single files".to_owned() })
    }

    /// Returns the key that encrypts the stores. The node's log is then encrypted with it too.
    fn disk_key(&self) -> Option<DiskKey> {
        None
    }
}
