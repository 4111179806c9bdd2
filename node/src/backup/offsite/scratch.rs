//! A private folder for what a command cannot keep in memory.
//!
//! Invariant: its files are encrypted with a key that only this process has, so a killed command
//! leaves nothing readable, on whichever machine it ran.

use std::fs::{self, File};
use std::path::{Path, PathBuf};

use skep_chunks::clock::System;
use skep_cipher::DiskKey;
use skep_cluster::tls::authority::hex;
use skep_devices::durable_file;
use skep_devices::durable_file::FileError;
use skep_metadata::store::StateError;
use skep_raft::consensus::replica::snapshot::SnapshotFolder;
use skep_raft::store::{RocksOptions, RocksShared, RocksStore};

use super::errors::OffsiteError;
use crate::backup::BackupError;
use crate::backup::folder::Backup;

const PREFIX: &str = "skep-scratch-";
const LOCK: &str = "skep-scratch.lock";
const DATABASES: RocksOptions = RocksOptions {
    block_cache_bytes: 24 << 20,
    write_buffer_bytes: 8 << 20,
    background_threads: 2,
};

/// A folder that is removed when this is dropped, or else by the next command.
pub(crate) struct ScratchFolder {
    key: DiskKey,
    shared: RocksShared,
    folder: SnapshotFolder,
    _lock: File,
}

impl ScratchFolder {
    pub(crate) fn create(parent: &Path) -> Result<Self, OffsiteError> {
        remove_abandoned(parent);
        let folder = SnapshotFolder::new(parent.join(format!("{PREFIX}{}", hex(&System.new_id()))));
        durable_file::create_folder(folder.path())?;
        let lock = lock(folder.path()).map_err(FileError::at("lock", folder.path()))?;
        let mut secret = [0; 32];
        System.fill(&mut secret);
        let key = DiskKey::derive(&secret);
        let shared = RocksShared::new(DATABASES, Some(key.clone()))?;
        Ok(Self { key, shared, folder, _lock: lock })
    }

    /// Begins a copy of the metadata of a cluster, which has this key if it is encrypted.
    pub(crate) fn begin_backup(&self, key: Option<DiskKey>) -> Result<Backup, BackupError> {
        let mut backup = Backup::begin(&self.join("metadata"), key)?;
        backup.file_key = Some(self.key.clone());
        Ok(backup)
    }

    pub(crate) fn join(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    pub(super) fn database(&self, name: &str) -> Result<RocksStore, StateError> {
        RocksStore::open(&self.join(name), &self.shared)
    }
}

/// The file gets its name only once it is locked, so a new folder never looks abandoned.
fn lock(folder: &Path) -> std::io::Result<File> {
    let file = File::create(folder.join("new"))?;
    file.lock()?;
    fs::rename(folder.join("new"), folder.join(LOCK))?;
    Ok(file)
}

fn remove_abandoned(parent: &Path) {
    for entry in fs::read_dir(parent).into_iter().flatten().flatten() {
        if entry.file_name().to_string_lossy().starts_with(PREFIX)
            && File::open(entry.path().join(LOCK)).is_ok_and(|lock| lock.try_lock().is_ok())
        {
            let _of_another_user = fs::remove_dir_all(entry.path());
        }
    }
}
