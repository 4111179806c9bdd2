//! Converts a stopped cluster of folder format 1 into a backup and new device folders, from which
//! `skep restore-cluster` makes a cluster.
//!
//! Invariants:
//! - The old folders are only read.
//! - The old log is never replayed, because its field numbers have other meanings now.
//! - The backup is complete only after every shard is durable and all rows have passed the checks.

mod contents;
mod old_folders;
mod old_records;
mod old_shards;
mod old_states;
mod output;
mod rows;
mod system;
mod tree;

use std::path::{Path, PathBuf};

use serde::Serialize;
use skep_cluster::master_key::MasterKey;
use skep_devices::device_store::{ChangeError, OpenError, PutError};
use skep_devices::durable_file::FileError;
use skep_metadata::invariants;
use skep_metadata::keys::TotalsKey;
use skep_metadata::store::StateError;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::DeviceState;
use skep_placement::ids::{DatasourceId, GroupId};
use skep_raft::store::{RocksOptions, RocksShared};

use self::contents::ContentCopier;
use self::old_folders::OldFolders;
use self::old_shards::OldDevice;
use self::old_states::OldStates;
use self::output::Output;
use self::rows::NewRows;
use crate::backup::BackupError;

const DATABASES: RocksOptions = RocksOptions {
    block_cache_bytes: 256 << 20,
    write_buffer_bytes: 128 << 20,
    background_threads: 2,
};

/// A failure of the migration. The old folders are unchanged after each.
#[derive(Debug, thiserror::Error)]
pub(crate) enum MigrationError {
    #[error("{0}")]
    Refused(String),
    #[error("cannot write to {}: {source}; it needs room for all its shards", folder.display())]
    Write { folder: PathBuf, source: PutError },
    #[error(transparent)]
    File(#[from] FileError),
    #[error(transparent)]
    State(#[from] StateError),
    #[error(transparent)]
    Backup(#[from] BackupError),
    #[error(transparent)]
    OpenDevice(#[from] OpenError),
    #[error(transparent)]
    CloseDevice(#[from] ChangeError),
}

/// The result of a migration.
#[derive(Debug, Default, Serialize)]
pub(crate) struct Migrated {
    pub(crate) backup: PathBuf,
    pub(crate) devices: Vec<MigratedDevice>,
    pub(crate) versions: u64,
    pub(crate) chunks: u64,
    /// The chunks that had too few intact shards. The restore names their files.
    pub(crate) unreadable_chunks: u64,
}

/// A device that the old cluster had in service.
#[derive(Debug, Serialize)]
pub(crate) struct MigratedDevice {
    pub(crate) id: u64,
    pub(crate) node: u64,
    pub(crate) old_folder: String,
    /// `None` if the old folder was not among the sources.
    pub(crate) new_folder: Option<PathBuf>,
}

/// Converts the folders in and below `sources`. `progress` receives the name of a datasource, and
/// the thousandths of its chunks that are done.
pub(crate) async fn migrate(
    sources: &[PathBuf],
    master: &MasterKey,
    target: &Path,
    progress: &dyn Fn(&str, u64),
) -> Result<Migrated, MigrationError> {
    let folders = OldFolders::find(sources, master.cluster(), target)?;
    let mut output = Output::begin(target, &folders.devices, master.cluster())?;
    let shared = RocksShared::new(DATABASES, None)?;
    let states = OldStates::open(&folders.nodes, master.cluster(), &shared, &output.scratch())?;
    let devices = folders.devices.iter().map(OldDevice::open).collect::<Result<Vec<_>, _>>()?;
    let old_system = states.of(GroupId::SYSTEM)?;
    let view = SystemView::new(states.of(GroupId::SYSTEM)?);
    let system = NewRows::create(&output.scratch().join("system"), &shared)?;
    system::convert(old_system.as_ref(), &system)?;

    let mut result = Migrated::default();
    for datasource in view.datasources()? {
        let (id, name) = (DatasourceId(datasource.id), &datasource.name);
        let old = states.of(GroupId(id.0))?;
        let new = NewRows::create(&output.scratch().join(format!("group-{id}")), &shared)?;
        new.copy_unchanged(old.as_ref())?;
        tree::convert(id, old.as_ref(), &new, &system)?;
        let copier = ContentCopier::new(id, old_system.as_ref(), master, &devices, &output)?;
        result.unreadable_chunks +=
            copier.convert(old.as_ref(), &new, &|done| progress(name, done)).await?;
        let totals = invariants::recount(new.snapshot().as_ref())?;
        new.put(&TotalsKey {}, &totals)?;
        require_consistent(name, &invariants::violations(new.snapshot().as_ref())?)?;
        result.versions += totals.versions;
        result.chunks += totals.chunks;
        output.add_group(GroupId(id.0), name, new.snapshot())?;
    }
    require_consistent("system", &invariants::people_violations(system.snapshot().as_ref())?)?;
    require_consistent("system", &invariants::rights_violations(system.snapshot().as_ref())?)?;
    output.add_group(GroupId::SYSTEM, "system", system.snapshot())?;
    drop(system);

    for device in view.devices()?.into_iter().filter(|it| it.state() != DeviceState::Lost) {
        let (id, node, new_folder) = (device.id, device.node, output.folder_of(device.id));
        result.devices.push(MigratedDevice { id, node, old_folder: device.label, new_folder });
    }
    result.backup = output.finish().await?;
    Ok(result)
}

fn require_consistent(group: &str, violations: &[String]) -> Result<(), StateError> {
    match violations {
        [] => Ok(()),
        [first, more @ ..] => {
            Err(StateError::corrupt(format!("in {group}, {first} (and {} more)", more.len())))
        }
    }
}
