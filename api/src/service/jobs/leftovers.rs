//! Deletes the hidden entries that stopped and failed jobs leave behind: unfinished copies, and
//! sources of moves that were about to be deleted. No user can access these entries, and the job's
//! user may have lost their rights, so the cluster deletes them in its own name.
//!
//! Invariant: only duplicates are deleted. A staged copy is hidden only while its source is in
//! place, and the source of a move is hidden only after its copy was linked.

use std::time::Duration;

use skep_metadata::system_view::JobFilter;
use skep_metadata::wire::meta::v1::{
    Actor, DeleteEntry, EntryPath, JobState, Query, StatQuery, TreeCommand, answer, command, query,
    tree_command,
};
use skep_placement::ids::{GroupId, RecordId};

use super::claimed_job::ClaimedJob;
use super::job_id;
use super::position::JobPosition;
use super::remove_source::hidden_source_path;
use super::staged_copy::staged_path;
use super::worker::cluster_context;
use crate::error_code::{ErrorCode, Failure};
use crate::limits;
use crate::service::{Service, command_of};

/// The states in which a job has ended without completing its work.
const ABORTED: [JobState; 2] = [JobState::Cancelled, JobState::Failed];

/// Deletes the leftovers of the most recent jobs, in case the nodes that ran them failed to do so.
pub(super) async fn sweep(service: &Service) -> Result<(), Failure> {
    for state in ABORTED {
        let filter = JobFilter { user: None, states: vec![state], limit: limits::JOBS_LISTED };
        let jobs = service.metadata().system_stale().jobs(&filter)?;
        for job in jobs {
            delete(service, job_id(&job)).await?;
        }
    }
    Ok(())
}

/// Deletes the leftovers of a job if it was stopped or has failed.
pub(super) async fn delete(service: &Service, id: RecordId) -> Result<(), Failure> {
    let view = service.metadata().system(cluster_context("job-cleanup").deadline()).await?;
    let Some(job) = view.job(id)?.filter(|job| ABORTED.contains(&job.state())) else {
        return Ok(());
    };
    // A job saves its position before it creates any hidden entry, so the position tells whether
    // there can be leftovers, unless a recovery has lost it.
    let position = JobPosition::parse(&job.position_json).unwrap_or_default();
    let is_recovered =
        view.group(GroupId::SYSTEM)?.is_some_and(|it| it.generation > job.generation);
    if !position.is_started() && !is_recovered {
        return Ok(());
    }
    let item = position.item;
    // The job's workspaces may be gone, so its paths do not tell which datasources it used.
    let mut result = Ok(());
    for datasource in view.datasources()? {
        for path in [staged_path(id, item), hidden_source_path(id, item)] {
            result = result.and(delete_if_exists(service, GroupId(datasource.id), path).await);
        }
    }
    result
}

/// Deletes a hidden entry that a running job no longer needs. If that is impossible, the job must
/// fail, because the sweep skips finished jobs.
pub(super) async fn delete_after_work(
    running: &ClaimedJob,
    group: GroupId,
    path: EntryPath,
) -> Result<(), Failure> {
    for _ in 0..=limits::JOB_TRIES {
        let Err(failure) = delete_if_exists(running.service(), group, path.clone()).await else {
            return Ok(());
        };
        tracing::info!(job = %running.id(), %failure, "could not delete a job's hidden entry");
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    let why = "the change was made, but the job could not clean up and has stopped there";
    Err(Failure::new(ErrorCode::Unknown, why))
}

async fn delete_if_exists(
    service: &Service,
    group: GroupId,
    path: EntryPath,
) -> Result<(), Failure> {
    let context = cluster_context("job-cleanup");
    let stat = StatQuery { path: Some(path.clone()), ..StatQuery::default() };
    let question = Query { what: Some(query::What::Stat(stat)), reach: None };
    let found = service.metadata().query(group, question, context.deadline()).await?;
    if matches!(found.what, Some(answer::What::Entry(_))) {
        let delete = DeleteEntry { path: Some(path), permanently: true, ..DeleteEntry::default() };
        let tree = TreeCommand { what: Some(tree_command::What::DeleteEntry(delete)) };
        let command = command_of(Actor::default(), 0, command::What::Tree(tree), &context);
        service.metadata().propose(group, command, context.deadline()).await?;
    }
    Ok(())
}
