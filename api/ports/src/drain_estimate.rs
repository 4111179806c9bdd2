//! Estimates how long a drain takes, before it starts.
//!
//! Each datasource's leader paces the moves of its chunks, and each node has its own rate limit. So
//! the node that leads the most data finishes last. Slow disks or networks make it take longer.

use std::collections::BTreeMap;

use serde::Serialize;
use skep_raft::workers::{WorkerName, WorkerState};
use utoipa::ToSchema;

use crate::ClusterStatus;

/// The expected duration of a drain.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub struct DrainEstimate {
    /// The time that the moves take at their speed limit, or `None` if they have no limit.
    pub seconds: Option<u64>,
    /// True if nothing moves until an operator resumes the worker `move`.
    pub paused: bool,
}

impl DrainEstimate {
    /// Estimates the time to move `bytes`. Returns `None` if there is nothing to move.
    #[must_use]
    pub fn of(status: &ClusterStatus, bytes: u64) -> Option<Self> {
        let mut own = status.workers.iter().filter(|worker| worker.node == status.answered_by);
        let worker = own.find(|worker| worker.name == WorkerName::Move.as_str())?;
        let mut led = BTreeMap::<Option<u64>, u128>::new();
        for datasource in &status.datasources {
            // The parts of a spread datasource are taken to be equally large.
            let prefix = format!("{}.", datasource.name);
            let first = status.groups.iter().find(|group| group.id == datasource.id);
            let further = status.groups.iter().filter(|group| group.name.starts_with(&prefix));
            let parts: Vec<_> = further.map(Some).chain([first]).collect();
            for group in &parts {
                *led.entry(group.and_then(|group| group.leader)).or_default() +=
                    u128::from(datasource.stored_bytes) / parts.len() as u128;
            }
        }
        let largest = led.values().copied().max().unwrap_or(0);
        let share = (u128::from(bytes) * largest).checked_div(led.values().sum());
        let share = share.and_then(|share| u64::try_from(share).ok()).unwrap_or(bytes);
        (bytes > 0).then(|| Self {
            seconds: worker.limit_per_second.map(|limit| share.div_ceil(limit)),
            paused: worker.state == WorkerState::Paused.as_str(),
        })
    }
}
