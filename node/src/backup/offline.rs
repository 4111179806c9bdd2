//! Writes a backup from the states of a stopped node whose log is damaged.

use std::path::Path;

use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::NodeState;
use skep_placement::ids::{DatasourceId, GroupId, Stamp};
use skep_raft::consensus::recovery::stored_states::{StoredState, open_newest};

use super::BackupError;
use super::folder::{BackedUpGroup, Backup};
use crate::admin_rpc::backup::RowCursor;
use crate::clock::System;
use crate::config::Config;
use crate::durable_file::FileError;
use crate::identity::{DataFolder, require_member};
use crate::node::metadata::metadata_options;

/// The facts from which an operator can tell what an offline backup lacks.
pub(crate) struct OfflineReport {
    /// The name and the last stamp of each group.
    pub(crate) stamps: Vec<(String, Stamp)>,
    /// The groups that have a state, but that the system group's state does not list.
    pub(crate) left_out: Vec<GroupId>,
    /// True if the cluster has other nodes, whose states may be newer.
    pub(crate) has_peers: bool,
}

/// Writes a backup into `folder`.
pub(crate) fn back_up(config: &Config, folder: &Path) -> Result<OfflineReport, BackupError> {
    let identity = require_member(&config.node.data_dir)?;
    let _locked = DataFolder::lock(&config.node.data_dir)?;
    let options = metadata_options(config, identity, false)?;
    let states = open_newest(&options).map_err(FileError::at("read", &options.data_dir))?;
    let state_of = |group: GroupId, name: &str| {
        let state = states.get(&group).filter(|state| !state.is_empty());
        state.ok_or_else(|| BackupError::NoState(name.to_owned()))
    };
    let view = SystemView::new(state_of(GroupId::SYSTEM, "system")?.rows());
    let mut groups = Vec::new();
    for group in view.groups()? {
        let datasource = view.datasource(DatasourceId(group.id))?;
        let name = datasource.map_or_else(|| "system".to_owned(), |datasource| datasource.name);
        groups.push((GroupId(group.id), state_of(GroupId(group.id), &name)?, name));
    }
    let is_listed = |id: &GroupId| groups.iter().any(|(listed, _, _)| listed == id);
    let left_out = states.keys().copied().filter(|id| !is_listed(id)).collect();
    let has_peers = view.nodes()?.iter().filter(|it| it.state() != NodeState::Removed).count() > 1;
    let mut backup = Backup::begin(folder)?;
    (backup.cluster, backup.made_at) = (identity.cluster.to_string(), System.now_micros());
    for (group, state, name) in &groups {
        let written = write_rows(&mut backup, *group, state, name)?;
        backup.groups.push(written);
    }
    backup.finish()?;
    let stamps = groups.into_iter().map(|(_, state, name)| (name, state.stamp())).collect();
    Ok(OfflineReport { stamps, left_out, has_peers })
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
