//! Reads from the record of an ended job what it has done, for a request that has waited for it.

use skep_metadata::wire::meta::v1::{JobRecord, JobState};
use skep_ports::error_code::{AuditRule, ErrorCode, Failure};

use super::position::JobPosition;

/// Converts a failed job into the failure for the request that waits on it. Rejected commands were
/// already audited by their group, but authorization failures were not.
pub(crate) fn failure_of(job: &JobRecord) -> Failure {
    // Jobs that failed under an older version have no error code.
    let code = ErrorCode::of_name(&job.failure).unwrap_or(ErrorCode::Conflict);
    let title = format!("{}: ", code.title());
    let detail = job.message.strip_prefix(&title).unwrap_or(&job.message);
    let audit = if matches!(code, ErrorCode::Forbidden | ErrorCode::Unauthorized) {
        AuditRule::ByCode
    } else {
        AuditRule::Already
    };
    Failure::new(code, detail).audit(audit)
}

/// Returns true if the transfer of one item has failed without changing anything, and no
/// administrator has run it again.
pub(crate) fn has_failed_cleanly(job: &JobRecord) -> bool {
    let Ok(at) = JobPosition::parse(&job.position_json) else { return false };
    let was_refused = matches!(
        failure_of(job).code,
        ErrorCode::QuotaExceeded | ErrorCode::NoSpace | ErrorCode::Locked
    );
    // A position of release 0.1.0 does not record whether a copy was about to be linked.
    let is_unlinked = (at.begun_at != 0 && !at.is_linking) || !at.is_started() || at.is_withdrawn;
    job.state() == JobState::Failed
        && job.can_be_repeated()
        && at.item == 0
        && !at.linked
        && (was_refused || is_unlinked)
}

/// Returns true if a copy or move has found its target taken.
pub(crate) fn has_overwritten(job: &JobRecord) -> bool {
    JobPosition::parse(&job.position_json).is_ok_and(|at| at.has_overwritten)
}

/// Returns true if a copy from the past has left out what its user can no longer reach.
pub(crate) fn has_skipped(job: &JobRecord) -> bool {
    JobPosition::parse(&job.position_json).is_ok_and(|at| at.incomplete_items > 0)
}
