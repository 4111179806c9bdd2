//! Notices that a group was recovered from a lost quorum while a job was working on it.
//!
//! A recovery can lose acknowledged steps, but the job's position is stored in the system group and
//! still counts them. Invariant: a job neither removes a source nor ends as done if one of its
//! groups has a newer generation than when the job first used it.
//!
//! A recovery of the system group, or the restore of a backup, can instead lose the position of a
//! job whose staged entries survive. So the job also fails if it is older than that.

use skep_placement::ids::GroupId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::claimed_job::ClaimedJob;
use super::position::JobPosition;

/// Records the generations of the groups that the job is about to use, and fails like [`check`].
pub(super) async fn note(
    running: &ClaimedJob,
    position: &mut JobPosition,
    groups: &[GroupId],
) -> Result<(), Failure> {
    let view = running.service().metadata().system(running.context().deadline()).await?;
    let generation = |group| view.group(group).map(|record| record.map_or(0, |it| it.generation));
    for group in groups {
        position.generations.entry(group.0).or_insert(generation(*group)?);
    }
    let created = (&GroupId::SYSTEM.0, &running.job.generation);
    for (group, first) in position.generations.iter().chain([created]) {
        if generation(GroupId(*group))? > *first {
            let why = "the metadata was recovered during this job, so items may be missing or \
                       outdated at the target; compare it with the source";
            return Err(Failure::new(ErrorCode::Conflict, why));
        }
    }
    Ok(())
}

/// Fails if a group has been recovered since the job first used it.
pub(super) async fn check(running: &ClaimedJob) -> Result<(), Failure> {
    note(running, &mut running.position(), &[]).await
}
