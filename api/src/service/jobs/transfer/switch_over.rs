//! Keeps the *switch-overs* of moves apart from the snapshots of a backup.
//!
//! In a switch-over, a move makes its copy visible in one datasource and then removes its source in
//! another. A backup would lose the item if it took the target's snapshot before that, and the
//! source's afterwards.
//!
//! Invariant: a move saves its position before each switch-over, so a backup can detect all of
//! them. Waiting for a backup is only a courtesy, which lets the backup find a quiet moment.

use skep_metadata::store::StateError;
use skep_metadata::system_view::{JobFilter, SystemView};
use skep_metadata::wire::meta::v1::{JobRecord, JobState};
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;
use tokio::time::{Instant, sleep};

use crate::limits;
use crate::service::jobs::claimed_job::ClaimedJob;
use crate::service::jobs::job_id;
use crate::service::jobs::position::JobPosition;
use crate::service::jobs::record::JobKind;

/// Returns the number of switch-overs that each job has begun, or `None` if one may be under way.
///
/// Public: it only interprets a view that the caller already has.
///
/// # Errors
/// The store has failed or is corrupt.
pub fn switch_overs(
    view: &SystemView,
    now_micros: u64,
) -> Result<Option<Vec<(RecordId, u64)>>, StateError> {
    let (now, mut counts) = (now_micros.max(view.stamp()?), Vec::new());
    for listed in view.jobs(&JobFilter::default())? {
        if JobKind::of(&listed) != Some(JobKind::Move) {
            continue;
        }
        // A listed job lacks its position.
        let Some(job) = view.job(job_id(&listed))? else { continue };
        // A position that only a later version can read may describe a switch-over.
        let position = JobPosition::parse(&job.position_json).ok();
        let may_switch = position.as_ref().is_none_or(JobPosition::is_switching_over);
        if may_switch && may_be_at_work(&job, now) {
            return Ok(None);
        }
        if let Some(position) = position.filter(|it| it.switch_overs > 0) {
            counts.push((job_id(&job), position.switch_overs));
        }
    }
    counts.sort_unstable();
    Ok(Some(counts))
}

/// Returns true if a node may be working on the job. It may learn of a stop only as its lease ends.
fn may_be_at_work(job: &JobRecord, now_micros: u64) -> bool {
    let age_micros = u128::from(now_micros.saturating_sub(job.changed_at));
    job.state() == JobState::Running
        || (job.state() == JobState::Cancelled && age_micros < limits::JOB_LEASE.as_micros())
}

/// Waits for a limited time while a backup asks moves not to switch over.
pub(in crate::service::jobs) async fn wait_for_backup(running: &ClaimedJob) -> Result<(), Failure> {
    let (service, ends_at) = (running.service(), Instant::now() + limits::BACKUP_WAIT);
    while Instant::now() < ends_at {
        let view = service.metadata().system(running.context().deadline()).await?;
        let held_until = view.cluster()?.map_or(0, |cluster| cluster.moves_held_until);
        if held_until <= service.now_micros().max(view.stamp()?) {
            break;
        }
        sleep(limits::BACKUP_POLL).await;
    }
    Ok(())
}
