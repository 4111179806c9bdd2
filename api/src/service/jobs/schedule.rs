//! Chooses the job that a node starts next, so that one account's jobs do not delay another's.
//!
//! A node runs a limited number of jobs at once. Most of these slots are reserved for accounts that
//! have no job running on the node yet. If all slots are in use, the waiting accounts take turns as
//! slots become free. Each account's jobs start in order.

use std::collections::{BTreeMap, BTreeSet};

use skep_metadata::wire::meta::v1::JobRecord;
use skep_placement::ids::RecordId;

use super::{JobKind, job_id};
use crate::limits;

/// A queue of one account's jobs. Jobs that only need to be marked as done have a separate queue,
/// so that they do not wait for copies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct JobLane {
    account: RecordId,
    has_work: bool,
}

impl JobLane {
    fn of(job: &JobRecord) -> Self {
        let account = RecordId::try_from(job.account.as_ref()).unwrap_or_default();
        Self { account, has_work: JobKind::of(job).is_some_and(JobKind::has_work) }
    }
}

/// The jobs that run on this node, and the order of the accounts' turns.
#[derive(Debug, Default)]
pub(super) struct JobSchedule {
    running: BTreeMap<RecordId, JobLane>,
    /// For each lane with waiting jobs, the value of `turns` when it last started a job. The lane
    /// with the lowest value has waited longest.
    last_turns: BTreeMap<JobLane, u64>,
    turns: u64,
}

impl JobSchedule {
    /// Removes the job to start from `waiting`, which is in order of priority.
    pub(super) fn take_next(&mut self, waiting: &mut Vec<JobRecord>) -> Option<JobRecord> {
        waiting.retain(|job| !self.running.contains_key(&job_id(job)));
        let lanes: BTreeSet<JobLane> = waiting.iter().map(JobLane::of).collect();
        self.last_turns.retain(|lane, _| lanes.contains(lane));
        let ranked = waiting.iter().map(JobLane::of).enumerate().map(|(place, lane)| {
            let is_busy = self.running.values().any(|running| *running == lane);
            (is_busy, self.last_turns.get(&lane), place)
        });
        let (is_busy, _, place) = ranked.min()?;
        let slots = if is_busy { limits::JOBS_WITHOUT_SHARING } else { limits::JOBS_AT_ONCE };
        (self.running.len() < slots).then(|| waiting.remove(place))
    }

    pub(super) fn started(&mut self, job: &JobRecord) {
        self.turns += 1;
        self.last_turns.insert(JobLane::of(job), self.turns);
        self.running.insert(job_id(job), JobLane::of(job));
    }

    pub(super) fn ended(&mut self, job: RecordId) {
        self.running.remove(&job);
    }
}
