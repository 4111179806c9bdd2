//! `/a/skep/jobs/{JobId}`: shows the steps and the log of a job to administrators, and runs it
//! again.

use axum::extract::Path;
use serde::Serialize;
use skep_metadata::wire::meta::v1::{JobEvent, JobEventKind, JobRecord};
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use super::job_message;
use crate::app::Caller;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer, seconds};
use crate::rest::messages::{JobMessage, StartJobResponse};
use crate::service::jobs::{StepState, job_name, parse_job_name, plan_of};

/// A job with its steps and its log.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
struct JobDetails {
    job: JobMessage,
    /// The target of a copy or move.
    target: String,
    /// One step for each item. An ended job with very many items has none, and nor has a deletion.
    steps: Vec<JobStep>,
    /// The oldest line comes first. A long log loses its middle.
    log: Vec<JobLogLine>,
    can_run_again: bool,
}

/// One item of a job.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
struct JobStep {
    /// The path as the job's owner sees it.
    path: String,
    status: StepState,
}

/// One event in the life of a job.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
struct JobLogLine {
    /// The time in seconds since the Unix epoch.
    time: u64,
    /// `queued`, `started`, `taken-over`, `released`, `finished`, `failed`, `stopped` or
    /// `repeated`.
    event: &'static str,
    /// The id of the node that ran the job, or 0.
    node: u64,
    /// The login of the person who caused the event, if any.
    user_name: String,
}

/// Returns a job with its steps and its log.
#[utoipa::path(
    get, path = "/a/skep/jobs/{JobId}", tag = "jobs", operation_id = "job_details",
    params(("JobId" = String, Path, description = "the job id")),
    responses((status = 200, body = JobDetails), (status = 404, body = RestError))
)]
pub(crate) async fn show(Path(name): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let _proof = caller.administer()?;
    let job = named(&caller, &name)?;
    let plan = plan_of(&job);
    Ok(answer(JobDetails {
        job: job_message(&job),
        target: plan.target,
        steps: plan.steps.into_iter().map(|(path, status)| JobStep { path, status }).collect(),
        can_run_again: job.can_be_repeated(),
        log: job.log.into_iter().map(log_line).collect(),
    }))
}

/// Starts a new job for the items that a failed or stopped job has left. It has the rights of the
/// old job's owner. Each job can be run again only once.
#[utoipa::path(
    post, path = "/a/skep/jobs/{JobId}/again", tag = "jobs", operation_id = "run_job_again",
    params(("JobId" = String, Path, description = "the job id")),
    responses(
        (status = 200, body = StartJobResponse),
        (status = 404, body = RestError),
        (status = 409, body = RestError)
    )
)]
pub(crate) async fn run_again(Path(name): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let proof = caller.administer()?;
    let old = named(&caller, &name)?;
    let job = caller.service().repeat_job(proof, caller.view(), old, caller.context()).await?;
    Ok(answer(StartJobResponse { job_uuid: job_name(&job) }))
}

fn named(caller: &Caller, name: &str) -> Result<JobRecord, Failure> {
    let id = parse_job_name(name).ok_or_else(|| {
        Failure::new(ErrorCode::BadRequest, format!("JobId: {name} is not a job id"))
    })?;
    caller.service().job(caller.job(id)?, caller.view())
}

fn log_line(line: JobEvent) -> JobLogLine {
    let event = match line.kind() {
        JobEventKind::Unspecified => "",
        JobEventKind::Queued => "queued",
        JobEventKind::Started => "started",
        JobEventKind::TakenOver => "taken-over",
        JobEventKind::Released => "released",
        JobEventKind::Finished => "finished",
        JobEventKind::Failed => "failed",
        JobEventKind::Stopped => "stopped",
        JobEventKind::Repeated => "repeated",
    };
    JobLogLine { time: seconds(line.stamp), event, node: line.node, user_name: line.login }
}
