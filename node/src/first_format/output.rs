//! The folder that the migration fills: a backup, and a folder for each device.
//!
//! Invariant: only what an unfinished migration wrote is ever removed. A mark shows that, and it
//! goes before success is reported. The device folders stay, as they may be mount points.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use rocksdb::Cache;
use rustix::fs::FlockOperation;
use skep_chunks::clock::System;
use skep_devices::device_store::{
    DeviceIdentity, DeviceOptions, DeviceStore, RocksIndexes, ShardRecord,
};
use skep_devices::durable_file;
use skep_devices::durable_file::{FileError, MODE_PLAIN};
use skep_metadata::store::ReadState;
use skep_placement::ids::{ClusterId, DeviceId, GroupId, NodeId};

use super::MigrationError::{self, Refused};
use super::old_folders::{OldFolder, children};
use crate::admin_rpc::backup::RowCursor;
use crate::backup::folder::{BackedUpGroup, Backup};

/// The file that marks a folder as written by an unfinished migration.
const MARK: &str = "skep-migration-unfinished";
const BACKUP: &str = "backup";
const SCRATCH: &str = "scratch";
const INDEX_CACHE_BYTES: usize = 64 << 20;

/// The open target of a migration.
pub(super) struct Output {
    folder: PathBuf,
    backup: Backup,
    devices: BTreeMap<u64, (PathBuf, DeviceStore)>,
    _lock: File,
}

impl Output {
    pub(super) fn begin(
        folder: &Path,
        old_devices: &[OldFolder],
        cluster: ClusterId,
    ) -> Result<Self, MigrationError> {
        durable_file::create_folder(folder)?;
        let folder = folder.canonicalize().map_err(FileError::at("open", folder))?;
        let lock = File::open(&folder).map_err(FileError::at("open", &folder))?;
        rustix::fs::flock(&lock, FlockOperation::NonBlockingLockExclusive).map_err(|_held| {
            Refused(format!("another migration is writing to {}", folder.display()))
        })?;
        let path_of =
            |old: &OldFolder| folder.join(format!("node-{}-device-{}", old.node, old.device));
        let parts = [BACKUP, SCRATCH].map(|name| folder.join(name));
        claim(&folder, parts.into_iter().chain(old_devices.iter().map(path_of)))?;
        let mut backup = Backup::begin(&folder.join(BACKUP), None)?;
        (backup.cluster, backup.made_at) = (cluster.to_string(), System.now_micros());
        let indexes = Arc::new(RocksIndexes::new(Cache::new_lru_cache(INDEX_CACHE_BYTES), None));
        let mut devices = BTreeMap::new();
        for old in old_devices {
            let (node, device) = (NodeId(old.node), DeviceId(old.device));
            let identity = DeviceIdentity { cluster, node, device };
            let options = DeviceOptions::new(path_of(old), identity, indexes.clone());
            let options = DeviceOptions { initialize: true, readers: 1, ..options };
            devices.insert(old.device, (path_of(old), DeviceStore::open(options, None)?));
        }
        Ok(Self { folder, backup, devices, _lock: lock })
    }

    /// Returns a folder for temporary files.
    pub(super) fn scratch(&self) -> PathBuf {
        self.folder.join(SCRATCH)
    }

    pub(super) fn folder_of(&self, device: u64) -> Option<PathBuf> {
        self.devices.get(&device).map(|(folder, _)| folder.clone())
    }

    /// Durably stores a shard on the successor of an old device.
    pub(super) async fn put(&self, device: u64, shard: ShardRecord) -> Result<(), MigrationError> {
        let (folder, store) = &self.devices[&device];
        let stored = store.put(shard).await;
        stored.map_err(|source| MigrationError::Write { folder: folder.clone(), source })
    }

    pub(super) fn add_group(
        &mut self,
        group: GroupId,
        name: &str,
        state: Box<dyn ReadState>,
    ) -> Result<(), MigrationError> {
        let (mut file, mut rows) = (self.backup.create_rows(group)?, 0);
        let mut cursor = RowCursor::new(state);
        while let Some((page, rest)) = cursor.next_page()? {
            file.write(&page)?;
            (rows, cursor) = (rows + page.rows.len(), rest);
        }
        let (name, crc32c) = (name.to_owned(), file.finish()?);
        self.backup.groups.push(BackedUpGroup { id: group.0, name, rows, crc32c });
        Ok(())
    }

    /// Completes the backup, and returns its folder.
    pub(super) async fn finish(self) -> Result<PathBuf, MigrationError> {
        for (_, store) in self.devices.values() {
            store.close().await?;
        }
        remove(&self.scratch())?;
        self.backup.finish()?;
        remove(&self.folder.join(MARK))?;
        durable_file::sync_folder(&self.folder).map_err(FileError::at("sync", &self.folder))?;
        Ok(self.folder.join(BACKUP))
    }
}

/// Leaves each of `parts` as an empty folder, and lists them in the mark. A part must be empty
/// already, unless the mark of an earlier attempt lists it.
fn claim(folder: &Path, parts: impl Iterator<Item = PathBuf>) -> Result<(), MigrationError> {
    if Backup::open(&folder.join(BACKUP)).is_ok() {
        let folder = folder.display();
        return Err(Refused(format!(
            "{folder} already holds a complete backup; name a new folder"
        )));
    }
    let mark = folder.join(MARK);
    let mut claimed = fs::read_to_string(&mark).unwrap_or_default();
    for part in parts {
        durable_file::create_folder(&part)?;
        let mut found = children(&part)?;
        found.retain(|child| !child.ends_with("lost+found"));
        let name = part.file_name().unwrap_or_default().to_string_lossy();
        if claimed.lines().any(|line| line == name) {
            found.iter().try_for_each(|child| remove(child))?;
        } else if found.is_empty() {
            claimed.extend([name.as_ref(), "\n"]);
        } else {
            return Err(Refused(format!("{} is not empty; name a new folder", part.display())));
        }
    }
    Ok(durable_file::write(&mark, claimed.as_bytes(), MODE_PLAIN)?)
}

fn remove(path: &Path) -> Result<(), FileError> {
    let removed = if path.is_dir() { fs::remove_dir_all(path) } else { fs::remove_file(path) };
    removed.map_err(FileError::at("remove", path))
}
