//! The reports about background work.

use serde::{Deserialize, Serialize};
use skep_raft::workers::{Progress, WorkerName, WorkerReport, WorkerState};
use utoipa::ToSchema;

/// The status of one background worker on one node. Counters start at zero with each process.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct WorkerStatus {
    /// The worker's name.
    pub name: String,
    /// The id of the node.
    pub node: u64,
    /// `idle`, `running`, `paused`, or `silent` if the node does not respond.
    pub state: String,
    /// The unit of `done`, the rate and the limit: `bytes` or `items`.
    pub unit: String,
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
    /// The latest failure.
    pub last_error: Option<String>,
    /// The age of the latest failure.
    pub last_error_seconds_ago: Option<u64>,
    /// The version of the topology for which a whole pass has found no room for any queued item.
    pub stalled_at_topology: Option<u64>,
    /// The progress of unfinished work whose size is known.
    pub progress: Option<ProgressStatus>,
}

impl WorkerStatus {
    /// Converts the report of a node's worker.
    #[must_use]
    pub fn of(node: u64, report: WorkerReport) -> Self {
        let progress = (report.progress.remaining_bytes() > 0).then(|| ProgressStatus {
            paused: report.state == WorkerState::Paused,
            ..ProgressStatus::at_rate(report.progress, report.rate_per_second)
        });
        Self {
            state: report.state.as_str().to_owned(),
            queue: report.queue,
            done: report.done,
            rate_per_second: report.rate_per_second,
            limit_per_second: report.limit_per_second,
            errors: report.errors,
            stalled_at_topology: report.stalled_at_topology,
            last_error_seconds_ago: report.last_error.as_ref().map(|(_, age)| age.as_secs()),
            last_error: report.last_error.map(|(text, _)| text),
            progress,
            ..Self::silent(node, report.name)
        }
    }

    /// Returns the status of a worker whose node does not respond.
    #[must_use]
    pub fn silent(node: u64, name: WorkerName) -> Self {
        let (name, unit) = (name.to_string(), name.unit().as_str().to_owned());
        Self { name, node, state: "silent".to_owned(), unit, ..Self::default() }
    }

    /// Returns true if the worker has work or an error to show.
    #[must_use]
    pub fn is_notable(&self) -> bool {
        self.state == WorkerState::Running.as_str() || self.queue > 0 || self.last_error.is_some()
    }
}

/// The progress of background work.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct ProgressStatus {
    /// The finished part.
    pub done_bytes: u64,
    /// The finished part and the part that is known to remain.
    pub total_bytes: u64,
    /// The average over the last few seconds.
    pub bytes_per_second: u64,
    /// The estimated time left, or `None` while the work stands still.
    pub seconds_left: Option<u64>,
    /// True if an operator has paused some of the work.
    pub paused: bool,
}

impl ProgressStatus {
    /// Adds up the moves and repairs of all nodes. Returns `None` if there are none.
    #[must_use]
    pub fn of_cluster(workers: &[WorkerStatus]) -> Option<Self> {
        let moving = [WorkerName::Move, WorkerName::Repair].map(WorkerName::as_str);
        let parts = workers.iter().filter(|worker| moving.contains(&worker.name.as_str()));
        parts.filter_map(|worker| worker.progress).reduce(|sum, part| {
            let progress = Progress {
                done_bytes: sum.done_bytes.saturating_add(part.done_bytes),
                total_bytes: sum.total_bytes.saturating_add(part.total_bytes),
            };
            let rate = sum.bytes_per_second.saturating_add(part.bytes_per_second);
            Self { paused: sum.paused || part.paused, ..Self::at_rate(progress, rate) }
        })
    }

    fn at_rate(progress: Progress, bytes_per_second: u64) -> Self {
        let Progress { done_bytes, total_bytes } = progress;
        let seconds_left = progress.seconds_left(bytes_per_second);
        Self { done_bytes, total_bytes, bytes_per_second, seconds_left, paused: false }
    }
}
