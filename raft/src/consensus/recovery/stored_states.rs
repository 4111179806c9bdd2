//! Reads the states in the metadata folder of a stopped node, without its log.
//!
//! This is the last resort if no log is left. After an orderly stop, a state has every entry that
//! its replica had applied. After a crash, it lacks those since it was last written to the disk.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::{fs, io};

use skep_metadata::store::ReadState;
use skep_placement::ids::{GroupId, Stamp};

use crate::consensus::integrity::rejoin::ABANDONED_FOLDER;
use crate::consensus::replica::replica_state::ReplicaState;
use crate::options::MetadataOptions;

/// The open state of one replica.
#[derive(Debug)]
pub struct StoredState(ReplicaState);

impl StoredState {
    /// Returns the stamp of the last command in the state.
    #[must_use]
    pub fn stamp(&self) -> Stamp {
        Stamp(self.0.last_stamp().0)
    }

    /// Returns true if no entry has ever reached the disk.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.applied_position().last_log_id.is_none()
    }

    /// Returns the rows.
    #[must_use]
    pub fn rows(&self) -> Box<dyn ReadState> {
        self.0.snapshot()
    }
}

/// Opens the newest state of each group, also among those that a rejoin has moved aside. The caller
/// must hold the lock of the data folder. Blocks.
///
/// # Errors
/// A state cannot be opened. The message names its folder.
pub fn open_newest(options: &MetadataOptions) -> io::Result<BTreeMap<GroupId, StoredState>> {
    let mut places = children(&options.data_dir.join(ABANDONED_FOLDER))?;
    places.push(options.data_dir.clone());
    let mut newest = BTreeMap::<GroupId, StoredState>::new();
    for place in places {
        for folder in children(&place.join("groups"))? {
            let Some(group) = group_of(&folder) else { continue };
            let state = ReplicaState::open(folder.clone(), Arc::clone(&options.stores))
                .map(StoredState)
                .map_err(|error| io::Error::other(format!("{}: {error}", folder.display())))?;
            let rank = |state: &StoredState| (!state.is_empty(), state.stamp());
            if newest.get(&group).is_none_or(|other| rank(other) < rank(&state)) {
                newest.insert(group, state);
            }
        }
    }
    Ok(newest)
}

/// Returns the group of a folder that is named after a group and a Raft id.
fn group_of(folder: &Path) -> Option<GroupId> {
    let (group, raft) = folder.file_name()?.to_str()?.split_once('-')?;
    raft.parse::<u64>().ok()?;
    group.parse().ok().map(GroupId)
}

fn children(folder: &Path) -> io::Result<Vec<PathBuf>> {
    match fs::read_dir(folder) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(Vec::new()),
        entries => entries?.map(|entry| Ok(entry?.path())).collect(),
    }
}
