//! The handle with which a worker asks for permission to work and reports what it has done.

use std::fmt::Display;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use skep_metadata::wire::meta::v1::WorkerSettings;
use tokio::sync::Notify;

use super::pace::{RateMeter, Throttle};
use super::transfers::{RecentTransfers, Transfers};
use super::{Progress, WorkerName, WorkerReport, WorkerState};

/// The length at which the text of an error is cut.
const ERROR_CHARACTERS_MAX: usize = 400;

/// A handle to one worker's entry in the registry. Clones share the entry.
#[derive(Clone, Debug)]
pub struct WorkerHandle(Arc<WorkerEntry>);

#[derive(Debug)]
struct WorkerEntry {
    name: WorkerName,
    facts: Mutex<WorkerFacts>,
    configured: Notify,
}

#[derive(Debug, Default)]
struct WorkerFacts {
    settings: WorkerSettings,
    throttle: Throttle,
    meter: RateMeter,
    busy: usize,
    queue: u64,
    queue_parts: usize,
    done: u64,
    progress: Progress,
    transfers: RecentTransfers,
    errors: u64,
    last_error: Option<(String, Instant)>,
    stalled_at_topology: Option<u64>,
}

/// A guard that shows a worker as running until it is dropped.
#[derive(Debug)]
#[must_use = "the worker is busy only while the guard lives"]
pub struct Busy(WorkerHandle);

impl Drop for Busy {
    fn drop(&mut self) {
        self.0.facts().busy -= 1;
    }
}

/// A guard that counts one item in a worker's queue until it is dropped.
#[derive(Debug)]
#[must_use = "the item is queued only while the guard lives"]
pub struct QueuePlace(WorkerHandle);

impl Drop for QueuePlace {
    fn drop(&mut self) {
        let mut facts = self.0.facts();
        facts.queue = facts.queue.saturating_sub(1);
    }
}

/// The items that one of a worker's tasks still has to process. They count as queued until this
/// guard is dropped.
#[derive(Debug)]
#[must_use = "the items are queued only while the part lives"]
pub struct QueuePart {
    worker: WorkerHandle,
    items: usize,
}

impl QueuePart {
    /// Replaces the number of items.
    pub fn set(&mut self, items: usize) {
        let mut facts = self.worker.facts();
        facts.queue_parts = facts.queue_parts - self.items + items;
        self.items = items;
    }
}

impl Drop for QueuePart {
    fn drop(&mut self) {
        self.set(0);
    }
}

impl WorkerHandle {
    /// Creates a handle with the default settings that belongs to no registry.
    #[must_use]
    pub fn unregistered(name: WorkerName) -> Self {
        Self(Arc::new(WorkerEntry { name, facts: Mutex::default(), configured: Notify::new() }))
    }

    /// Returns true if an operator has paused the worker.
    #[must_use]
    pub fn is_paused(&self) -> bool {
        self.facts().settings.paused
    }

    /// Waits until the worker is not paused and its limit allows this amount of work.
    ///
    /// # Cancel safety
    /// Cancel safe: the amount counts only when the call returns.
    pub async fn admit(&self, amount: u64) {
        loop {
            // Subscribe before checking, so that a change of the settings right after the check is
            // not missed.
            let configured = self.0.configured.notified();
            let Err(wait) = self.take(amount) else { return };
            let _busy = self.busy();
            let _changed_or_elapsed = tokio::time::timeout(wait, configured).await;
        }
    }

    /// Like [`Self::admit`], but returns false instead of waiting.
    #[must_use]
    pub fn try_admit(&self, amount: u64) -> bool {
        self.take(amount).is_ok()
    }

    /// Shows the worker as running while the guard lives.
    pub fn busy(&self) -> Busy {
        self.facts().busy += 1;
        Busy(self.clone())
    }

    /// Counts finished work, which also advances the progress.
    pub fn done(&self, amount: u64) {
        if amount > 0 {
            let mut facts = self.facts();
            facts.done = facts.done.saturating_add(amount);
            facts.meter.add(amount, Instant::now());
            facts.progress.done_bytes += amount.min(facts.progress.remaining_bytes());
        }
    }

    /// Reports the number of items that are waiting for this node.
    pub fn set_queue(&self, items: u64) {
        self.facts().queue = items;
    }

    /// Adds items to the queue of a worker that has several tasks, such as one for each device.
    pub fn queue_part(&self, items: usize) -> QueuePart {
        self.facts().queue_parts += items;
        QueuePart { worker: self.clone(), items }
    }

    /// Counts one more waiting item while the guard lives.
    pub fn enqueue(&self) -> QueuePlace {
        self.facts().queue += 1;
        QueuePlace(self.clone())
    }

    /// Reports the progress of a worker that keeps track of it by itself.
    pub fn set_progress(&self, progress: Progress) {
        self.facts().progress = progress;
    }

    /// Reports that shards are about to be rebuilt or moved.
    pub fn begin_transfers(&self, transfers: Transfers) {
        self.facts().transfers.add(transfers, Instant::now());
    }

    /// Returns the recent transfers. There are none once the queue is empty.
    #[must_use]
    pub fn transfers(&self) -> Transfers {
        let mut facts = self.facts();
        if facts.queue == 0 {
            facts.transfers = RecentTransfers::default();
        }
        facts.transfers.current(Instant::now())
    }

    /// Reports that a whole pass has found no room for any item under a topology, or ends that.
    pub fn set_stalled(&self, topology: Option<u64>) {
        self.facts().stalled_at_topology = topology;
    }

    /// Reports a failure. The caller still has to log it.
    pub fn failed(&self, error: impl Display) {
        let text = error.to_string().chars().take(ERROR_CHARACTERS_MAX).collect();
        let mut facts = self.facts();
        facts.errors += 1;
        facts.last_error = Some((text, Instant::now()));
    }

    /// Returns the worker's current report.
    #[must_use]
    pub fn report(&self) -> WorkerReport {
        let (facts, now) = (self.facts(), Instant::now());
        let state = if facts.settings.paused {
            WorkerState::Paused
        } else if facts.busy > 0 || facts.meter.is_active(now) {
            WorkerState::Running
        } else {
            WorkerState::Idle
        };
        let is_running = state == WorkerState::Running;
        WorkerReport {
            name: self.0.name,
            state,
            queue: facts.queue + facts.queue_parts as u64,
            done: facts.done,
            rate_per_second: if is_running { facts.meter.per_second(now) } else { 0 },
            limit_per_second: Some(self.limit(facts.settings)).filter(|limit| *limit > 0),
            errors: facts.errors,
            last_error: facts.last_error.clone().map(|(text, at)| (text, now - at)),
            stalled_at_topology: facts.stalled_at_topology,
            progress: facts.progress,
        }
    }

    pub(super) fn configure(&self, settings: WorkerSettings) {
        let mut facts = self.facts();
        if facts.settings != settings {
            // Reset the throttle, so that a delay computed under the old limit no longer applies.
            (facts.settings, facts.throttle) = (settings, Throttle::default());
            self.0.configured.notify_waiters();
        }
    }

    fn take(&self, amount: u64) -> Result<(), Duration> {
        let mut facts = self.facts();
        if facts.settings.paused {
            return Err(Duration::MAX);
        }
        let limit = self.limit(facts.settings);
        facts.throttle.take(amount, limit, Instant::now())
    }

    fn limit(&self, settings: WorkerSettings) -> u64 {
        settings.limit_per_second.unwrap_or_else(|| self.0.name.default_limit())
    }

    fn facts(&self) -> MutexGuard<'_, WorkerFacts> {
        self.0.facts.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
