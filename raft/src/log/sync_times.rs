//! Measures how long the log's disk takes to make a write durable.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// The number of syncs whose median counts, so that a single slow one means nothing.
const SAMPLES: usize = 5;
/// A sync that has been running for this long counts by itself.
const STALLED: Duration = Duration::from_secs(2);

/// The recent and the running syncs of one disk.
#[derive(Debug, Default)]
pub(crate) struct SyncTimes(Mutex<Syncs>);

#[derive(Debug, Default)]
struct Syncs {
    running_since: Vec<Instant>,
    recent: VecDeque<Duration>,
    last_ended: Option<Instant>,
}

impl SyncTimes {
    /// Runs a write with its sync, and records its time.
    pub(crate) fn measure<T>(&self, write: impl FnOnce() -> T) -> T {
        let began = Instant::now();
        self.lock().running_since.push(began);
        let written = write();
        self.lock().end(began, Instant::now());
        written
    }

    /// Returns the time that the next sync must be expected to take.
    pub(crate) fn expected(&self) -> Duration {
        self.lock().expected(Instant::now())
    }

    /// Returns true if nothing has been synced for that long.
    pub(crate) fn is_idle_for(&self, time: Duration) -> bool {
        let syncs = self.lock();
        syncs.running_since.is_empty() && syncs.last_ended.is_none_or(|at| at.elapsed() >= time)
    }

    fn lock(&self) -> MutexGuard<'_, Syncs> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl Syncs {
    fn end(&mut self, began: Instant, now: Instant) {
        if let Some(place) = self.running_since.iter().position(|since| *since == began) {
            self.running_since.remove(place);
        }
        self.recent.truncate(SAMPLES - 1);
        self.recent.push_front(now - began);
        self.last_ended = Some(now);
    }

    fn expected(&self, now: Instant) -> Duration {
        let mut sorted = Vec::from(self.recent.clone());
        sorted.sort_unstable();
        let median = sorted.into_iter().nth_back(SAMPLES / 2);
        let running = self.running_since.first().map(|since| now - *since);
        median.max(running.filter(|time| *time >= STALLED)).unwrap_or_default()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn a_few_slow_syncs_do_not_count_but_a_stalled_one_does() {
        let start = Instant::now();
        let mut syncs = Syncs::default();
        let expected = [9, 9, 1, 9, 0, 0, 0].map(|seconds| {
            syncs.end(start, start + SECOND * seconds);
            syncs.expected(start).as_secs()
        });
        assert_eq!(expected, [0, 0, 1, 9, 9, 1, 0]);
        syncs.running_since.push(start);
        assert_eq!(syncs.expected(start + SECOND), Duration::ZERO);
        assert_eq!(syncs.expected(start + STALLED), STALLED);
    }
}
