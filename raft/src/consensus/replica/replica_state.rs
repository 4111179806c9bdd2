//! A replica's state on disk: its folder, its open store and its applied position.
//!
//! The file `CURRENT` names the subfolder of the current state. It is replaced by write, sync and
//! rename, so a crash leaves either the old state or the new one. Everything else in the folder is
//! removed at the next start. `CURRENT` is durable before the state that it names is used.

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, RwLock, Weak};

use bytes::Bytes;
use prost::Message;
use skep_metadata::keys::{ChecksumKey, StampKey, StateKey};
use skep_metadata::state::read;
use skep_metadata::store::cached::CachedState;
use skep_metadata::store::{Changes, Family, ReadState, StateError};
use tokio::sync::watch;
use tokio::time::Instant;

use super::checkpoint_slot::CheckpointSlot;
use super::row_cache::RowCache;
use super::snapshot::{BuiltSnapshot, SnapshotFolder, build, read_applied, sync_parent};
use super::state_checksum::StateChecksum;
use crate::format::raft_types::encode_snapshot_meta;
use crate::store::{ReplicaStore, StoreFactory};
use crate::types::{LogId, SnapshotMeta};
use crate::wire::raft::v1::StateMark;

const POINTER: &str = "CURRENT";
const POINTER_UNFINISHED: &str = "CURRENT.new";
const STATE_PREFIX: &str = "state-";
/// The file that marks a state as different from the majority's. Such a state is never opened.
const DIVERGED: &str = "DIVERGED";

/// A counter that makes temporary folder names unique within this process.
static NAMES: AtomicU64 = AtomicU64::new(0);

/// The state of one replica.
pub(crate) struct ReplicaState {
    folder: PathBuf,
    stores: Arc<dyn StoreFactory>,
    open: RwLock<CurrentStore>,
    /// The last applied log id and membership. Only the state machine's worker changes them.
    position: Mutex<SnapshotMeta>,
    /// The index of the last applied entry, or 0 if there is none.
    applied: watch::Sender<u64>,
    /// The snapshot that readers share, with the applied index read just before it was taken. The
    /// next change drops it, so that it does not pin old data.
    shared: Mutex<Option<(u64, Arc<CachedState>)>>,
    /// The latest known stamp, and when it was applied or loaded.
    last_stamp: Mutex<(u64, Instant)>,
    checksum: Mutex<StateChecksum>,
    pub(super) recent_rows: RowCache,
    /// The checkpoint that waits to be hashed and compared.
    pub(crate) unchecked: CheckpointSlot,
    /// The folders of replaced states, each with a handle that shows whether it is still in use.
    replaced: Mutex<Vec<(PathBuf, Weak<dyn ReplicaStore>)>>,
    /// The number of commands applied since the last snapshot. `bytes` is their total size.
    pub(crate) commands: AtomicU64,
    pub(crate) bytes: AtomicU64,
}

struct CurrentStore {
    number: u64,
    store: Arc<dyn ReplicaStore>,
}

impl std::fmt::Debug for ReplicaState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ReplicaState").field("folder", &self.folder).finish_non_exhaustive()
    }
}

impl ReplicaState {
    /// Opens the state in a folder, creating an empty one if there is none. Blocks.
    pub(crate) fn open(folder: PathBuf, stores: Arc<dyn StoreFactory>) -> io::Result<Self> {
        fs::create_dir_all(&folder)?;
        sync_parent(&folder)?;
        if is_diverged(&folder)? {
            return Err(io::Error::other("its rows differ from those of the majority"));
        }
        let number = match read_pointer(&folder)? {
            // Opening a state deletes all other state folders, so following a damaged pointer file
            // would delete the real state.
            Some(number)
                if !fs::exists(folder.join(state_name(number)))? && has_state(&folder)? =>
            {
                return Err(io::Error::other(format!("{POINTER} names a state that is missing")));
            }
            Some(number) => number,
            None if has_state(&folder)? => {
                return Err(io::Error::new(
                    io::ErrorKind::InvalidData,
                    format!("{} holds a state but no file {POINTER}", folder.display()),
                ));
            }
            None => {
                write_pointer(&folder, 1)?;
                1
            }
        };
        remove_leftovers(&folder, number)?;
        let store = stores.open(&folder.join(state_name(number))).map_err(io::Error::other)?;
        let position = read_applied(store.snapshot().as_ref())?;
        let index = position.last_log_id.map_or(0, |last| last.index);
        let stamp = read_stamp(store.snapshot().as_ref())?;
        let checksum =
            StateChecksum::read(store.snapshot().as_ref(), index).map_err(io::Error::other)?;
        Ok(Self {
            folder,
            stores,
            open: RwLock::new(CurrentStore { number, store }),
            position: Mutex::new(position),
            applied: watch::Sender::new(index),
            shared: Mutex::new(None),
            last_stamp: Mutex::new((stamp, Instant::now())),
            checksum: Mutex::new(checksum),
            recent_rows: RowCache::default(),
            unchecked: CheckpointSlot::default(),
            replaced: Mutex::new(Vec::new()),
            commands: AtomicU64::new(0),
            bytes: AtomicU64::new(0),
        })
    }

    /// Returns the current store.
    pub(crate) fn store(&self) -> Arc<dyn ReplicaStore> {
        Arc::clone(&self.open.read().unwrap_or_else(PoisonError::into_inner).store)
    }

    /// Returns a snapshot of the current state.
    pub(crate) fn snapshot(&self) -> Box<dyn ReadState> {
        self.store().snapshot()
    }

    /// Returns a snapshot that includes every entry applied before this call. Readers share one
    /// snapshot and its row cache until the next change.
    pub(crate) fn shared(&self) -> Arc<CachedState> {
        let mut shared = self.shared.lock().unwrap_or_else(PoisonError::into_inner);
        // Read the index before the state, so that the snapshot is never older than the index it is
        // cached under. If it is newer, it is merely replaced sooner than necessary.
        let applied = *self.applied.borrow();
        match &*shared {
            Some((of, state)) if *of == applied => Arc::clone(state),
            _ => {
                let state = Arc::new(CachedState::for_readers(self.snapshot()));
                *shared = Some((applied, Arc::clone(&state)));
                state
            }
        }
    }

    /// Returns the last applied log id and membership.
    pub(crate) fn applied_position(&self) -> SnapshotMeta {
        self.position.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Returns the last applied log id.
    pub(crate) fn last_applied(&self) -> Option<LogId> {
        self.position.lock().unwrap_or_else(PoisonError::into_inner).last_log_id
    }

    /// Returns the log index of the last applied membership.
    pub(crate) fn membership_index(&self) -> u64 {
        let position = self.position.lock().unwrap_or_else(PoisonError::into_inner);
        position.last_membership.log_id().map_or(0, |written| written.index)
    }

    /// Returns true if the entry at `index` has been applied.
    pub(crate) fn has_applied(&self, index: u64) -> bool {
        *self.applied.borrow() >= index
    }

    /// Subscribes to the index of the last applied entry.
    pub(crate) fn applied(&self) -> watch::Receiver<u64> {
        self.applied.subscribe()
    }

    /// Returns the latest stamp, and when this replica learned of it.
    pub(crate) fn last_stamp(&self) -> (u64, Instant) {
        *self.last_stamp.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records a stamp, if it is the latest so far.
    pub(crate) fn record_stamp(&self, stamp: u64) {
        let mut last = self.last_stamp.lock().unwrap_or_else(PoisonError::into_inner);
        if stamp > last.0 {
            *last = (stamp, Instant::now());
        }
    }

    /// Returns the state's checksums at the last entry and at some earlier ones.
    pub(crate) fn marks(&self) -> Vec<StateMark> {
        self.checksum().marks()
    }

    fn checksum(&self) -> MutexGuard<'_, StateChecksum> {
        self.checksum.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Atomically commits an entry's changes and the new applied position. Blocks.
    pub(crate) fn commit(&self, changes: Changes, position: SnapshotMeta) -> io::Result<()> {
        self.commit_by(changes, position, |store, changes| store.commit(changes))
            .map_err(io::Error::other)
    }

    /// Like [`Self::commit`], but lets `write` pass the changes to the store.
    pub(super) fn commit_by(
        &self,
        mut changes: Changes,
        position: SnapshotMeta,
        write: impl FnOnce(&dyn ReplicaStore, Changes) -> Result<(), StateError>,
    ) -> Result<(), StateError> {
        let index = |position: &SnapshotMeta| position.last_log_id.map(|last| last.index);
        let previous = index(&self.position.lock().unwrap_or_else(PoisonError::into_inner));
        let next = index(&position);
        assert!(next > previous, "the applied index must increase: {previous:?} -> {next:?}");
        let checksum = self.checksum().after(&changes);
        changes.put(
            Family::Meta,
            ChecksumKey {}.to_bytes(),
            Bytes::from(u64::from(checksum).encode_to_vec()),
        );
        changes.put(Family::Meta, skep_metadata::keys::applied(), encode_snapshot_meta(&position));
        fail::fail_point!("apply-before-commit");
        self.recent_rows.update(&changes);
        write(self.store().as_ref(), changes).inspect_err(|_| self.recent_rows.clear())?;
        fail::fail_point!("apply-after-commit");
        self.checksum().set(position.last_log_id.map_or(0, |last| last.index), checksum);
        self.set_applied_position(position);
        Ok(())
    }

    /// Builds a snapshot. Blocks.
    pub(crate) fn build_snapshot(&self) -> io::Result<BuiltSnapshot> {
        build(self.store().as_ref(), self.stores.as_ref(), self.new_folder("snapshot"))
    }

    /// Takes a checkpoint, to be hashed and compared in the background. Blocks.
    pub(crate) fn begin_check(&self) -> io::Result<()> {
        self.build_snapshot().map(|checkpoint| self.unchecked.put(checkpoint))
    }

    /// Durably marks this state as wrong, and the log before an index too. Blocks.
    pub(crate) fn mark_diverged(&self, contradicted_before: u64) -> io::Result<()> {
        let mut mark =
            File::options().create(true).append(true).open(self.folder.join(DIVERGED))?;
        mark.write_all(format!("{contradicted_before}\n").as_bytes())?;
        mark.sync_all()?;
        File::open(&self.folder)?.sync_all()
    }

    /// Copies this state into the folder of a new replica and opens the copy. The folder must not
    /// exist yet. Blocks.
    pub(crate) fn copy_to(&self, folder: PathBuf) -> io::Result<Self> {
        Self::copy_of(self.store().as_ref(), folder, Arc::clone(&self.stores))
    }

    /// Creates a state in `folder` from a checkpoint of `store`. Blocks.
    pub(crate) fn copy_of(
        store: &dyn ReplicaStore,
        folder: PathBuf,
        stores: Arc<dyn StoreFactory>,
    ) -> io::Result<Self> {
        fs::create_dir_all(&folder)?;
        store.checkpoint(&folder.join(state_name(1))).map_err(io::Error::other)?;
        write_pointer(&folder, 1)?;
        Self::open(folder, stores)
    }

    /// Reads the applied position in a folder without opening the state for writing. The position
    /// is empty if there is no state yet. Blocks.
    pub(crate) fn peek(folder: &Path, stores: &dyn StoreFactory) -> io::Result<SnapshotMeta> {
        let Some(number) = read_pointer(folder)? else { return Ok(SnapshotMeta::default()) };
        let state = stores.peek(&folder.join(state_name(number))).map_err(io::Error::other)?;
        read_applied(state.as_ref())
    }

    /// Returns a folder for receiving a snapshot.
    pub(crate) fn new_incoming(&self) -> SnapshotFolder {
        SnapshotFolder::new(self.new_folder("incoming"))
    }

    fn new_folder(&self, kind: &str) -> PathBuf {
        self.folder.join(format!("{kind}-{}", NAMES.fetch_add(1, Ordering::Relaxed)))
    }

    /// Replaces the state with a received snapshot, whose files must be durable and verified.
    /// Blocks.
    pub(crate) fn install(&self, meta: &SnapshotMeta, snapshot: &SnapshotFolder) -> io::Result<()> {
        let number = self.open.read().unwrap_or_else(PoisonError::into_inner).number + 1;
        let target = self.folder.join(state_name(number));
        fail::fail_point!("install-received");
        snapshot.move_to(&target)?;
        fail::fail_point!("install-before-pointer");
        let store = self.stores.open(&target).map_err(io::Error::other)?;
        let position = read_applied(store.snapshot().as_ref())?;
        if position != *meta {
            let problem = format!(
                "the snapshot ends at {:?}, but its sender announced {:?}",
                position.last_log_id, meta.last_log_id
            );
            return Err(io::Error::new(io::ErrorKind::InvalidData, problem));
        }
        let stamp = read_stamp(store.snapshot().as_ref())?;
        let checksum = StateChecksum::read(
            store.snapshot().as_ref(),
            position.last_log_id.map_or(0, |last| last.index),
        );
        let checksum = checksum.map_err(io::Error::other)?;
        write_pointer(&self.folder, number)?;
        fail::fail_point!("install-after-pointer");
        let old = {
            let mut open = self.open.write().unwrap_or_else(PoisonError::into_inner);
            std::mem::replace(&mut *open, CurrentStore { number, store })
        };
        let old_folder = self.folder.join(state_name(old.number));
        self.replaced
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .push((old_folder, Arc::downgrade(&old.store)));
        drop(old);
        self.recent_rows.clear();
        self.record_stamp(stamp);
        *self.checksum() = checksum;
        self.set_applied_position(position);
        Ok(())
    }

    /// Removes replaced states that are no longer in use. Blocks.
    pub(crate) fn remove_replaced(&self) {
        let unread = {
            let mut replaced = self.replaced.lock().unwrap_or_else(PoisonError::into_inner);
            let (read, unread): (Vec<_>, Vec<_>) = std::mem::take(&mut *replaced)
                .into_iter()
                .partition(|(_, store)| store.strong_count() > 0);
            *replaced = read;
            unread
        };
        let current = state_name(self.open.read().unwrap_or_else(PoisonError::into_inner).number);
        for (folder, _) in unread {
            assert!(!folder.ends_with(&current), "the current state must never be removed");
            if let Err(error) = fs::remove_dir_all(&folder) {
                tracing::warn!(
                    folder = %folder.display(), %error,
                    "cannot remove a replaced state"
                );
            }
        }
    }

    fn set_applied_position(&self, position: SnapshotMeta) {
        let index = position.last_log_id.map_or(0, |last| last.index);
        *self.position.lock().unwrap_or_else(PoisonError::into_inner) = position;
        self.applied.send_replace(index);
        let past = self.shared.lock().unwrap_or_else(PoisonError::into_inner).take();
        drop(past);
    }
}

/// Returns true if the state in a folder was marked as wrong. Blocks.
pub(crate) fn is_diverged(folder: &Path) -> io::Result<bool> {
    fs::exists(folder.join(DIVERGED))
}

/// Returns the index before which the log of a diverged replica must not be replayed. Blocks.
pub(crate) fn contradicted_before(folder: &Path) -> u64 {
    let mark = fs::read_to_string(folder.join(DIVERGED)).unwrap_or_default();
    mark.lines().find_map(|line| line.parse().ok()).unwrap_or(0)
}

/// Returns the subfolder with a replica's current store. Blocks.
pub(crate) fn current_folder(folder: &Path) -> io::Result<PathBuf> {
    let number = read_pointer(folder)?.ok_or_else(|| io::Error::other("it holds no state"))?;
    Ok(folder.join(state_name(number)))
}

/// Atomically replaces a stopped replica's state with a durable copy. `number` must be an unused
/// state number. Blocks.
pub(crate) fn replace(folder: &Path, number: u64, copy: &SnapshotFolder) -> io::Result<()> {
    fs::create_dir_all(folder)?;
    sync_parent(folder)?;
    copy.move_to(&folder.join(state_name(number)))?;
    write_pointer(folder, number)
}

fn read_stamp(state: &dyn ReadState) -> io::Result<u64> {
    Ok(read::get(state, &StampKey {}).map_err(io::Error::other)?.unwrap_or(0))
}

fn state_name(number: u64) -> String {
    format!("{STATE_PREFIX}{number}")
}

fn read_pointer(folder: &Path) -> io::Result<Option<u64>> {
    let text = match fs::read_to_string(folder.join(POINTER)) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(error),
    };
    let number = text.trim().strip_prefix(STATE_PREFIX).and_then(|number| number.parse().ok());
    let wrong = || {
        io::Error::new(
            io::ErrorKind::InvalidData,
            format!("{} does not name a state", folder.join(POINTER).display()),
        )
    };
    number.map(Some).ok_or_else(wrong)
}

fn write_pointer(folder: &Path, number: u64) -> io::Result<()> {
    let unfinished = folder.join(POINTER_UNFINISHED);
    let mut file = File::create(&unfinished)?;
    writeln!(file, "{}", state_name(number))?;
    file.sync_all()?;
    fs::rename(&unfinished, folder.join(POINTER))?;
    File::open(folder)?.sync_all()
}

fn has_state(folder: &Path) -> io::Result<bool> {
    for entry in fs::read_dir(folder)? {
        if entry?.file_name().to_string_lossy().starts_with(STATE_PREFIX) {
            return Ok(true);
        }
    }
    Ok(false)
}

fn remove_leftovers(folder: &Path, number: u64) -> io::Result<()> {
    let current = state_name(number);
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name();
        if name == POINTER || name == current.as_str() {
            continue;
        }
        if entry.file_type()?.is_dir() {
            fs::remove_dir_all(entry.path())?;
        } else {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests;
