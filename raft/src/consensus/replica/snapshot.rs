//! Raft snapshots: folders that hold a copy of a state and are removed when no longer in use.
//!
//! A snapshot's applied position is read from the copy, because the live state keeps changing.

use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use skep_metadata::store::{Family, ReadState};

use crate::format::raft_types::decode_snapshot_meta;
use crate::store::{ReplicaStore, StoreFactory};
use crate::types::SnapshotMeta;

/// A folder that is deleted on drop, unless it has been moved.
#[derive(Debug)]
pub struct SnapshotFolder {
    path: PathBuf,
    moved: AtomicBool,
}

impl SnapshotFolder {
    /// Takes ownership of a folder, which need not exist yet.
    #[must_use]
    pub fn new(path: PathBuf) -> Self {
        Self { path, moved: AtomicBool::new(false) }
    }

    /// Returns the folder's original path.
    #[must_use]
    pub fn path(&self) -> &Path {
        &self.path
    }

    /// Moves the folder durably, after which it is no longer deleted on drop.
    ///
    /// # Errors
    /// The rename or the sync failed.
    pub fn move_to(&self, target: &Path) -> io::Result<()> {
        fs::rename(&self.path, target)?;
        self.moved.store(true, Ordering::Release);
        sync_parent(target)
    }

    /// Lists the names and lengths of the folder's files, sorted by name.
    ///
    /// # Errors
    /// The folder cannot be read, or holds something other than files with UTF-8 names.
    pub fn files(&self) -> io::Result<Vec<(String, u64)>> {
        let mut files = Vec::new();
        for entry in fs::read_dir(&self.path)? {
            let entry = entry?;
            let metadata = entry.metadata()?;
            let name = entry.file_name().into_string().map_err(|name| {
                io::Error::other(format!("{} is not valid UTF-8", name.display()))
            })?;
            if !metadata.is_file() {
                return Err(io::Error::other(format!("{name} in a snapshot is not a file")));
            }
            files.push((name, metadata.len()));
        }
        files.sort();
        Ok(files)
    }
}

impl Drop for SnapshotFolder {
    fn drop(&mut self) {
        if self.moved.load(Ordering::Acquire) {
            return;
        }
        match fs::remove_dir_all(&self.path) {
            Ok(()) => {}
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            // Leftovers are removed at the next start.
            Err(error) => {
                tracing::warn!(folder = %self.path.display(), %error, "cannot remove a snapshot");
            }
        }
    }
}

/// A complete snapshot.
#[derive(Clone, Debug)]
pub struct BuiltSnapshot {
    /// The last log id and the membership in the snapshot.
    pub meta: SnapshotMeta,
    /// The folder that holds the snapshot's files.
    pub folder: Arc<SnapshotFolder>,
}

/// Checkpoints a store and reads the applied position from the copy. Blocks.
///
/// # Errors
/// The store or the file system failed.
///
/// # Panics
/// The store broke its contract: the checkpoint lacks entries that were committed before it.
pub fn build(
    store: &dyn ReplicaStore,
    stores: &dyn StoreFactory,
    folder: PathBuf,
) -> io::Result<BuiltSnapshot> {
    let folder = Arc::new(SnapshotFolder::new(folder));
    let before = read_applied(store.snapshot().as_ref())?.last_log_id.map(|last| last.index);
    store.checkpoint(folder.path()).map_err(io::Error::other)?;
    fail::fail_point!("snapshot-built");
    let meta = read_applied(stores.peek(folder.path()).map_err(io::Error::other)?.as_ref())?;
    let copied = meta.last_log_id.map(|last| last.index);
    assert!(copied >= before, "the checkpoint ends at {copied:?}, but {before:?} was applied");
    Ok(BuiltSnapshot { meta, folder })
}

/// Syncs the parent folder, which makes the directory entry of `path` durable.
pub(crate) fn sync_parent(path: &Path) -> io::Result<()> {
    let parent = path
        .parent()
        .ok_or_else(|| io::Error::other(format!("{} has no parent folder", path.display())))?;
    File::open(parent)?.sync_all()
}

/// Reads the applied position that is stored in a state.
pub(crate) fn read_applied(state: &dyn ReadState) -> io::Result<SnapshotMeta> {
    let found: Option<Bytes> =
        state.get(Family::Meta, &skep_metadata::keys::applied()).map_err(io::Error::other)?;
    match found {
        Some(bytes) => decode_snapshot_meta(&bytes)
            .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error)),
        None => Ok(SnapshotMeta::default()),
    }
}
