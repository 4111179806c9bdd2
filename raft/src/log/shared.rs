//! The state shared by the writer and the groups: the locked in-memory log, the condition variable
//! that wakes the writer, and failure handling.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::atomic::AtomicU64;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use tokio::sync::{Semaphore, watch};

use super::end_mark::LogEnd;
use super::error::LogError;
use super::limits;
use super::memory::{LogMemory, OnDurable};
use super::record::GroupKey;
use super::sync_times::SyncTimes;

/// A hook that runs once when the log fails permanently, before any pending request is notified.
pub type OnLogFailure = Box<dyn Fn(&LogError) + Send + Sync>;

/// The log's disk usage and the resulting backpressure.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Pressure {
    /// The total size of all segments.
    pub kept_bytes: u64,
    /// True if proposals must be rejected until segments have been deleted.
    pub full: bool,
    /// The groups that must snapshot and purge before the oldest segment can be deleted. Empty
    /// while there is enough room.
    pub pinning: Vec<GroupKey>,
}

/// The state shared by the writer and all groups.
pub(crate) struct LogShared {
    memory: Mutex<LogMemory>,
    folder: Mutex<()>,
    /// Notified when a request is queued or the log closes.
    pub(crate) work: Condvar,
    /// Bounds the writer's queue, with one permit per byte.
    pub(crate) room: Arc<Semaphore>,
    pub(crate) idle_delay: Duration,
    pub(crate) kept_bytes_max: u64,
    /// The last durable batch that held requests.
    pub(crate) end: Mutex<LogEnd>,
    /// The newest segment that must be replaced because the log is damaged, or 0.
    pub(crate) retired_up_to: AtomicU64,
    pub(crate) sync_times: Arc<SyncTimes>,
    /// The index up to which each group must purge to end the pressure.
    pub(crate) excess: Mutex<BTreeMap<GroupKey, u64>>,
    pressure: watch::Sender<Pressure>,
    on_fatal: OnLogFailure,
}

impl fmt::Debug for LogShared {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("LogShared").field("memory", &self.memory).finish_non_exhaustive()
    }
}

impl LogShared {
    pub(crate) fn new(
        memory: LogMemory,
        idle_delay: Duration,
        kept_bytes_max: u64,
        on_fatal: OnLogFailure,
    ) -> Self {
        Self {
            memory: Mutex::new(memory),
            folder: Mutex::default(),
            work: Condvar::new(),
            room: Arc::new(Semaphore::new(limits::WAITING_BYTES_MAX)),
            idle_delay,
            kept_bytes_max,
            end: Mutex::default(),
            retired_up_to: AtomicU64::new(0),
            sync_times: Arc::default(),
            excess: Mutex::default(),
            pressure: watch::Sender::new(Pressure::default()),
            on_fatal,
        }
    }

    /// Locks the in-memory state.
    ///
    /// # Panics
    /// Another thread panicked while holding the lock, so the state may be inconsistent.
    pub(crate) fn memory(&self) -> MutexGuard<'_, LogMemory> {
        self.memory.lock().expect("no thread panics while it holds the log's memory")
    }

    /// Locks the set of segments. The writer holds this lock from the moment at which it adds or
    /// unlinks a file until the memory knows of that. Take it before [`Self::memory`].
    pub(crate) fn folder(&self) -> MutexGuard<'_, ()> {
        self.folder.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs the callbacks of a durable batch, in order.
    pub(crate) fn acknowledge(&self, done: Vec<OnDurable>) {
        done.into_iter().for_each(|done| done(Ok(())));
    }

    /// Stops the log permanently and fails all pending requests. The fatal hook runs first, so that
    /// no request is answered if it terminates the process.
    pub(crate) fn fail(&self, error: &LogError, taken: Vec<OnDurable>) {
        let reason: Arc<str> = error.to_string().into();
        let waiting = {
            let mut memory = self.memory.lock().unwrap_or_else(PoisonError::into_inner);
            if memory.stopped.is_none() {
                memory.stopped = Some(Arc::clone(&reason));
            }
            std::mem::take(&mut memory.waiting)
        };
        (self.on_fatal)(error);
        for done in taken.into_iter().chain(waiting.into_iter().filter_map(|waiting| waiting.done))
        {
            done(Err(LogError::Stopped { reason: Arc::clone(&reason) }));
        }
    }

    /// Publishes the pressure. Wakes watchers only if `full` or `pinning` has changed.
    pub(crate) fn publish(&self, pressure: Pressure) {
        self.pressure.send_if_modified(|current| {
            let changed = current.full != pressure.full || current.pinning != pressure.pinning;
            *current = pressure;
            changed
        });
    }

    pub(crate) fn pressure(&self) -> watch::Receiver<Pressure> {
        self.pressure.subscribe()
    }
}
