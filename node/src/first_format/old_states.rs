//! Chooses the newest state of each group among the old data folders.
//!
//! Invariant: a chosen state has every acknowledged command. Such a command is in the logs of a
//! majority of the voters, so half of them must show that they have none beyond that state.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;
use std::sync::Arc;

use skep_devices::durable_file;
use skep_devices::durable_file::FileError;
use skep_metadata::keys;
use skep_metadata::store::{Family, ReadState, StateStore};
use skep_placement::ids::{ClusterId, GroupId, NodeId};
use skep_raft::format::raft_types::decode_snapshot_meta;
use skep_raft::log::{DiskFiles, GroupLog, Log, LogError, LogOptions};
use skep_raft::store::{RocksShared, RocksStore};
use skep_raft::types::SnapshotMeta;

use super::MigrationError::{self, Refused};
use super::old_folders::{OldFolder, children};

/// The first bytes of a log entry that holds commands: its version and its kind.
const COMMANDS: [u8; 2] = [1, 1];
const RESTART: &str = "start the cluster with the old release, and stop each node with SIGTERM";

struct OldState {
    store: RocksStore,
    applied: SnapshotMeta,
}

impl OldState {
    /// Opens a replica's state. Returns `None` if it is empty or damaged, since another may do.
    fn open(folder: &Path, shared: &RocksShared) -> Option<(GroupId, Self)> {
        let group = folder.file_name()?.to_str()?.split_once('-')?.0.parse().ok()?;
        let current = fs::read_to_string(folder.join("CURRENT")).ok()?;
        let store = RocksStore::open_read_only(&folder.join(current.trim()), shared).ok()?;
        let applied = store.snapshot().get(Family::Meta, &keys::applied()).ok()??;
        Some((GroupId(group), Self { store, applied: decode_snapshot_meta(&applied).ok()? }))
    }

    fn index(&self) -> u64 {
        self.applied.last_log_id.map_or(0, |last| last.index)
    }

    fn voters(&self) -> impl Iterator<Item = u64> {
        self.applied.last_membership.voter_ids()
    }

    /// Returns true if this state has applied all commands of a log.
    fn covers(&self, log: &GroupLog) -> Result<bool, LogError> {
        let (purged, last) = log.bounds()?;
        if purged.is_some_and(|purged| purged.index > self.index()) {
            return Ok(false);
        }
        for index in self.index() + 1..=last.map_or(0, |last| last.index) {
            let entries = log.read(index..index + 1, usize::MAX)?;
            if entries.iter().any(|entry| entry.payload.starts_with(&COMMANDS)) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

/// The newest state of each group, with the number of voters whose logs it covers.
pub(super) struct OldStates(BTreeMap<GroupId, (OldState, usize)>);

impl OldStates {
    pub(super) fn open(
        nodes: &[OldFolder],
        cluster: ClusterId,
        shared: &RocksShared,
        scratch: &Path,
    ) -> Result<Self, MigrationError> {
        let mut newest = BTreeMap::<GroupId, (OldState, usize)>::new();
        for node in nodes {
            let folders = children(&node.path.join("metadata/groups"))?;
            for (group, state) in folders.iter().filter_map(|it| OldState::open(it, shared)) {
                if newest.get(&group).is_none_or(|(other, _)| other.index() < state.index()) {
                    newest.insert(group, (state, 0));
                }
            }
        }
        for node in nodes {
            let copy = scratch.join(format!("log-{}", node.node));
            let log = open_copy_of_log(node, cluster, &copy)?;
            for key in log.groups() {
                if let Some((state, covered)) = newest.get_mut(&key.group)
                    && state.voters().any(|voter| voter == key.raft.0)
                    && let Some(entries) = log.existing(key.group, key.raft)
                {
                    let covers =
                        state.covers(&entries).map_err(|error| unreadable(node, &error))?;
                    *covered += usize::from(covers);
                }
            }
            log.close();
            fs::remove_dir_all(&copy).map_err(FileError::at("remove", &copy))?;
        }
        Ok(Self(newest))
    }

    /// Returns the rows of a group, unless they may lack a change.
    pub(super) fn of(&self, group: GroupId) -> Result<Box<dyn ReadState>, MigrationError> {
        match self.0.get(&group) {
            Some((state, covered)) if 2 * covered >= state.voters().count() => {
                Ok(state.store.snapshot())
            }
            _ => Err(Refused(format!(
                "the states of group {group} may lack its last changes; name the data folders of \
                 all nodes, and if you have, {RESTART}"
            ))),
        }
    }
}

/// Opens a copy of a node's log, because opening a log writes to it.
fn open_copy_of_log(
    node: &OldFolder,
    cluster: ClusterId,
    copy: &Path,
) -> Result<Log, MigrationError> {
    durable_file::create_folder(copy)?;
    for file in children(&node.path.join("metadata/log"))? {
        let target = copy.join(file.file_name().unwrap_or_default());
        fs::copy(&file, &target).map_err(FileError::at("write", &target))?;
    }
    let files = DiskFiles::open(copy.to_owned());
    let files = files.map_err(|error| Refused(format!("{}: {error}", copy.display())))?;
    let options = LogOptions::new(cluster, NodeId(node.node), Box::new(|| 1), Box::new(|_| ()));
    Log::open(options, Arc::new(files)).map_err(|error| unreadable(node, &error))
}

fn unreadable(node: &OldFolder, error: &LogError) -> MigrationError {
    Refused(format!("cannot open a copy of the log in {}: {error}", node.path.display()))
}
