//! *Spares*: verified copies of a state on the node's devices. A group's only voter has no peer to
//! rebuild from, so it uses a spare and the log that follows it. All functions block.
//!
//! Invariant: **a folder has a spare's name only after all its rows have been read back.** Files
//! that it shares with the previous spare were read for that one.

use std::io;
use std::path::{Path, PathBuf};

use skep_placement::ids::{GroupId, RaftId};

use super::rows::RowReader;
use super::{remove_folder, state_files};
use crate::consensus::limits;
use crate::consensus::replica::snapshot::{BuiltSnapshot, SnapshotFolder};
use crate::log::{GroupKey, GroupLog, LogPosition};
use crate::options::{FREE_SPACE_FLOOR_BYTES_MAX, FREE_SPACE_FLOOR_PERCENT};
use crate::types::SnapshotMeta;

const PREFIX: &str = "spare-";
/// The folder of the one spare that is being written.
pub(super) const UNFINISHED: &str = "unfinished";

/// A spare on a device.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Spare {
    pub(crate) key: GroupKey,
    /// The last entry that the state has applied.
    pub(crate) last: LogPosition,
    pub(crate) folder: PathBuf,
}

impl Spare {
    /// Lists the spares in these folders, newest first.
    pub(crate) fn list(devices: &[PathBuf]) -> Vec<Self> {
        let folders = devices.iter().flat_map(|device| state_files::children(device));
        let mut spares: Vec<Self> = folders.filter_map(Self::named).collect();
        spares.sort_by_key(|spare| std::cmp::Reverse(spare.last));
        spares
    }

    fn named(folder: PathBuf) -> Option<Self> {
        let parts = folder.file_name()?.to_str()?.strip_prefix(PREFIX)?.split('-');
        let numbers: Vec<u64> = parts.map(|part| part.parse().ok()).collect::<Option<_>>()?;
        let [group, raft, term, leader, index] = numbers[..] else { return None };
        let key = GroupKey { group: GroupId(group), raft: RaftId(raft) };
        Some(Self { key, last: LogPosition { term, leader, index }, folder })
    }

    /// Copies a checkpoint to a device. Files that have not changed since `previous` are reused.
    pub(super) fn write(
        key: GroupKey,
        checkpoint: &BuiltSnapshot,
        device: &Path,
        previous: Option<&Self>,
        reader: &RowReader,
    ) -> io::Result<Self> {
        let last = checkpoint.meta.last_log_id.map(LogPosition::from);
        let last = last.ok_or_else(|| io::Error::other("the state is empty"))?;
        let LogPosition { term, leader, index } = last;
        let name = format!("{PREFIX}{}-{}-{term}-{leader}-{index}", key.group.0, key.raft.0);
        let spare = Self { key, last, folder: device.join(name) };
        let base = previous.map(|old| old.folder.as_path()).filter(|old| old.starts_with(device));
        let unfinished = SnapshotFolder::new(device.join(UNFINISHED));
        remove_folder(unfinished.path())?;
        state_files::create_private_folder(device)?;
        let new_bytes = state_files::bytes_to_copy(checkpoint.folder.path(), base)?;
        check_room(device, new_bytes)?;
        state_files::copy(checkpoint.folder.path(), unfinished.path(), base)?;
        // Single files are read twice, which pays only if most of a large state is old.
        let is_mostly_old = state_files::bytes_to_copy(unfinished.path(), None)?
            > 2 * new_bytes + limits::SPARE_READ_WHOLE_BYTES;
        let base = base.filter(|_| is_mostly_old);
        match base.map_or(Ok(None), |base| state_files::added(unfinished.path(), base))? {
            Some(added) => spare.check_end(reader.verify_files(unfinished.path(), &added)?)?,
            None => spare.verify(unfinished.path(), reader)?,
        };
        remove_folder(&spare.folder)?;
        unfinished.move_to(&spare.folder)?;
        Ok(spare)
    }

    /// Returns true if the log has every entry after this spare, and is of the same history.
    pub(super) fn is_continued_by(&self, log: &GroupLog) -> bool {
        let last = Some(self.last);
        self.key == log.key()
            && (log.position(self.last.index).is_ok_and(|found| found == last)
                || log.bounds().is_ok_and(|(purged, _)| purged == last))
    }

    /// Reads all rows in `folder`, which holds this spare or a copy of it. Returns its position.
    pub(super) fn verify(&self, folder: &Path, reader: &RowReader) -> io::Result<SnapshotMeta> {
        self.check_end(reader.verify(folder)?)
    }

    fn check_end(&self, meta: SnapshotMeta) -> io::Result<SnapshotMeta> {
        if meta.last_log_id.map(LogPosition::from) != Some(self.last) {
            return Err(io::Error::other("the copy ends at another entry than its name says"));
        }
        Ok(meta)
    }
}

/// Keeps a spare out of the free space that the log and compactions need.
pub(super) fn check_room(device: &Path, bytes: u64) -> io::Result<()> {
    let space = rustix::fs::statvfs(device)?;
    let total = space.f_blocks.saturating_mul(space.f_frsize);
    let floor = (total / 100 * FREE_SPACE_FLOOR_PERCENT).min(FREE_SPACE_FLOOR_BYTES_MAX);
    if space.f_bavail.saturating_mul(space.f_frsize) < floor + bytes {
        let problem = format!("there is no room for {bytes} bytes");
        return Err(io::Error::new(io::ErrorKind::StorageFull, problem));
    }
    Ok(())
}

#[cfg(test)]
#[cfg(feature = "rocksdb")]
mod tests;
