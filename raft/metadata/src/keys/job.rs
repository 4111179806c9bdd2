//! `job/id`: jobs, with an index by state and time.

use skep_placement::ids::{RecordId, Stamp};

use super::state_key;
use crate::wire::meta::v1::{JobRecord, JobState};

state_key!(
    /// The key of a job record.
    JobKey {
        /// The id of the job.
        job: RecordId,
    } in Meta, Job holds JobRecord
);

state_key!(
    /// Indexes jobs by state and time. The value is empty.
    JobByStateKey {
        /// The state, encoded by [`JobByStateKey::number`].
        state: u8,
        /// The stamp at which the job terminated, or at which it was created if it is still active.
        since: Stamp,
        /// The id of the job.
        job: RecordId,
    } in Meta, JobByState holds ()
);

impl JobByStateKey {
    /// Encodes a job state for use in keys. The numbers are stored on disk and must never change.
    #[must_use]
    pub const fn number(state: JobState) -> u8 {
        match state {
            JobState::Unspecified => 0,
            JobState::Queued => 1,
            JobState::Running => 2,
            JobState::Finished => 3,
            JobState::Failed => 4,
            JobState::Cancelled => 5,
        }
    }
}
