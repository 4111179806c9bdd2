//! Limits the unfinished jobs of an account.

use bytes::Bytes;
use skep_admission::Limit;
use skep_metadata::system_view::{JobFilter, SystemView};
use skep_metadata::wire::meta::v1::JobState;
use skep_ports::error_code::Failure;

use super::{JobKind, job_id};
use crate::limits;

/// Fails if an account has too many unfinished jobs. The check is serialized per node only, so
/// concurrent requests to other nodes may exceed the limit. Jobs that only record a finished change
/// are counted separately. The total size of the jobs' parameters is limited too, because each
/// listing reads everybody's jobs.
pub(super) fn check_backlog(
    view: &SystemView,
    account: &Bytes,
    new: JobKind,
    is_large: bool,
) -> Result<(), Failure> {
    let states = vec![JobState::Queued, JobState::Running];
    let mut jobs = view.jobs(&JobFilter { user: None, states, limit: 0 })?;
    jobs.retain(|job| job.account == account || account.is_empty());
    let unfinished = jobs
        .iter()
        .filter_map(JobKind::of)
        .filter(|kind| kind.has_work() == new.has_work())
        .count();
    let mut bytes = 0;
    if is_large {
        for job in &jobs {
            bytes += view.job(job_id(job))?.map_or(0, |whole| whole.parameters_json.len());
        }
    }
    if unfinished < limits::JOBS_PER_USER && bytes < limits::JOB_BYTES_PER_USER {
        return Ok(());
    }
    let why = format!("you already have {unfinished} unfinished jobs; wait for one or stop one");
    Err(Failure::overloaded(Limit::Jobs, why))
}
