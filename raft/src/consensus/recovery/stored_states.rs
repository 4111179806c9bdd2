//! Rebuilds the newest state of each group from the folders of a stopped node.
//!
//! This is the last resort if no node can start. Each state, each spare and an empty state is
//! copied, read whole, and continued with the intact entries of its log. The newest result wins.
//!
//! Invariant: only copies in a scratch folder are changed.

use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use skep_metadata::store::{Changes, ReadState};
use skep_metadata::system_view::SystemView;
use skep_placement::ids::{GroupId, RaftId, Stamp};

use crate::consensus::context::replica_folder;
use crate::consensus::integrity::rejoin::ABANDONED_FOLDER;
use crate::consensus::integrity::rows::RowReader;
use crate::consensus::integrity::spare::Spare;
use crate::consensus::integrity::state_files::{self, children};
use crate::consensus::integrity::{diverged, log_opening, remove_folder};
use crate::consensus::leadership::recent_writes::RecentWrites;
use crate::consensus::replica::apply::apply_entry;
use crate::consensus::replica::replica_state::{self, ReplicaState};
use crate::consensus::replica::snapshot::SnapshotFolder;
use crate::log::salvage::{SalvagedGroup, SalvagedLog};
use crate::log::{GroupKey, LogPosition, decode};
use crate::options::MetadataOptions;
use crate::types::SnapshotMeta;

const SCRATCH_FOLDER: &str = "salvage";

/// A counter that makes the names of scratch copies unique within this process.
static COPIES: AtomicU64 = AtomicU64::new(0);

/// The open state of one replica. Dropping it closes the state, and then deletes the copy.
#[derive(Debug)]
pub struct StoredState {
    state: ReplicaState,
    lost_entries: u64,
    _scratch: SnapshotFolder,
}

impl StoredState {
    /// Returns the state of a group that has applied no command. Blocks.
    ///
    /// # Errors
    /// The data folder cannot be written.
    pub fn blank(options: &MetadataOptions) -> io::Result<Self> {
        let blank = Self::copy_of(options, None)?;
        let last_log_id = Some(LogPosition { term: 0, leader: 0, index: 0 }.into());
        blank.state.commit(Changes::new(), SnapshotMeta { last_log_id, ..Default::default() })?;
        Ok(blank)
    }

    /// Opens a diverged state that was set aside, and returns it with its group. Blocks.
    ///
    /// # Errors
    /// The folder holds no readable state, or has been renamed.
    pub fn set_aside(options: &MetadataOptions, folder: &Path) -> io::Result<(GroupId, Self)> {
        let group = diverged::group_of(folder)
            .ok_or_else(|| io::Error::other("its name is not of the form diverged-GROUP"))?;
        Ok((group, Self::copy_of(options, Some(&replica_state::current_folder(folder)?))?))
    }

    /// Returns the stamp of the last command in the state.
    #[must_use]
    pub fn stamp(&self) -> Stamp {
        Stamp(self.state.last_stamp().0)
    }

    /// Returns true if no entry has ever reached the disk.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.state.last_applied().is_none()
    }

    /// Returns the number of later log entries that are known to be missing from the state.
    #[must_use]
    pub fn lost_entries(&self) -> u64 {
        self.lost_entries
    }

    /// Returns the rows.
    #[must_use]
    pub fn rows(&self) -> Box<dyn ReadState> {
        self.state.snapshot()
    }

    /// Opens a verified copy of the store in `files`, or an empty store.
    fn copy_of(options: &MetadataOptions, files: Option<&Path>) -> io::Result<Self> {
        let name = COPIES.fetch_add(1, Ordering::Relaxed).to_string();
        let scratch = SnapshotFolder::new(options.data_dir.join(SCRATCH_FOLDER).join(name));
        if let Some(files) = files {
            let copy = SnapshotFolder::new(scratch.path().join("copy"));
            state_files::copy(files, copy.path(), Some(files))?;
            RowReader::offline(options).verify(copy.path())?;
            replica_state::replace(scratch.path(), 1, &copy)?;
        }
        let state = ReplicaState::open(scratch.path().to_owned(), Arc::clone(&options.stores))?;
        Ok(Self { state, lost_entries: 0, _scratch: scratch })
    }

    /// Applies the log up to its first hole. As in a recovery, that includes the entries that are
    /// not known to be committed, because they may have been acknowledged.
    fn replay(&mut self, group: GroupId, log: &SalvagedGroup) -> io::Result<()> {
        let last = self.state.last_applied().map(LogPosition::from);
        let logged = last.and_then(|last| log.entries.get(&last.index));
        if logged.is_some_and(|entry| Some(entry.position) != last) {
            return Ok(());
        }
        let (mut next, writes) = (last.map_or(0, |last| last.index + 1), RecentWrites::default());
        while let Some(entry) = log.entries.get(&next) {
            apply_entry(&self.state, group.into(), decode(entry.clone())?, None, &writes)?;
            next += 1;
        }
        self.lost_entries = (log.last_index() + 1).saturating_sub(next);
        Ok(())
    }
}

/// Opens the newest state of each group, also among those that a rejoin has moved aside. The caller
/// must hold the lock of the data folder. Blocks.
///
/// # Errors
/// The data folder cannot be written, or an intact entry cannot be applied.
pub fn open_newest(options: &MetadataOptions) -> io::Result<BTreeMap<GroupId, StoredState>> {
    remove_folder(&options.data_dir.join(SCRATCH_FOLDER))?;
    let spares = Spare::list(&options.list_device_folders());
    let mut places = children(&options.data_dir.join(ABANDONED_FOLDER));
    places.push(options.data_dir.clone());
    let mut newest = BTreeMap::<GroupId, StoredState>::new();
    for place in places {
        let mut logs =
            SalvagedLog::read(&place.join("log"), options.stores.disk_key().as_ref()).groups;
        let mut keys: BTreeSet<GroupKey> = logs.keys().copied().collect();
        keys.extend(children(&place.join("groups")).iter().filter_map(|folder| key_of(folder)));
        keys.extend(spares.iter().map(|spare| spare.key));
        for key in keys {
            let log = logs.remove(&key).unwrap_or_default();
            for base in bases(&place, key, &spares) {
                let mut state = match StoredState::copy_of(options, base.as_deref()) {
                    Err(error) if base.is_some() && !is_local_fault(&error) => continue,
                    opened => opened?,
                };
                state.replay(key.group, &log)?;
                let rank = |state: &StoredState| (state.stamp(), state.state.last_applied());
                if newest.get(&key.group).is_none_or(|other| rank(other) < rank(&state)) {
                    newest.insert(key.group, state);
                }
            }
        }
    }
    Ok(newest)
}

/// Returns true if a readable spare of a group has applied a command beyond a log index, which is
/// asked for only if the group has spares. Blocks.
///
/// # Errors
/// `index` has failed.
pub fn has_spare_beyond<E>(
    options: &MetadataOptions,
    group: GroupId,
    index: impl FnOnce() -> Result<u64, E>,
) -> Result<bool, E> {
    let mut spares = Spare::list(&options.list_device_folders());
    spares.retain(|spare| spare.key.group == group);
    if spares.is_empty() {
        return Ok(false);
    }
    let index = index()?;
    // A spare's name also counts the entries without commands, such as those of elections.
    let is_beyond = |spare: &Spare| {
        let rows = options.stores.peek(&spare.folder);
        rows.and_then(|rows| SystemView::new(rows).index()).is_ok_and(|found| found > index)
    };
    let reader = RowReader::offline(options);
    Ok(spares.iter().any(|spare| is_beyond(spare) && reader.verify(&spare.folder).is_ok()))
}

/// Returns true if the node could start from its log, so that the log lacks nothing. Blocks.
#[must_use]
pub fn is_log_intact(options: &MetadataOptions) -> bool {
    log_opening::is_intact(options)
}

/// Returns the stores from which a replica's log may continue. `None` is the empty one.
fn bases(place: &Path, key: GroupKey, spares: &[Spare]) -> Vec<Option<PathBuf>> {
    let folder = replica_folder(place, key.group, key.raft);
    let is_diverged = replica_state::is_diverged(&folder).unwrap_or(false);
    let own = replica_state::current_folder(&folder).ok().filter(|_| !is_diverged);
    let spares = spares.iter().filter(|spare| spare.key == key).map(|spare| spare.folder.clone());
    own.into_iter().chain(spares).map(Some).chain([None]).collect()
}

/// Returns true if a copy has failed for a reason that says nothing about the original.
fn is_local_fault(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::StorageFull | io::ErrorKind::PermissionDenied)
}

/// Returns the replica of a folder that is named after a group and a Raft id.
fn key_of(folder: &Path) -> Option<GroupKey> {
    let (group, raft) = folder.file_name()?.to_str()?.split_once('-')?;
    Some(GroupKey { group: GroupId(group.parse().ok()?), raft: RaftId(raft.parse().ok()?) })
}
