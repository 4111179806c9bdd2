//! Runs a COPY or MOVE as a job and waits for it.
//!
//! Locks, preconditions and the `If` header are checked before the job starts, and again by the
//! command that puts the entry at its target. That command also replaces any existing target, so
//! the replacement is atomic.
//!
//! A *state list* is one list of conditions in the `If` header.

use axum::response::Response;
use http::request::Parts;
use skep_metadata::wire::meta::v1::{JobRecord, JobState, StateList};
use skep_placement::ids::GroupId;
use skep_ports::error_code::{ErrorCode, Failure};
use tokio::time::Instant;

use super::context;
use super::if_header::IfHeader;
use super::transfer::{TransferHeaders, marked_as_skipping, success_response};
use crate::app::Caller;
use crate::auth::rights::{ReadContent, ReadTree, WriteTree};
use crate::limits;
use crate::request::conditions::RequestConditions;
use crate::request::context::RequestContext;
use crate::service::files::locks::{ConditionCheck, LockAccess};
use crate::service::files::tree::StatRequest;
use crate::service::jobs::{
    TransferSources, failure_of, has_failed_cleanly, has_overwritten, has_skipped, job_id, job_name,
};
use crate::service::paths::user_path::UserPath;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum TransferMethod {
    Copy,
    Move,
}

/// Queues a job for the transfer and waits for it. Responds with 202 if the wait times out.
pub(super) async fn transfer_as_job(
    caller: &Caller,
    kind: TransferMethod,
    from: &UserPath,
    transfer: &TransferHeaders,
    parts: &Parts,
) -> Result<Response, Failure> {
    let context = context(caller).continued();
    let was_free = target_is_free(caller, transfer, &context).await?;
    let context = check_conditions(caller, kind, from, transfer, parts).await?;
    let ended = run_job(caller, kind, from, transfer, &context).await?;
    answer_of(&ended, was_free, transfer)
}

/// Answers a retry as its first attempt was answered, whether that took one command or a job.
/// Returns `None` if no attempt with the request's idempotency key has had any effect.
pub(super) async fn earlier_answer(
    caller: &Caller,
    transfer: &TransferHeaders,
) -> Result<Option<Response>, Failure> {
    let (service, mut keyed) = (caller.service(), context(caller));
    if keyed.repeatable.is_none() {
        return Ok(None);
    }
    let proof = caller.at::<WriteTree>(&transfer.to)?;
    if let Some(done) = service.earlier_result(&proof, proof.subject().group(), &keyed).await? {
        // A copy from the past is a batch, whose first change deletes the target if there is one.
        let first = done.steps.iter().find(|step| step.entry.is_some()).unwrap_or(&done);
        if first.entry.is_some() {
            return Ok(Some(success_response(first.created, transfer)));
        }
    }
    for jobs in 1..=limits::DAV_JOBS_PER_KEY {
        let done = service.earlier_result(&proof, GroupId::SYSTEM, &keyed).await?;
        let Some(job) = done.and_then(|done| done.job) else { break };
        let ended = wait_for_job(caller, &job).await?;
        if !has_failed_cleanly(&ended) {
            return answer_of(&ended, !has_overwritten(&ended), transfer).map(Some);
        }
        keyed = context(caller).continued().for_item(jobs);
    }
    Ok(None)
}

fn answer_of(
    ended: &JobRecord,
    created: bool,
    transfer: &TransferHeaders,
) -> Result<Response, Failure> {
    match ended.state() {
        JobState::Finished if has_skipped(ended) => {
            Ok(marked_as_skipping(success_response(created, transfer)))
        }
        JobState::Finished => Ok(success_response(created, transfer)),
        JobState::Failed => Err(failure_of(ended)),
        JobState::Cancelled => Err(Failure::new(
            ErrorCode::Conflict,
            format!("the job {} was stopped", job_name(ended)),
        )),
        // A client would take 202 for success, and might delete the source.
        JobState::Unspecified | JobState::Queued | JobState::Running => Err(Failure::new(
            ErrorCode::Unknown,
            format!("the transfer continues in the job {}", job_name(ended)),
        )),
    }
}

/// Queues the job, and returns its record when it has ended or the wait has timed out.
///
/// A retry with an idempotency key finds the first attempt's job. If that has failed without any
/// effect, the retry goes on to the next key in a fixed sequence. All retries therefore agree on
/// the one job that may take effect.
async fn run_job(
    caller: &Caller,
    kind: TransferMethod,
    from: &UserPath,
    transfer: &TransferHeaders,
    context: &RequestContext,
) -> Result<JobRecord, Failure> {
    let (mut keyed, mut jobs) = (context.continued(), 0);
    loop {
        let sources = match kind {
            TransferMethod::Copy => TransferSources::Copy(vec![caller.at::<ReadContent>(from)?]),
            TransferMethod::Move => TransferSources::Move(vec![caller.at::<WriteTree>(from)?]),
        };
        let (target, request) = (caller.at::<WriteTree>(&transfer.to)?, transfer.request.clone());
        let queued = caller.service().queue_one(target, sources, request, &keyed).await?;
        let ended = wait_for_job(caller, &queued.job).await?;
        jobs += 1;
        if !queued.is_replayed || !has_failed_cleanly(&ended) || jobs == limits::DAV_JOBS_PER_KEY {
            return Ok(ended);
        }
        keyed = context.continued().for_item(jobs);
    }
}

/// Returns true if the target does not exist. Fails if it exists and may not be overwritten.
async fn target_is_free(
    caller: &Caller,
    transfer: &TransferHeaders,
    context: &RequestContext,
) -> Result<bool, Failure> {
    match caller
        .service()
        .stat(caller.at::<ReadTree>(&transfer.to)?, StatRequest::default(), context)
        .await
    {
        Ok(_) if !transfer.request.overwrite => Err(Failure::new(
            ErrorCode::PreconditionFailed,
            format!("{}: an entry with this name exists already", transfer.to),
        )),
        Ok(_) => Ok(false),
        Err(failure) if failure.code == ErrorCode::NotFound => Ok(true),
        Err(failure) => Err(failure),
    }
}

/// Checks locks and conditions before the job starts, and returns the context for the job.
///
/// Within one datasource, the context keeps all state lists. Across datasources, it keeps only the
/// lists about the target. If a list about the source is already satisfied, it keeps none, because
/// one satisfied list is enough.
async fn check_conditions(
    caller: &Caller,
    kind: TransferMethod,
    from: &UserPath,
    transfer: &TransferHeaders,
    parts: &Parts,
) -> Result<RequestContext, Failure> {
    let service = caller.service();
    let context = context(caller).continued();
    let (source, target) = (caller.place(from.clone())?, caller.place(transfer.to.clone())?);
    let is_past = source.instant() != 0;
    let (source, target) = (source.datasource(), target.datasource());
    let without_lists = with_lists(&context, Vec::new());
    let check_context =
        if source == target { context.clone() } else { without_lists.clone() }.without_fence();
    let access =
        if kind == TransferMethod::Move { LockAccess::Removal } else { LockAccess::Nothing };
    let at_source = ConditionCheck { condition: transfer.request.condition.clone(), access };
    let at_target = ConditionCheck {
        condition: transfer.request.target_condition.clone(),
        access: LockAccess::Removal,
    };
    if !is_past {
        service.check_conditions(caller.at::<ReadTree>(from)?, at_source, &check_context).await?;
    }
    service
        .check_conditions(caller.at::<WriteTree>(&transfer.to)?, at_target, &check_context)
        .await?;
    let Some(header) = IfHeader::of(&parts.headers)?.filter(|_| source != target) else {
        return Ok(context);
    };
    let resolved = header.resolve(caller, from, parts);
    let about = |datasource| -> Vec<StateList> {
        let here = resolved.iter().filter(|list| list.datasource() == Some(datasource));
        here.map(|list| list.clone().for_datasource(Some(datasource))).collect()
    };
    if any_list_holds(caller, from, &with_lists(&without_lists, about(source))).await? {
        return Ok(without_lists);
    }
    let of_target = with_lists(&without_lists, about(target));
    if any_list_holds(caller, &transfer.to, &of_target).await? {
        return Ok(of_target);
    }
    Err(Failure::new(
        ErrorCode::PreconditionFailed,
        "If: no state list matches; a lock may have expired, or an entry may have changed",
    ))
}

pub(super) fn with_lists(context: &RequestContext, lists: Vec<StateList>) -> RequestContext {
    let stated = RequestConditions { lists, ..RequestConditions::clone(&context.conditions) };
    context.clone().with_conditions(stated)
}

/// Returns true if at least one state list of the context is satisfied.
async fn any_list_holds(
    caller: &Caller,
    path: &UserPath,
    context: &RequestContext,
) -> Result<bool, Failure> {
    if context.conditions.lists.is_empty() {
        return Ok(false);
    }
    match caller
        .service()
        .check_conditions(caller.at::<ReadTree>(path)?, ConditionCheck::default(), context)
        .await
    {
        Ok(()) => Ok(true),
        Err(failure) if failure.code == ErrorCode::PreconditionFailed => Ok(false),
        Err(failure) => Err(failure),
    }
}

async fn wait_for_job(caller: &Caller, job: &JobRecord) -> Result<JobRecord, Failure> {
    // The job is newer than this request's system view, so authorize against a fresh view.
    let context = context(caller).continued();
    let fresh = caller.refreshed(&context).await?;
    caller
        .service()
        .wait_for_job(fresh.job(job_id(job))?, Instant::now() + limits::DAV_JOB_WAIT)
        .await
}
