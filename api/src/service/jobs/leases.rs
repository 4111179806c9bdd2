//! Tells which jobs no node is working on.
//!
//! A lease ends at a stamp, and after a wrong clock stamps can be days ahead of this node's clock.
//! So a lease also counts as expired once it has gone unrenewed for long enough. A mistake is
//! harmless, because the system group checks every claim.

use std::collections::BTreeMap;

use skep_metadata::wire::meta::v1::{JobRecord, JobState};
use skep_placement::ids::RecordId;
use tokio::time::Instant;

use super::job_id;
use crate::limits;

/// The lease of each running job, and the time since which it has been seen unchanged.
#[derive(Debug, Default)]
pub(super) struct JobLeases(BTreeMap<(RecordId, u64), Instant>);

impl JobLeases {
    /// Keeps those of all unfinished `jobs` that are worth a claim.
    pub(super) fn retain_free(&mut self, jobs: &mut Vec<JobRecord>, clock: u64, now: Instant) {
        let seen = std::mem::take(&mut self.0);
        jobs.retain(|job| {
            if job.state() != JobState::Running || job.lease_until < clock {
                return true;
            }
            let lease = (job_id(job), job.lease_until);
            let since = seen.get(&lease).copied().unwrap_or(now);
            // Stamps that are ahead advance at half speed.
            let is_overdue = now > since + 2 * limits::JOB_LEASE;
            self.0.insert(lease, if is_overdue { now } else { since });
            is_overdue
        });
    }
}

#[cfg(test)]
mod tests {
    use super::{Instant, JobLeases, JobRecord, JobState, limits};

    #[test]
    fn a_lease_in_the_far_future_ends_unless_it_is_renewed() {
        let (mut leases, start) = (JobLeases::default(), Instant::now());
        let mut is_free = |lease_until, periods| {
            let state = JobState::Running.into();
            let mut jobs = vec![JobRecord { state, lease_until, ..JobRecord::default() }];
            leases.retain_free(&mut jobs, 100, start + periods * limits::JOB_LEASE);
            !jobs.is_empty()
        };
        assert!(is_free(99, 0));
        assert!(!is_free(1_000, 0) && !is_free(1_000, 2) && !is_free(1_001, 3));
        assert!(is_free(1_001, 6));
    }
}
