//! Makes an empty node the only member of a cluster that has the metadata of a backup.
//!
//! This is a restore beside surviving disks in which no disk has survived, so every chunk is
//! unreadable at first. Other nodes join as usual, and `skep backup fill` then stores the chunks.
//!
//! Invariant: the new cluster knows neither the old nodes' addresses nor the schedule, and its
//! [`OUTWARD_WORKERS`] are paused. So a drill cannot disturb the original cluster, its backups, its
//! users or its webhooks' receivers.

use std::sync::Arc;

use futures_util::TryStreamExt;
use prost::Message;
use rocksdb::Cache;
use skep_chunks::clock::System;
use skep_cipher::DiskKey;
use skep_cluster::admin_wire::BackupPage;
use skep_cluster::config::Config;
use skep_devices::device_store::{
    DeviceIdentity, DeviceOptions, DeviceStore, RECORDS_FOLDER, RocksIndexes, identity_of,
    is_vacant,
};
use skep_devices::durable_file;
use skep_devices::durable_file::FileError;
use skep_metadata::keys::{ClusterKey, NodeKey};
use skep_metadata::state::restored::WORKERS_AWAITING_CONTENTS;
use skep_metadata::store::StateError;
use skep_metadata::wire::meta::v1::{BackupRecord, ClusterRecord, NodeRecord};
use skep_placement::ids::{ClusterId, DeviceId, GroupId, NodeId};
use skep_raft::workers::{OUTWARD_WORKERS, WorkerName};

use super::catalog::Catalog;
use super::errors::OffsiteError;
use super::key_change::KeyChange;
use super::manifest::BackupManifest;
use super::pages::{decode, is_of_kind};
use super::work_meter::WorkMeter;
use crate::backup::folder::{BackedUpGroup, Backup};
use crate::backup::prepare::{MARK, cluster_map, lock_unused, prepare};
use crate::backup::restore::StagedRestore;
use crate::backup::{BackupError, unfinished_restore};

/// The number of node and device ids that the old cluster may have used after the backup.
const SKIPPED_IDS: u64 = 1_000;
const INDEX_CACHE_BYTES: usize = 1 << 20;

/// Fails unless the node's folders are empty, or hold a restore that has never been started.
pub(crate) fn require_empty(config: &Config) -> Result<(), OffsiteError> {
    let is_repeated = lock_unused(config)?.path().join(MARK).exists();
    for path in config.devices.iter().map(|device| &device.path) {
        // Every start leaves records, so the devices of an earlier attempt have none.
        if is_repeated && !path.join(RECORDS_FOLDER).exists() {
            continue;
        }
        if matches!(identity_of(path), Ok(Some(_))) {
            return Err(OffsiteError::HoldsDevice(path.clone()));
        }
        if path.exists() && !is_vacant(path).map_err(FileError::at("list", path))? {
            return Err(OffsiteError::NotEmpty(path.clone()));
        }
    }
    Ok(())
}

/// Fails if an earlier restore has prepared the node for a cluster other than `cluster`, which is
/// `None` if its id has yet to be drawn.
pub(crate) fn refuse_other_restore(
    config: &Config,
    cluster: Option<ClusterId>,
) -> Result<(), OffsiteError> {
    let folder = lock_unused(config)?;
    let of_node = folder.identity().map_err(BackupError::from)?.map(|it| it.cluster);
    let paths = || config.devices.iter().map(|device| &device.path);
    let of_devices = paths().filter_map(|path| Some(identity_of(path).ok()??.cluster));
    if of_node.into_iter().chain(of_devices).all(|found| Some(found) == cluster) {
        return Ok(());
    }
    let devices: Vec<String> = paths().map(|path| path.display().to_string()).collect();
    Err(OffsiteError::OtherRestore {
        key_file: config.node.master_key_file.clone(),
        folders: format!("{}, {}", folder.path().display(), devices.join(", ")),
    })
}

/// The id and the keys of the restored cluster.
pub(crate) struct RestoredKeys<'a> {
    pub(crate) cluster: ClusterId,
    /// The key of its files, or `None` if it is not encrypted.
    pub(crate) key: Option<DiskKey>,
    /// The change of its master key, or `None` if it keeps that of the backup.
    pub(crate) change: Option<&'a mut KeyChange>,
}

/// Restores the metadata on the configured node, which must have the master key.
pub(crate) async fn restore(
    config: &Config,
    keys: RestoredKeys<'_>,
    catalog: &Catalog,
    manifest: &BackupManifest,
    meter: &WorkMeter,
) -> Result<(), OffsiteError> {
    let RestoredKeys { cluster, key, mut change } = keys;
    meter.begin("reading metadata", 0);
    let mut backup = catalog.scratch.begin_backup(key.clone())?;
    (backup.cluster, backup.made_at) = (cluster.to_string(), manifest.summary.made_at * 1_000_000);
    for group in &manifest.groups {
        let (mut file, mut rows) = (backup.create_rows(GroupId(group.id))?, 0);
        let mut pages = catalog.pages(&group.pages);
        while let Some(mut page) = pages.try_next().await? {
            detach(&mut page, backup.made_at)?;
            if let Some(change) = &mut change
                && GroupId(group.id) == GroupId::SYSTEM
            {
                change.rewrite(&mut page)?;
            }
            backup.note_level(&page)?;
            file.write(&page)?;
            rows += page.rows.len();
            meter.advance(page.encoded_len() as u64);
        }
        let (name, crc32c) = (group.name.clone(), file.finish()?);
        backup.groups.push(BackedUpGroup { id: group.id, name, rows, crc32c });
    }
    meter.begin("building the node's metadata", 0);
    require_empty(config)?;
    create_devices(config, cluster, key.as_ref(), &backup).await?;
    prepare(config, &backup, false).await?;
    let paused = [WORKERS_AWAITING_CONTENTS, OUTWARD_WORKERS.map(WorkerName::as_str)].concat();
    let staged = StagedRestore::build(config, &backup, &paused, |_, _| ());
    Ok(staged.await?.commit(&backup)?)
}

/// Removes the ties to the old cluster from a page.
fn detach(page: &mut BackupPage, made_at: u64) -> Result<(), StateError> {
    for row in &mut page.rows {
        if is_of_kind::<NodeKey>(page.family, row) {
            let mut node: NodeRecord = decode(row)?;
            (node.rpc_address, node.forgotten) = (String::new(), true);
            row.value = node.encode_to_vec().into();
        } else if is_of_kind::<ClusterKey>(page.family, row) {
            let mut cluster: ClusterRecord = decode(row)?;
            cluster.backup = Some(Box::new(BackupRecord {
                // A time in the future would silence the alert for missing backups.
                last_success_at: made_at.min(System.now_micros()),
                awaits_contents: true,
                ..BackupRecord::default()
            }));
            row.value = cluster.encode_to_vec().into();
        }
    }
    Ok(())
}

/// The ids follow from the backup, so a repeated attempt accepts the devices of the first.
async fn create_devices(
    config: &Config,
    cluster: ClusterId,
    key: Option<&DiskKey>,
    backup: &Backup,
) -> Result<(), BackupError> {
    let folder = lock_unused(config)?;
    unfinished_restore::begin(folder.path())?;
    let old = cluster_map(backup)?.cluster()?.unwrap_or_default();
    let node = NodeId(old.next_node + SKIPPED_IDS);
    let indexes = Arc::new(RocksIndexes::new(Cache::new_lru_cache(INDEX_CACHE_BYTES), None));
    for (id, device) in (old.next_device + SKIPPED_IDS..).zip(&config.devices) {
        durable_file::create_folder(&device.path)?;
        let identity = DeviceIdentity { cluster, node, device: DeviceId(id) };
        let options = DeviceOptions::new(device.path.clone(), identity, indexes.clone());
        let options = DeviceOptions { initialize: true, ..options };
        DeviceStore::open(options, key.cloned())?.close().await?;
    }
    Ok(())
}
