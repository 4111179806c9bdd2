//! Replica stores in RocksDB, as used in production.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use skep_cipher::DiskKey;
use skep_metadata::store::{Changes, ReadState, StateError, StateStore};

use crate::store::{ReplicaStore, RocksShared, RocksStore, StoreFactory};

/// A factory of RocksDB stores that share memory and threads.
#[derive(Clone, Debug)]
pub struct RocksStores {
    shared: RocksShared,
}

impl RocksStores {
    /// Creates a factory whose stores use the given shared resources.
    #[must_use]
    pub fn new(shared: RocksShared) -> Self {
        Self { shared }
    }
}

impl StoreFactory for RocksStores {
    fn open(&self, folder: &Path) -> Result<Arc<dyn ReplicaStore>, StateError> {
        Ok(Arc::new(RocksReplica(RocksStore::open(folder, &self.shared)?, self.shared.clone())))
    }

    fn peek(&self, folder: &Path) -> Result<Box<dyn ReadState>, StateError> {
        Ok(RocksStore::open_read_only(folder, &self.shared)?.snapshot())
    }

    fn verify_files(
        &self,
        folder: &Path,
        files: &BTreeSet<PathBuf>,
        scratch: &Path,
        is_stopping: &dyn Fn() -> bool,
    ) -> Result<(), StateError> {
        let checkpoint = RocksStore::open_read_only(folder, &self.shared)?;
        checkpoint.verify_files(&self.shared, files, scratch, is_stopping)
    }

    fn disk_key(&self) -> Option<DiskKey> {
        self.shared.key.clone()
    }
}

struct RocksReplica(RocksStore, RocksShared);

impl ReplicaStore for RocksReplica {
    fn snapshot(&self) -> Box<dyn ReadState> {
        self.0.snapshot()
    }

    fn snapshot_for_walk(&self) -> Box<dyn ReadState> {
        self.0.snapshot_for_walk()
    }

    fn commit(&self, changes: Changes) -> Result<(), StateError> {
        self.0.commit(changes)
    }

    fn commit_at_once(&self, changes: Changes) -> Result<(), StateError> {
        self.0.commit_at_once(&changes)
    }

    fn checkpoint(&self, folder: &Path) -> Result<(), StateError> {
        self.0.checkpoint(folder)
    }

    fn release_memory(&self) {
        // A lasting failure is reported by `background_failure`.
        if let Err(error) = self.0.release_memory(&self.1) {
            tracing::debug!(%error, "an idle store cannot be flushed");
        }
    }

    fn merge_small_files(&self) -> Result<bool, StateError> {
        self.0.merge_small_tables()
    }

    fn size_bytes(&self) -> u64 {
        self.0.size_bytes()
    }

    fn background_failure(&self) -> Option<String> {
        match self.0.background_errors() {
            Ok(0) => None,
            // RocksDB postpones a compaction that finds no room, and keeps working. After any
            // failure that it cannot recover from, it refuses all writes.
            Ok(count) => self
                .0
                .commit(Changes::default())
                .err()
                .map(|error| format!("{count} flushes or compactions have failed: {error}")),
            Err(error) => Some(error.to_string()),
        }
    }
}
