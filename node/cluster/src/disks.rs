//! This node's device folders: opens them, and adds new ones while the node runs.
//!
//! A folder becomes a device in three steps, and the process may die after any of them:
//!
//! 1. The node checks the folder and stores an *offer* with a nonce.
//! 2. The system group assigns an id to that nonce.
//! 3. The node finds the id in its replica, and initialises the folder (`watch`).
//!
//! Invariant: **an id is given to one empty folder only**. A replaced disk gets a new id, so no
//! record can refer to a shard that vanished with the old one.
//!
//! The functions here block on the file system.

pub mod file_system;
pub mod folder;
mod mount_table;
mod new_volume;
pub mod open_files;
pub mod openings;
mod origin;
pub(crate) mod report;
pub mod watch;

use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use rocksdb::Cache;
use skep_cipher::DiskKey;
use skep_devices::device_store::{
    DeviceEvent, DeviceIdentity, DeviceOptions, DeviceStore, OpenProgress, RocksIndexes,
    original_identity,
};
use skep_metadata::wire::meta::v1::{DeviceState, NodeState};
use skep_placement::ids::DeviceId;
use skep_raft::handle::Metadata;
use skep_raft::options::{FREE_SPACE_FLOOR_BYTES_MAX, FREE_SPACE_FLOOR_PERCENT};
use skep_raft::workers::WorkerName;
use tokio::sync::mpsc;

use crate::admin_wire::{OfferFolderReply, OfferFolderRequest};
use crate::config::{Config, DeviceConfig};
use crate::device_folders::{
    DeviceFolder, DeviceFolders, DeviceFoldersError, expected_weight, weigh,
};
use crate::identity::StoredIdentity;
use crate::node_errors::NodeStartError;
use folder::FolderRefusal;
use origin::Origin;
use report::FolderReport;

/// The device folders of this node.
pub struct Disks {
    config: Config,
    identity: StoredIdentity,
    /// The key of the node's files, or `None` if they are plain.
    pub key: Option<DiskKey>,
    metadata: Metadata,
    list: Mutex<DeviceFolders>,
    indexes: Arc<RocksIndexes>,
    events: mpsc::Sender<DeviceEvent>,
    /// Publishes the state of the folders for the status.
    pub report: tokio::sync::watch::Sender<FolderReport>,
}

impl Disks {
    /// Loads the list of folders, and adds those that are new in the configuration.
    pub fn load(
        config: Config,
        identity: StoredIdentity,
        key: Option<DiskKey>,
        metadata: Metadata,
        events: mpsc::Sender<DeviceEvent>,
        index_cache_bytes: usize,
    ) -> Result<Self, DeviceFoldersError> {
        let mut list = DeviceFolders::load(&config.node.data_dir)?;
        list.follow_moves(&config.devices, |path| {
            let found = original_identity(path)?;
            ((found.cluster, found.node) == (identity.cluster, identity.node))
                .then_some(found.device)
        })?;
        list.of(&config.devices)?;
        let indexes = Arc::new(RocksIndexes::new(Cache::new_lru_cache(index_cache_bytes), None));
        let report = tokio::sync::watch::Sender::new(FolderReport::default());
        Ok(Self {
            config,
            identity,
            key,
            metadata,
            list: Mutex::new(list),
            indexes,
            events,
            report,
        })
    }

    /// Runs `work` on a thread that may block.
    pub async fn run<T: Send + 'static>(
        self: &Arc<Self>,
        work: impl FnOnce(&Self) -> T + Send + 'static,
    ) -> T {
        let disks = Arc::clone(self);
        let done = tokio::task::spawn_blocking(move || work(&disks)).await;
        done.expect("work on folders returns its errors instead of panicking")
    }

    /// Locks the list of device folders.
    pub fn list(&self) -> MutexGuard<'_, DeviceFolders> {
        self.list.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns the folders that are configured or were added by a command.
    pub fn folders(&self) -> Vec<DeviceFolder> {
        self.list().in_use(&self.config.devices)
    }

    /// Returns a folder's section of the configuration, or the defaults.
    pub fn settings(&self, path: &Path) -> DeviceConfig {
        let found = self.config.devices.iter().find(|device| device.path == path);
        found.cloned().unwrap_or_else(|| DeviceConfig { path: path.to_owned(), weight: None })
    }

    /// Opens a registered folder, and initialises it if it is new.
    pub fn open(
        &self,
        entry: &DeviceFolder,
        device: DeviceId,
        progress: &OpenProgress,
    ) -> Result<DeviceStore, NodeStartError> {
        let identity = self.identity_of(device);
        let mut options = DeviceOptions::new(entry.path.clone(), identity, self.indexes.clone());
        options.initialize = !entry.made;
        options.events = Some(self.events.clone());
        options.compaction = self.metadata.worker(WorkerName::Compaction);
        options.reserve_bytes = self.config.limits.device_reserve_bytes;
        let share = open_files::segments_per_device(self.folders().len());
        options.open_files_max = options.open_files_max.min(share);
        // Below its floor of free space, the metadata accepts only commands that free space. A
        // device beside it leaves twice that, so that file data cannot block new folders and users.
        if file_system::is_shared(&entry.path, &self.config.node.data_dir) {
            options.reserve_bytes = options.reserve_bytes.max(2 * FREE_SPACE_FLOOR_BYTES_MAX);
            options.reserve_thousandths = 2 * 10 * FREE_SPACE_FLOOR_PERCENT;
        }
        if !entry.made {
            folder::check_mounted(entry, &self.config.node.data_dir)?;
            skep_devices::durable_file::create_folder(&entry.path)?;
        }
        let store = DeviceStore::open_watched(options, self.key.clone(), progress)?;
        self.record_mount(entry)?;
        tracing::info!(%device, folder = %entry.path.display(), "the device is open");
        Ok(store)
    }

    /// Records that a folder which was just opened is initialised, and how it is mounted.
    fn record_mount(&self, entry: &DeviceFolder) -> Result<(), DeviceFoldersError> {
        let data_folder = &self.config.node.data_dir;
        let mount_point = folder::mount_point(&entry.path);
        let found = Origin::of(&entry.path, data_folder);
        // Opening can take long. If the disk has gone since, these describe the folder below it.
        if entry.made && original_identity(&entry.path).is_none() {
            return Ok(());
        }
        let mut list = self.list();
        if !entry.made || entry.mount_point != mount_point {
            list.set_initialised(&entry.path, mount_point)?;
        }
        // A full data folder must not keep the device from serving.
        if let Some(found) = found
            && let Err(error) = origin::record(data_folder, &list, entry.nonce, found)
        {
            tracing::warn!(%error, "cannot record how a device is mounted");
        }
        Ok(())
    }

    /// Checks that a folder can become a device, and stores the offer unless this is a dry run.
    pub(crate) fn offer(
        &self,
        request: &OfferFolderRequest,
    ) -> Result<OfferFolderReply, FolderRefusal> {
        // The lock keeps an earlier offer of the folder from being accepted during the checks.
        let mut list = self.list();
        let (old, others): (Vec<_>, Vec<_>) = list
            .in_use(&self.config.devices)
            .into_iter()
            .partition(|entry| entry.device() == Some(DeviceId(request.replaces)));
        let path = match old.first() {
            Some(old) if request.path.is_empty() => {
                folder::check_mounted(old, &self.config.node.data_dir)?;
                old.path.clone()
            }
            _ => PathBuf::from(&request.path),
        };
        let others: Vec<_> = others.into_iter().filter(|entry| !self.is_lost(entry)).collect();
        let mut taken: Vec<_> = others.iter().map(|entry| entry.path.clone()).collect();
        taken.extend(old.into_iter().map(|old| old.path).filter(|old| *old != path));
        taken.push(self.config.node.data_dir.clone());
        folder::check_place(&path, &taken)?;
        folder::check_unused(&path)?;
        folder::check_room(&path, request.needed_bytes)?;
        if request.replaces == 0 && self.is_sole_node() {
            let serving = others.iter().filter(|entry| self.serves(entry));
            let devices: Vec<_> = serving.map(|it| it.path.as_path()).chain([&*path]).collect();
            file_system::check_apart(&devices)?;
        }
        let (weight, nonce) = if request.dry_run {
            (expected_weight(&self.settings(&path))?, [0; 16])
        } else {
            let (weight, mount_point) = (weigh(&self.settings(&path))?, folder::mount_point(&path));
            let found = Origin::of(&path, &self.config.node.data_dir);
            let nonce = list.offer(&path, mount_point)?;
            if let Some(found) = found {
                origin::record(&self.config.node.data_dir, &list, nonce, found)?;
            }
            (weight, nonce)
        };
        let path = path.display().to_string();
        Ok(OfferFolderReply { path, weight, nonce: nonce.to_vec().into() })
    }

    /// Returns true if the cluster has retired the device id that this folder had.
    pub fn is_lost(&self, entry: &DeviceFolder) -> bool {
        let record = entry.device().and_then(|id| self.metadata.system_stale().device(id).ok()?);
        record.is_some_and(|record| record.state() == DeviceState::Lost)
    }

    /// Returns true if a folder holds a device that is neither draining nor without its disk.
    fn serves(&self, entry: &DeviceFolder) -> bool {
        let record = entry.device().and_then(|id| self.metadata.system_stale().device(id).ok()?);
        record.is_some_and(|record| record.state() == DeviceState::Active)
            && original_identity(&entry.path).is_some()
    }

    fn is_sole_node(&self) -> bool {
        let nodes = self.metadata.system_stale().nodes().unwrap_or_default();
        nodes.iter().filter(|node| node.state() != NodeState::Removed).count() == 1
    }

    fn identity_of(&self, device: DeviceId) -> DeviceIdentity {
        DeviceIdentity { cluster: self.identity.cluster, node: self.identity.node, device }
    }
}
