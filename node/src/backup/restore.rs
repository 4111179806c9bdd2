//! The second step of a restore, on one node: builds a replica of every group from the backup and
//! the inventories.
//!
//! Invariant: everything is built in a scratch folder, and one rename makes it the node's metadata.
//! So a dry run does the same work, and an interrupted restore can simply be repeated.

use std::fs;
use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use skep_chunks::clock::System;
use skep_cluster::config::Config;
use skep_cluster::identity::{DataFolder, MembershipStage};
use skep_devices::durable_file;
use skep_devices::durable_file::FileError;
use skep_metadata::state::recovered::LOST_PLACEMENTS_MAX;
use skep_metadata::state::restored::{self, ChunkCounts, LostVersion, RestoredCluster};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{DeviceRecord, DeviceState};
use skep_placement::ids::{ChunkId, DatasourceId, Generation, GroupId, RaftId};
use skep_raft::consensus::recovery::from_backup::{self, RestoredReplica};
use skep_raft::consensus::replica::snapshot::SnapshotFolder;
use skep_raft::options::MetadataOptions;
use skep_raft::store::ReplicaStore;
use skep_raft::workers::WorkerName;

use super::BackupError;
use super::folder::Backup;
use super::inventory::{self, Inventories, InventoryHead};
use crate::node::metadata::{METADATA_FOLDER, metadata_options};

const SCRATCH_FOLDER: &str = "restoring";

/// The workers that start paused beside surviving disks. The orphan sweep, for example, would
/// delete all shards written after the backup. The operator may first want to try a newer backup,
/// which needs those shards, or to add a disk that was overlooked.
pub(crate) const DELETING_WORKERS: [&str; 3] =
    [WorkerName::Pruning.as_str(), WorkerName::Collection.as_str(), WorkerName::Sweep.as_str()];

/// Restored metadata that is not in use yet. Dropping it deletes it.
pub(crate) struct StagedRestore {
    /// The nodes that were found.
    pub(crate) nodes: Vec<InventoryHead>,
    /// The devices that were in service when the backup was made, but that no inventory lists.
    pub(crate) missing_devices: Vec<DeviceRecord>,
    /// The name and the chunks of each datasource.
    pub(crate) datasources: Vec<(String, ChunkCounts)>,
    scratch: SnapshotFolder,
    folder: DataFolder,
}

impl StagedRestore {
    /// Builds the metadata. `report` receives each unreadable version with its datasource's name.
    pub(crate) async fn build(
        config: &Config,
        backup: &Backup,
        paused: &[&str],
        mut report: impl FnMut(&str, LostVersion),
    ) -> Result<Self, BackupError> {
        let key = skep_cluster::encryption::node_key(config)?;
        let folder = DataFolder::lock(&config.node.data_dir)?;
        let identity = folder.identity()?.filter(|found| {
            found.membership == MembershipStage::Joined && backup.inventories().exists()
        });
        let identity = identity.ok_or(BackupError::NotPrepared)?;
        let scratch = SnapshotFolder::new(folder.path().join(SCRATCH_FOLDER));
        remove_folder(scratch.path())?;
        let mut options = metadata_options(config, identity, true, key)?;
        options.data_dir = scratch.path().join(METADATA_FOLDER);
        durable_file::create_folder(&options.data_dir)?;
        let found =
            Inventories::read(backup, options.stores.open(&scratch.path().join("shards"))?)?;
        if !found.heads.iter().any(|head| head.made_at == identity.system_raft_id.0) {
            return Err(BackupError::NotPrepared);
        }
        let load = |group: GroupId| -> Result<Arc<dyn ReplicaStore>, BackupError> {
            let store = options.stores.open(&scratch.path().join(format!("group-{group}")))?;
            backup.read_rows(group, |page| store.commit(page))?;
            Ok(store)
        };
        let system = load(GroupId::SYSTEM)?;
        let view = SystemView::new(system.snapshot());
        let cluster = plan(&view, &found, &options, paused)?;
        system.commit(restored::system(system.snapshot().as_ref(), &cluster)?)?;
        let mut datasources = Vec::new();
        for &(group, raft) in &cluster.replicas {
            let store = if group == GroupId::SYSTEM { Arc::clone(&system) } else { load(group)? };
            if let Some(datasource) = view.datasource(DatasourceId(group.0))? {
                let counts = relocate(store.as_ref(), DatasourceId(group.0), &found)?;
                if counts.lost > 0 {
                    let mut report = |version| report(&datasource.name, version);
                    restored::lost_versions(store.snapshot().as_ref(), &mut report)?;
                }
                datasources.push((datasource.name, counts));
            }
            let (generation, used_index) = (cluster.generation, found.last_revision);
            let replica = RestoredReplica { group, raft, generation, used_index };
            let seeded = from_backup::seed(&options, replica, store.as_ref()).await;
            seeded.map_err(FileError::at("write to", &options.data_dir))?;
        }
        let mut missing_devices = view.devices()?;
        missing_devices.retain(|device| {
            device.state() != DeviceState::Lost
                && cluster.devices.iter().all(|found| found.id != device.id)
        });
        Ok(Self { nodes: found.heads, missing_devices, datasources, scratch, folder })
    }

    /// Moves the restored metadata into place as the node's metadata, and deletes the inventories.
    /// They become stale once the cluster starts, and deleting them keeps a second node from
    /// creating another cluster from them.
    pub(crate) fn commit(self, backup: &Backup) -> Result<(), FileError> {
        let built = self.scratch.path().join(METADATA_FOLDER);
        let metadata = self.folder.path().join(METADATA_FOLDER);
        replace_folder(&built, &metadata)
            .and_then(|()| durable_file::sync_folder(self.folder.path()))
            .map_err(FileError::at("replace", &metadata))?;
        super::unfinished_restore::end(self.folder.path())?;
        remove_folder(&backup.inventories())
    }
}

/// Renames `built` to `target`, and moves a folder that is already there next to `built`.
fn replace_folder(built: &Path, target: &Path) -> std::io::Result<()> {
    durable_file::sync_folder(built)?;
    match fs::rename(target, built.with_file_name("replaced")) {
        // The target is absent if an earlier attempt died between the two renames.
        Err(error) if error.kind() != ErrorKind::NotFound => Err(error),
        _moved_now_or_before => fs::rename(built, target),
    }
}

fn plan(
    view: &SystemView,
    found: &Inventories,
    options: &MetadataOptions,
    paused: &[&str],
) -> Result<RestoredCluster, BackupError> {
    let groups = view.groups()?;
    // As in a group recovery, take the new numbers from the clock, so that they exceed every number
    // that the lost cluster used.
    let used = groups.iter().map(|group| group.generation);
    let used = used.chain(found.heads.iter().map(|head| head.made_at));
    let used = used.chain(view.cluster()?.map(|cluster| cluster.next_raft_id));
    let unused = used.fold(System.now_micros(), u64::max) + LOST_PLACEMENTS_MAX;
    let ids = groups.iter().map(|group| GroupId(group.id));
    Ok(RestoredCluster {
        nodes: found.heads.iter().map(|head| head.node.clone()).collect(),
        devices: found.heads.iter().flat_map(|head| head.devices.clone()).collect(),
        last_writer: found.last_writer,
        host: options.node,
        replicas: ids.zip((unused..).map(RaftId)).collect(),
        generation: Generation(unused),
        paused_workers: paused.iter().map(|name| (*name).to_owned()).collect(),
    })
}

fn relocate(
    store: &dyn ReplicaStore,
    datasource: DatasourceId,
    found: &Inventories,
) -> Result<ChunkCounts, BackupError> {
    let shards = found.shards.snapshot();
    let find = |chunk| inventory::find(shards.as_ref(), chunk);
    let (mut counts, mut after) = (ChunkCounts::default(), ChunkId::default());
    while let Some((changes, last)) =
        restored::relocate(store.snapshot().as_ref(), datasource, after, &find, &mut counts)?
    {
        store.commit(changes)?;
        after = last;
    }
    Ok(counts)
}

/// Removes a folder with all its contents, if it exists.
pub(super) fn remove_folder(folder: &Path) -> Result<(), FileError> {
    match fs::remove_dir_all(folder) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        removed => removed.map_err(FileError::at("remove", folder)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_restore_that_died_between_its_renames_can_be_repeated() {
        for has_died in [false, true] {
            let folder = tempfile::tempdir().unwrap();
            let target = folder.path().join(METADATA_FOLDER);
            let built = folder.path().join(SCRATCH_FOLDER).join(METADATA_FOLDER);
            fs::create_dir_all(built.join("new")).unwrap();
            if !has_died {
                fs::create_dir_all(target.join("old")).unwrap();
            }
            replace_folder(&built, &target).unwrap();
            assert!(target.join("new").exists() && !target.join("old").exists());
        }
    }
}
