//! The segment log: one write-ahead log shared by all Raft groups of a node. Applied state is kept
//! in the store, not here.
//!
//! The log guarantees that:
//!
//! - Every acknowledged write survives a crash or power cut.
//! - Corruption is reported as an error and never skipped. A bad or missing batch counts as a torn
//!   tail only if no later batch and no [`end_mark`] proves that it was durable. Batches that
//!   contain a vote are written twice.
//!
//! The [`writer`] makes one batch durable at a time, and [`recovery`] decides which batches are
//! valid. Every startup creates a new [`segment`] that repeats the last valid batch. These rules
//! are model-checked in `chaos-tests/models/src/segment_log.rs`, as the rule set "repaired".

mod batch;
mod cipher;
mod disk;
mod durable;
mod end_mark;
mod error;
mod files;
mod group;
mod header;
pub mod limits;
mod memory;
pub mod metrics;
mod presence;
mod record;
mod recovery;
pub(crate) mod salvage;
mod scrub;
mod segment;
mod set_aside;
mod shared;
mod slot;
mod storage;
mod sync_times;
mod synced_vote;
pub mod testing;
mod writer;

use std::any::Any;
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};
use std::thread::JoinHandle;
use std::time::Duration;

use skep_placement::ids::{ClusterId, GroupId, NodeId, RaftId};
use tokio::sync::watch;

pub use disk::DiskFiles;
pub(crate) use end_mark::open_mark;
pub use end_mark::{END_MARK_FILE, LogEnd};
pub use error::LogError;
pub use files::{LogFile, LogFiles};
pub use group::GroupLog;
use header::LogSegmentHeader;
pub use memory::OnDurable;
use memory::{GroupMemory, LogMemory};
pub use presence::LogPresence;
use record::Record;
pub use record::{GroupKey, LogEntry, LogPosition, StoredVote};
use recovery::LogOwner;
pub use set_aside::make_room;
use shared::LogShared;
pub use shared::{OnLogFailure, Pressure};
pub(crate) use storage::decode;
use sync_times::SyncTimes;
use writer::LogWriter;

/// The log's crash failpoints. A crash at any of them loses no acknowledged write.
pub const FAILPOINTS: &[&str] = &[
    "log-before-write",
    "log-before-sync",
    "log-after-sync",
    "log-segment-written",
    "log-segment-synced",
    "log-segment-renamed",
    "log-before-unlink",
];

/// The failpoint that skips the sync but reports success, to check that tests detect data loss.
pub const SKIP_SYNC: &str = "log-skip-sync";

/// The failpoint that fails the sync, like a dying device.
pub const FAIL_SYNC: &str = "log-fail-sync";

/// Generates the salt of each new segment. The sequence must differ between restarts.
pub type Salt = Box<dyn FnMut() -> u32 + Send>;

/// The options for [`Log::open`].
pub struct LogOptions {
    /// The cluster that the log must belong to.
    pub cluster: ClusterId,
    /// The node that the log must belong to.
    pub node: NodeId,
    /// Allows an empty folder. Set this only on a node's first start.
    pub allow_empty: bool,
    /// Generates the salt of each new segment.
    pub salt: Salt,
    /// Runs when a write or sync has failed. In production it terminates the process.
    pub on_fatal: OnLogFailure,
    /// See [`limits::SEGMENT_BYTES_MAX`].
    pub segment_bytes_max: u64,
    /// See [`limits::CACHE_BYTES_MAX`].
    pub cache_bytes_max: usize,
    /// See [`limits::KEPT_BYTES_MAX`].
    pub kept_bytes_max: u64,
    /// See [`limits::IDLE_DELAY`].
    pub idle_delay: Duration,
}

impl LogOptions {
    /// Creates options with the default [`limits`], for a folder that must already contain a log.
    #[must_use]
    pub fn new(cluster: ClusterId, node: NodeId, salt: Salt, on_fatal: OnLogFailure) -> Self {
        Self {
            cluster,
            node,
            allow_empty: false,
            salt,
            on_fatal,
            segment_bytes_max: limits::SEGMENT_BYTES_MAX,
            cache_bytes_max: limits::CACHE_BYTES_MAX,
            kept_bytes_max: limits::KEPT_BYTES_MAX,
            idle_delay: limits::IDLE_DELAY,
        }
    }
}

impl fmt::Debug for LogOptions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogOptions")
            .field("cluster", &self.cluster)
            .field("node", &self.node)
            .finish_non_exhaustive()
    }
}

/// The log of a node.
pub struct Log {
    shared: Arc<LogShared>,
    /// The writer thread, or `None` once the log is closed.
    thread: Mutex<Option<JoinHandle<()>>>,
    /// The folder's exclusive lock, held until the log is closed.
    lock: Mutex<Option<Box<dyn Any + Send + Sync>>>,
    files: Arc<dyn LogFiles>,
    owner: LogOwner,
}

impl fmt::Debug for Log {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Log").field("shared", &self.shared).finish_non_exhaustive()
    }
}

impl Log {
    /// Opens the log in a folder and starts its writer. Blocks while it reads all segments.
    ///
    /// # Errors
    /// The folder is in use, corrupt, unexpectedly empty or inaccessible, or belongs to another
    /// node. The message is meant for the operator, and the node must not start.
    pub fn open(options: LogOptions, files: Arc<dyn LogFiles>) -> Result<Self, LogError> {
        let (log, writer) = Self::prepare(options, files)?;
        let spawned =
            std::thread::Builder::new().name("raft-log".to_owned()).spawn(move || writer.run());
        let thread =
            spawned.map_err(|error| LogError::io("start the thread for", "raft-log", error))?;
        *log.thread.lock().unwrap_or_else(PoisonError::into_inner) = Some(thread);
        Ok(log)
    }

    /// Recovers the log and creates a new segment. Returns the writer without starting it.
    fn prepare(
        mut options: LogOptions,
        files: Arc<dyn LogFiles>,
    ) -> Result<(Self, LogWriter), LogError> {
        let lock = files.lock().map_err(|error| match error.kind() {
            std::io::ErrorKind::WouldBlock => LogError::Locked { folder: files.folder() },
            _ => LogError::io("lock", files.folder(), error),
        })?;
        let identity = LogOwner { cluster: options.cluster, node: options.node };
        let mut recovery = recovery::recover(files.as_ref(), identity)?;
        recovery::check_present(files.as_ref(), &recovery, options.allow_empty)?;
        let header = LogSegmentHeader {
            cluster: options.cluster,
            node: options.node,
            segment: recovery.next_segment,
            first: recovery.last.as_ref().map_or(recovery.next_number, |last| last.number),
            salt: (options.salt)(),
            key_prefix: cipher::new_prefix(files.as_ref())?,
            sector: files.sector_bytes(),
            hard_state: recovery.durable.hard_state.clone(),
        };
        let last = recovery.finish(header.segment, header.stored_bytes())?;
        assert_eq!(
            header.first + u64::from(last.is_some()),
            recovery.next_number,
            "a new segment must repeat every batch that it supersedes"
        );
        recovery::check_end(files.as_ref(), &recovery)?;
        remove_unfinished(files.as_ref())?;
        let segment =
            segment::create(files.as_ref(), &header, last.as_ref().map(|last| &last.body))?;
        recovery.files.insert(segment.number, segment.reader());
        if let Some(segment_use) = recovery.durable.segments.get_mut(&segment.number) {
            segment_use.bytes = segment.end;
        }
        let memory = LogMemory::new(recovery.groups, recovery.files, options.cache_bytes_max);
        let shared = Arc::new(LogShared::new(
            memory,
            options.idle_delay,
            options.kept_bytes_max,
            options.on_fatal,
        ));
        let mut writer = LogWriter {
            shared: Arc::clone(&shared),
            files: Arc::clone(&files),
            identity,
            salt: options.salt,
            segment_bytes_max: options.segment_bytes_max,
            durable: recovery.durable,
            segment,
            next_number: recovery.next_number,
            // The last recovered batch was just written again. No batch follows it yet, so a later
            // recovery would have no proof that it was durable.
            unproven: last.is_some(),
        };
        writer.remove_oldest()?;
        let (thread, lock) = (Mutex::new(None), Mutex::new(Some(lock)));
        Ok((Self { shared, thread, lock, files, owner: identity }, writer))
    }

    /// Runs the checks of [`Self::open`] on a closed log, and changes nothing. Blocks.
    pub(crate) fn verify(
        files: &dyn LogFiles,
        cluster: ClusterId,
        node: NodeId,
    ) -> Result<(), LogError> {
        let mut recovery = recovery::recover(files, LogOwner { cluster, node })?;
        recovery::check_present(files, &recovery, false)?;
        recovery.finish(recovery.next_segment, 0)?;
        recovery::check_end(files, &recovery)
    }

    /// Returns the end of what the log has acknowledged since it was opened.
    #[must_use]
    pub fn end(&self) -> LogEnd {
        *self.shared.end.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a group's log, creating an empty one if necessary.
    ///
    /// # Errors
    /// The log already holds the maximum number of groups.
    pub fn group(&self, group: GroupId, raft: RaftId) -> Result<GroupLog, LogError> {
        let key = GroupKey { group, raft };
        let mut memory = self.shared.memory();
        if !memory.groups.contains_key(&key) {
            recovery::check_group_count(memory.groups.len())?;
            memory.groups.insert(key, GroupMemory::default());
        }
        drop(memory);
        Ok(GroupLog::new(&self.shared, key))
    }

    /// Returns the bytes that a replica's entries take on disk, or 0 if it has no log.
    #[must_use]
    pub fn stored_bytes(&self, key: GroupKey) -> u64 {
        self.shared.memory().groups.get(&key).map_or(0, |group| group.stored_bytes)
    }

    /// Returns a group's log on this node, if it has one.
    #[must_use]
    pub fn existing(&self, group: GroupId, raft: RaftId) -> Option<GroupLog> {
        let key = GroupKey { group, raft };
        self.shared.memory().groups.contains_key(&key).then(|| GroupLog::new(&self.shared, key))
    }

    /// Lists all groups in ascending order.
    #[must_use]
    pub fn groups(&self) -> Vec<GroupKey> {
        self.shared.memory().groups.keys().copied().collect()
    }

    /// Removes a group's log permanently and calls `done` once that is durable. Existing handles
    /// return [`LogError::Removed`] from now on.
    ///
    /// # Errors
    /// There is no such group or the log has stopped; `done` is not called.
    pub fn remove(&self, group: GroupId, raft: RaftId, done: OnDurable) -> Result<(), LogError> {
        let key = GroupKey { group, raft };
        let mut memory = self.shared.memory();
        memory.check_running()?;
        memory.remove(key)?;
        memory.enqueue(key, Some(Record::Removed), Some(done));
        drop(memory);
        self.shared.work.notify_one();
        Ok(())
    }

    /// Reserves space while the disk has plenty, and releases some when it is nearly full. Blocks
    /// for a few system calls.
    ///
    /// # Errors
    /// A system call failed. The log remains usable.
    pub fn adjust_space(&self) -> std::io::Result<()> {
        self.files.adjust_space()
    }

    /// Returns the index up to which a group must purge to give the log its room back, or 0.
    pub(crate) fn excess_index(&self, key: GroupKey) -> u64 {
        let excess = self.shared.excess.lock().unwrap_or_else(PoisonError::into_inner);
        excess.get(&key).copied().unwrap_or(0)
    }

    pub(crate) fn sync_times(&self) -> &Arc<SyncTimes> {
        &self.shared.sync_times
    }

    /// Watches the log's disk usage and the groups that must take a snapshot.
    #[must_use]
    pub fn pressure(&self) -> watch::Receiver<Pressure> {
        self.shared.pressure()
    }

    /// Returns the current [`Pressure::pinning`] groups.
    #[must_use]
    pub fn pinning_groups(&self) -> Vec<GroupKey> {
        self.shared.pressure().borrow().pinning.clone()
    }

    /// Flushes queued requests, stops the writer and unlocks the folder. Blocks until finished.
    /// Later requests fail.
    pub fn close(&self) {
        {
            let mut memory = self.shared.memory();
            memory.closing = true;
        }
        self.shared.work.notify_one();
        let thread = self.thread.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(thread) = thread {
            // The writer catches its own panics.
            let _ended = thread.join();
        }
        self.lock.lock().unwrap_or_else(PoisonError::into_inner).take();
    }
}

impl Drop for Log {
    fn drop(&mut self) {
        self.close();
    }
}

/// Removes the unfinished segments that a crash left behind.
fn remove_unfinished(files: &dyn LogFiles) -> Result<(), LogError> {
    let names =
        files.list().map_err(|error| LogError::io("list the folder of", files.folder(), error))?;
    for name in names.iter().filter(|name| segment::is_temporary(name)) {
        files.unlink(name).map_err(|error| LogError::io("unlink", name, error))?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_failpoint_is_listed_once() {
        let sources = [include_str!("log/writer.rs"), include_str!("log/segment.rs")].concat();
        let sources = [SKIP_SYNC, FAIL_SYNC]
            .iter()
            .fold(sources, |text, name| text.replace(&format!("fail_point!(\"{name}\""), ""));
        assert_eq!(sources.matches("fail_point!(").count(), FAILPOINTS.len(), "none is missing");
        for name in FAILPOINTS {
            assert_eq!(sources.matches(&format!("fail_point!(\"{name}\")")).count(), 1, "{name}");
        }
    }
}
