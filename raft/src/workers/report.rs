//! A snapshot of one worker on one node.

use std::time::Duration;

use super::WorkerName;

/// The report of a worker. Counters start at zero with each process.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WorkerReport {
    /// The worker's name, which determines the unit of `done`, the rate and the limit.
    pub name: WorkerName,
    /// The current state.
    pub state: WorkerState,
    /// The number of items that the worker knows to be waiting for this node.
    pub queue: u64,
    /// The amount of finished work.
    pub done: u64,
    /// The average over the last few seconds.
    pub rate_per_second: u64,
    /// The limit in force, if there is one.
    pub limit_per_second: Option<u64>,
    /// The number of failures.
    pub errors: u64,
    /// The latest failure and its age.
    pub last_error: Option<(String, Duration)>,
    /// The version of the topology for which a whole pass has found no room for any queued item.
    pub stalled_at_topology: Option<u64>,
    /// The progress of the current or most recent work.
    pub progress: Progress,
}

/// The state of a worker.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WorkerState {
    /// It has nothing that it can do on this node.
    Idle,
    /// It is working, or waiting for its limit.
    Running,
    /// An operator has paused it.
    Paused,
}

impl WorkerState {
    /// Returns the name that the status shows.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Idle => "idle",
            Self::Running => "running",
            Self::Paused => "paused",
        }
    }
}

/// The progress of work whose size is known.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Progress {
    /// The finished part.
    pub done_bytes: u64,
    /// The finished and the remaining part together.
    pub total_bytes: u64,
}

impl Progress {
    /// Returns the part that is not finished.
    #[must_use]
    pub fn remaining_bytes(self) -> u64 {
        self.total_bytes.saturating_sub(self.done_bytes)
    }

    /// Estimates the time left at a rate. Returns `None` if the rate is zero.
    #[must_use]
    pub fn seconds_left(self, bytes_per_second: u64) -> Option<u64> {
        (bytes_per_second > 0).then(|| self.remaining_bytes().div_ceil(bytes_per_second))
    }
}
