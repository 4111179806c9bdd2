//! Deletes the hidden entries that stopped and failed jobs leave behind: unfinished copies, and
//! sources of moves that were about to be deleted. No user can access these entries, and the job's
//! user may have lost their rights, so the cluster deletes them in its own name.
//!
//! Invariant: only duplicates are deleted. A staged copy is hidden only while its source is in
//! place, and the source of a move is hidden only after its copy was linked.

use std::time::Duration;

use skep_metadata::system_view::JobFilter;
use skep_metadata::wire::meta::v1::{DeleteEntry, EntryPath, JobRecord, JobState, tree_command};
use skep_placement::ids::{DatasourceId, GroupId, RecordId};
use skep_ports::error_code::{ErrorCode, Failure};

use super::claimed_job::ClaimedJob;
use super::homes::home_route::{self, RouteChange};
use super::job_id;
use super::position::JobPosition;
use super::transfer::arrival;
use super::transfer::duplicates::{by_id, return_source};
use super::transfer::remove_source::hidden_source_path;
use super::transfer::staged_copy::staged_path;
use super::unrestricted::Unrestricted;
use super::worker::cluster_context;
use crate::limits;
use crate::service::Service;

/// The states in which a job has ended without completing its work.
const ABORTED: [JobState; 2] = [JobState::Cancelled, JobState::Failed];

/// Deletes the leftovers of jobs, in case the nodes that ran them failed to do so. It visits the
/// most recent jobs, and all that have ended since the stamp `swept_until`, which it advances.
pub(super) async fn sweep(service: &Service, swept_until: &mut u64) -> Result<(), Failure> {
    let begun_at = service.metadata().system_stale().stamp()?;
    for state in ABORTED {
        let filter = JobFilter { user: None, states: vec![state], limit: 0 };
        let jobs = service.metadata().system_stale().jobs(&filter)?;
        for (age, job) in jobs.into_iter().enumerate() {
            if age < limits::JOBS_LISTED || job.changed_at > *swept_until {
                delete(service, job_id(&job)).await?;
            }
        }
    }
    *swept_until = begun_at;
    Box::pin(home_route::reopen_orphans(service)).await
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
    let route_change = RouteChange::of(service, &job);
    if let Some(change) = route_change {
        Box::pin(change.stop()).await?;
    } else if !position.is_started() && !is_recovered {
        return Ok(());
    }
    // The job's workspaces may be gone, so its paths do not tell which datasources it used.
    let datasources: Vec<_> = match &position.route {
        Some(route) => vec![DatasourceId(route.from), DatasourceId(route.to)],
        None => view.serving_datasources()?.iter().map(|it| DatasourceId(it.id)).collect(),
    };
    let mut result = Ok(());
    for datasource in &datasources {
        result = result.and(delete_in(service, *datasource, &job, &position).await);
    }
    result?;
    if let Some(change) = route_change {
        Box::pin(change.clean_up(&job, &position)).await?;
    }
    close_folders(service, (id, position.item), &datasources).await;
    Ok(())
}

/// Completes a move whose source is hidden, and deletes that source. If that is impossible, the job
/// must fail, because the sweep skips finished jobs.
pub(super) async fn finish_move(running: &ClaimedJob, source: DatasourceId) -> Result<(), Failure> {
    for _ in 0..=limits::JOB_TRIES {
        let Err(failure) =
            delete_in(running.service(), source, &running.job, &running.position()).await
        else {
            return Ok(());
        };
        tracing::info!(job = %running.id(), %failure, "could not delete a job's hidden entry");
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
    let why = "the change was made, but the job could not clean up and has stopped there";
    Err(Failure::new(ErrorCode::Unknown, why))
}

/// Deletes the hidden folders of an item if they are empty. A failure only leaves their records.
pub(super) async fn close_folders(
    service: &Service,
    (job, item): (RecordId, usize),
    datasources: &[DatasourceId],
) {
    for datasource in datasources {
        for inner in [staged_path(job, item), hidden_source_path(job, item)] {
            let side = Unrestricted::new(service, *datasource);
            if let Err(failure) = delete_if_exists(side, by_id(&inner.base)).await {
                tracing::debug!(%job, %failure, "a job's hidden folder was not deleted");
            }
        }
    }
}

async fn delete_in(
    service: &Service,
    datasource: DatasourceId,
    job: &JobRecord,
    position: &JobPosition,
) -> Result<(), Failure> {
    let side = Unrestricted::new(service, datasource);
    delete_if_exists(side, staged_path(job_id(job), position.item)).await?;
    let source = hidden_source_path(job_id(job), position.item);
    if side.stat(source.clone()).await?.is_none() || return_source(service, job, position).await? {
        return Ok(());
    }
    let route_change = RouteChange::of(service, job);
    if let Some(change) = route_change
        && !Box::pin(change.goes_on()).await?
    {
        return Ok(());
    }
    Box::pin(arrival::complete(service, job, position)).await?;
    if let Some(change) = route_change {
        Box::pin(change.switch()).await?;
    }
    delete_if_exists(side, source).await
}

async fn delete_if_exists(side: Unrestricted<'_>, path: EntryPath) -> Result<(), Failure> {
    if side.stat(path.clone()).await?.is_none() {
        return Ok(());
    }
    // A stalled node may just have put the source of a move into a hidden folder.
    let recursive_forbidden = path.names.is_empty();
    let delete = DeleteEntry {
        path: Some(path),
        permanently: true,
        recursive_forbidden,
        ..DeleteEntry::default()
    };
    side.change(tree_command::What::DeleteEntry(delete)).await.or_else(accept_gone)
}

/// Accepts that a leftover is gone already. The job's node, the sweep and requests can all clean up
/// after a job at the same time.
pub(super) fn accept_gone(failure: Failure) -> Result<(), Failure> {
    if matches!(failure.code, ErrorCode::NotFound | ErrorCode::ParentNotFound) {
        return Ok(());
    }
    Err(failure)
}
