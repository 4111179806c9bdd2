//! Writes a backup from what is intact of a stopped node: its states, their spares and its log.
//! If the data folder is lost, the spares on the devices are enough.

use std::path::{Path, PathBuf};

use skep_chunks::clock::System;
use skep_cipher::DiskKey;
use skep_cluster::config::Config;
use skep_cluster::encryption;
use skep_cluster::identity::{DataFolder, StoredIdentity, require_member};
use skep_devices::durable_file::FileError;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::NodeState;
use skep_placement::ids::{DatasourceId, GroupId, Stamp};
use skep_raft::consensus::recovery::stored_states::{StoredState, is_log_intact, open_newest};
use skep_raft::consensus::replica::snapshot::SnapshotFolder;
use skep_raft::options::MetadataOptions;

use super::BackupError;
use super::folder::{BackedUpGroup, Backup};
use super::lost_data_folder::LostDataFolder;
use crate::admin_rpc::backup::RowCursor;
use crate::node::device_records;
use crate::node::metadata::{METADATA_FOLDER, metadata_options};

/// The folder in the backup that stands in for a lost data folder.
const SCRATCH_FOLDER: &str = "scratch";
const ONLY_SPARES: &str =
    "the data folder is lost, so only the spare copies on the devices were read";

/// The facts from which an operator can tell what an offline backup lacks.
pub(crate) struct OfflineReport {
    /// The name and the last stamp of each group.
    pub(crate) stamps: Vec<(String, Stamp)>,
    /// The reasons why the backup may lack changes. If there is none, it is complete.
    pub(crate) warnings: Vec<String>,
}

/// Writes a backup into `folder`. The states in `set_aside` take the place of their groups' own.
pub(crate) fn back_up(
    config: &Config,
    folder: &Path,
    set_aside: &[PathBuf],
) -> Result<OfflineReport, BackupError> {
    let lost = LostDataFolder::find(config);
    let identity = match &lost {
        Some(lost) => lost.identity(),
        None => require_member(&config.node.data_dir)?,
    };
    let key = match &lost {
        Some(_) => encryption::key_of_devices(config)?,
        None => encryption::node_key(config)?,
    };
    let _locked = DataFolder::lock(&config.node.data_dir)?;
    let mut backup = Backup::begin(folder, key.clone())?;
    let scratch = SnapshotFolder::new(folder.join(SCRATCH_FOLDER));
    let (options, warning) = sources(config, identity, key, scratch.path())?;
    let mut warnings = Vec::from_iter(warning.map(str::to_owned));
    let mut states = open_newest(&options).map_err(FileError::at("read", &options.data_dir))?;
    for path in set_aside {
        let (group, state) =
            StoredState::set_aside(&options, path).map_err(FileError::at("read", path))?;
        states.insert(group, state);
        warnings.push(format!("group {group} is taken from {}", path.display()));
    }
    states.retain(|_, state| !state.is_empty());
    let system = states.get(&GroupId::SYSTEM).ok_or_else(|| match &lost {
        Some(lost) if !lost.has_peers => BackupError::NoSpare,
        _ => BackupError::NoState("system".to_owned()),
    })?;
    let view = SystemView::new(system.rows());
    let has_peers = lost.is_some_and(|lost| lost.has_peers)
        || view.nodes()?.iter().filter(|it| it.state() != NodeState::Removed).count() > 1;
    let mut groups = Vec::new();
    for group in view.groups()? {
        let datasource = view.datasource(DatasourceId(group.id))?;
        let name = datasource.map_or_else(|| "system".to_owned(), |datasource| datasource.name);
        let state = match states.remove(&GroupId(group.id)) {
            Some(state) => state,
            None if has_peers => return Err(BackupError::NoState(name)),
            None => {
                warnings.push(format!(
                    "nothing readable is left of {name}, so it is EMPTY; that is harmless only if \
                     it never held files"
                ));
                StoredState::blank(&options)
                    .map_err(FileError::at("write to", &options.data_dir))?
            }
        };
        if let lost @ 1.. = state.lost_entries() {
            warnings.push(format!("{name} lacks at least its last {lost} log entries"));
        }
        groups.push((GroupId(group.id), state, name));
    }
    drop(view);
    let unlisted = states.keys();
    warnings
        .extend(unlisted.map(|id| format!("group {id} is left out, as the system group lacks it")));
    if has_peers {
        warnings
            .push("other nodes may have newer states; use the one that stopped last".to_owned());
    }
    (backup.cluster, backup.made_at) = (identity.cluster.to_string(), System.now_micros());
    for (group, state, name) in &groups {
        let written = write_rows(&mut backup, *group, state, name)?;
        backup.groups.push(written);
    }
    backup.finish()?;
    let stamps = groups.into_iter().map(|(_, state, name)| (name, state.stamp())).collect();
    Ok(OfflineReport { stamps, warnings })
}

/// Returns the options that name the node's folders, and a warning unless its log is intact.
fn sources(
    config: &Config,
    identity: StoredIdentity,
    key: Option<DiskKey>,
    scratch: &Path,
) -> Result<(MetadataOptions, Option<&'static str>), BackupError> {
    let is_lost = !config.node.data_dir.join(METADATA_FOLDER).exists();
    let mut used = config.clone();
    if is_lost {
        // The data folder must stay empty for the restore.
        scratch.clone_into(&mut used.node.data_dir);
    }
    let mut options = metadata_options(&used, identity, false, key)?;
    options.device_folders = Some(device_records::folders(config, identity));
    let warning = if is_lost {
        Some(ONLY_SPARES)
    } else if is_log_intact(&options) {
        None
    } else {
        Some("the log is damaged, so only its intact entries were applied")
    };
    Ok((options, warning))
}

fn write_rows(
    backup: &mut Backup,
    group: GroupId,
    state: &StoredState,
    name: &str,
) -> Result<BackedUpGroup, BackupError> {
    let (mut file, mut rows) = (backup.create_rows(group)?, 0);
    let mut cursor = RowCursor::new(state.rows());
    while let Some((page, rest)) = cursor.next_page()? {
        file.write(&page)?;
        backup.note_level(&page)?;
        (rows, cursor) = (rows + page.rows.len(), rest);
    }
    Ok(BackedUpGroup { id: group.0, name: name.to_owned(), rows, crc32c: file.finish()? })
}
