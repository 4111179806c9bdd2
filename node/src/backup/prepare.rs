//! The first step of a restore, on every node: rebuilds the node's identity from its devices, the
//! backup and the master key, and writes its inventory.
//!
//! Invariants: no shard changes, and no data folder that a node has used is overwritten. The
//! inventory comes last, so the step can be repeated after an interruption.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use rocksdb::Cache;
use skep_chunks::chunk_rpc::messages::header_to_wire;
use skep_chunks::clock::System;
use skep_cipher::DiskKey;
use skep_cluster::config::{Config, DeviceConfig};
use skep_cluster::device_folders::{DeviceFolders, weigh};
use skep_cluster::disks::folder::mount_point;
use skep_cluster::identity::{DataFolder, MembershipStage, StoredIdentity};
use skep_cluster::join::client::advertised;
use skep_cluster::join::service::open_authority;
use skep_cluster::master_key::MasterKey;
use skep_cluster::tls::{Authority, NodeCredentials, PeerName};
use skep_devices::device_store::{
    DeviceIdentity, DeviceOptions, DeviceStore, RocksIndexes, identity_of,
};
use skep_devices::durable_file;
use skep_devices::durable_file::{FileError, MODE_PLAIN};
use skep_metadata::keys::KeyKind;
use skep_metadata::store::{Changes, MemoryStore, StateStore};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{DeviceRecord, DeviceState, NodeRecord, NodeState};
use skep_placement::ids::{BootNumber, ClusterId, Generation, GroupId, NodeId, RaftId};
use skep_raft::consensus::recovery::from_backup::await_adoption;

use super::BackupError;
use super::folder::Backup;
use super::inventory::{EXTENSION, InventoryHead, InventoryPage};
use super::message_file::MessageWriter;
use super::restore::remove_folder;
use crate::form::device_record;
use crate::node::device_records;
use crate::node::metadata::METADATA_FOLDER;

/// The file that marks a data folder as made by this step.
pub(super) const MARK: &str = "prepared-for-restore";
const INDEX_CACHE_BYTES: usize = 16 << 20;

/// A configured folder and the device in it.
type FoundDevice<'a> = (&'a DeviceConfig, DeviceIdentity);

/// Prepares the configured node, and returns the path of its inventory. `force` gives up the spares
/// that are newer than the backup.
pub(crate) async fn prepare(
    config: &Config,
    backup: &Backup,
    force: bool,
) -> Result<PathBuf, BackupError> {
    let folder = lock_unused(config)?;
    let master = MasterKey::load(&config.node.master_key_file)?;
    let cluster = master.cluster();
    if cluster.to_string() != backup.cluster {
        return Err(BackupError::OtherKey { backup: backup.cluster.clone(), key: cluster });
    }
    let view = cluster_map(backup)?;
    let authority = open_authority(&view, &master)?;
    let added = super::added_devices::find(config, &view)?;
    let config = &Config { devices: [&config.devices[..], &added[..]].concat(), ..config.clone() };
    let devices = find_devices(config, cluster)?;
    let key = backup.at_rest().key(&master);
    skep_cluster::encryption::check_devices(config, key.as_ref())?;
    let node = devices.first().ok_or(BackupError::NoDevice)?.1.node;
    let known = view.node(node)?;
    if known.as_ref().is_some_and(|known| known.state() == NodeState::Removed) {
        return Err(BackupError::RemovedNode(node));
    }
    let made_at = System.now_micros();
    let mut head = InventoryHead {
        backup: backup.made_at,
        made_at,
        node: NodeRecord { id: node.0, ..node_record(config, known, made_at) },
        devices: Vec::new(),
    };
    let identity = restored_identity(cluster, &head);
    if !force {
        super::newer_spares::refuse(config, backup, identity, key.as_ref())?;
    }
    for (device, identity) in &devices {
        let (id, state) = (identity.device.0, DeviceState::Active.into());
        let new = device_record(node, weigh(device)?, device);
        head.devices.push(match view.device(identity.device)? {
            Some(known) => DeviceRecord { label: new.label, out: false, ..known },
            None => DeviceRecord { id, state, added_at: made_at, ..new },
        });
    }
    let inventories = backup.inventories();
    durable_file::create_folder(&inventories)?;
    let unfinished = inventories.join(format!("node-{node}-{made_at}.unfinished"));
    let file = MessageWriter::create(unfinished.clone(), backup.file_key.as_ref())?;
    write_inventory(file, &head, &devices, key.as_ref()).await?;
    write_data_folder(&folder, identity, &authority, key.is_some().then_some(&master), &devices)?;
    for device in &added {
        DeviceFolders::load(folder.path())?.set_added(&device.path)?;
    }
    folder.write_new(identity, backup.level(), key.as_ref())?;
    let path = inventories.join(format!("node-{node}.{EXTENSION}"));
    fs::rename(&unfinished, &path)
        .and_then(|()| durable_file::sync_folder(&inventories))
        .map_err(FileError::at("write", &path))?;
    Ok(path)
}

/// Uses the current time as the Raft id and as the generation, so that both are higher than any in
/// the lost cluster. Calls that still use the old values are then refused.
fn restored_identity(cluster: ClusterId, head: &InventoryHead) -> StoredIdentity {
    StoredIdentity {
        cluster,
        node: NodeId(head.node.id),
        system_raft_id: RaftId(head.made_at),
        system_generation: Generation(head.made_at),
        membership: MembershipStage::Joined,
        boot: BootNumber(head.node.boot),
    }
}

/// Locks the data folder, which must be empty or hold a restore that has never been started.
pub(super) fn lock_unused(config: &Config) -> Result<DataFolder, BackupError> {
    let folder = DataFolder::lock(&config.node.data_dir)?;
    let has_run =
        folder.identity()?.is_some_and(|found| found.membership != MembershipStage::Joined);
    if has_run || !folder.path().join(MARK).exists() {
        folder.check_vacant()?;
    }
    Ok(folder)
}

/// Reads the backup's records of the cluster, its nodes and its devices.
pub(super) fn cluster_map(backup: &Backup) -> Result<SystemView, BackupError> {
    read_kinds(backup, GroupId::SYSTEM, &[KeyKind::Cluster, KeyKind::Node, KeyKind::Device])
}

/// Reads some kinds of a group's rows into memory.
pub(super) fn read_kinds(
    backup: &Backup,
    group: GroupId,
    kinds: &[KeyKind],
) -> Result<SystemView, BackupError> {
    let kinds: Vec<u8> = kinds.iter().copied().map(KeyKind::number).collect();
    let store = MemoryStore::new();
    backup.read_rows(group, |page| {
        let mut kept = Changes::new();
        for (family, key, value) in page.iter() {
            if key.first().is_some_and(|kind| kinds.contains(kind)) {
                kept.put(family, key.clone(), value.cloned().unwrap_or_default());
            }
        }
        store.commit(kept)
    })?;
    Ok(SystemView::new(store.snapshot()))
}

/// Returns the configured folders that hold devices. An empty folder is skipped, and becomes a new
/// device later.
fn find_devices(config: &Config, cluster: ClusterId) -> Result<Vec<FoundDevice<'_>>, BackupError> {
    let mut devices: Vec<FoundDevice<'_>> = Vec::new();
    for device in &config.devices {
        let Some(found) = identity_of(&device.path)? else { continue };
        let clashes = devices.iter().any(|(_, other)| other.node != found.node || *other == found);
        if clashes || found.cluster != cluster {
            return Err(BackupError::OtherDevice { folder: device.path.clone(), found });
        }
        devices.push((device, found));
    }
    Ok(devices)
}

fn node_record(config: &Config, known: Option<NodeRecord>, now_micros: u64) -> NodeRecord {
    let known = known.unwrap_or_else(|| NodeRecord {
        zone: config.node.zone.clone(),
        state: NodeState::Active.into(),
        joined_at: now_micros,
        ..NodeRecord::default()
    });
    NodeRecord {
        name: config.node.name.clone(),
        api_address: advertised(config.api.advertise.as_ref(), config.api.listen),
        api_scheme: config.api_scheme().to_owned(),
        rpc_address: advertised(config.rpc.advertise.as_ref(), config.rpc.listen),
        // The node must not reuse a boot number, but it may have restarted since the backup. It
        // restarts less than once a second, so the Unix time in seconds exceeds every boot number
        // used. The second step of the restore checks this against the ids in every shard header.
        boot: known.boot.max(now_micros / 1_000_000),
        ..known
    }
}

async fn write_inventory(
    mut file: MessageWriter,
    head: &InventoryHead,
    devices: &[FoundDevice<'_>],
    key: Option<&DiskKey>,
) -> Result<(), BackupError> {
    file.write(head)?;
    let indexes = Arc::new(RocksIndexes::new(Cache::new_lru_cache(INDEX_CACHE_BYTES), None));
    for ((device, identity), record) in devices.iter().zip(&head.devices) {
        if record.state() == DeviceState::Lost {
            continue;
        }
        let options = DeviceOptions::new(device.path.clone(), *identity, indexes.clone());
        let store = DeviceStore::open(options, key.cloned())?;
        let mut page = store.list_all(None)?;
        while let Some(last) = page.last() {
            let shards = page.iter().map(header_to_wire).collect();
            file.write(&InventoryPage { device: record.id, shards })?;
            page = store.list_all(Some(last.key()))?;
        }
        store.close().await?;
    }
    file.finish()?;
    Ok(())
}

fn write_data_folder(
    folder: &DataFolder,
    identity: StoredIdentity,
    authority: &Authority,
    sealing: Option<&MasterKey>,
    devices: &[FoundDevice<'_>],
) -> Result<(), BackupError> {
    durable_file::write(&folder.path().join(MARK), &[], MODE_PLAIN)?;
    let name = PeerName { cluster: identity.cluster, node: identity.node };
    NodeCredentials::issue(authority, name)?.store(folder.path(), sealing)?;
    let mut list = DeviceFolders::load(folder.path())?;
    for (device, found) in devices {
        list.of(std::slice::from_ref(*device))?;
        list.set_device(&device.path, found.device)?;
        list.set_initialised(&device.path, mount_point(&device.path))?;
        device_records::forget_log(&device.path, identity)?;
    }
    let metadata = folder.path().join(METADATA_FOLDER);
    remove_folder(&metadata)?;
    durable_file::create_folder(&metadata)?;
    await_adoption(&metadata, identity.system_generation, identity.system_raft_id)
        .map_err(FileError::at("write to", &metadata))?;
    Ok(())
}
