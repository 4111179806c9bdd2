//! `/a/jobs/user`: starts, lists and stops jobs.

use axum::extract::Path;
use serde::Deserialize;
use serde::de::IgnoredAny;
use skep_metadata::wire::meta::v1::{JobRecord, JobState};
use skep_ports::error_code::{ErrorCode, Failure};

use super::messages::{
    ControlJobRequest, ControlJobResponse, JobMessage, JobsCollection, ListJobsRequest,
    StartJobRequest, StartJobResponse, TaskMessage,
};
use crate::app::Caller;
use crate::auth::rights::{Action, Authorized, ReadContent, WriteTree};
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer, seconds};
use crate::limits;
use crate::request::account::run_blocking;
use crate::service::history::restore::{RestorePoint, in_place};
use crate::service::jobs::{
    TransferParameters, TransferSources, bin_job, has_ended, job_name, parse_job_name,
};
use crate::service::paths::place::Place;

pub(crate) mod details;
pub(crate) mod scheduler;

/// Starts a copy, move or restore job.
#[utoipa::path(
    put,
    path = "/a/jobs/user/{JobName}",
    tag = "jobs",
    request_body = StartJobRequest,
    params(
        (
            "JobName" = String,
            Path,
            description = "copy or move, with JsonParameters {nodes, target, targetParent} and \
                optional nodeIds and targetFolderId; restore-instant, with {node, at} and \
                optional target and intoShares; or restore-recycled, with {nodes, nodeIds} and \
                optional intoShares"
        )
    ),
    responses((status = 200, body = StartJobResponse), (status = 404, body = RestError))
)]
pub(crate) async fn start(Path(name): Path<String>, request: RestRequest) -> RestResult {
    let message: StartJobRequest = request.json()?;
    let caller = request.caller().await?;
    super::files::tree::refuse_conditional_headers(&request)?;
    crate::exchange::wire::check_value_count(message.json_parameters.as_bytes())?;
    if name == "datasource-resync" {
        return scheduler::resync(&caller, &message.json_parameters).await;
    }
    if name == "restore-instant" {
        return restore(&caller, &message.json_parameters).await;
    }
    if name == "restore-recycled" {
        let job = bin_job::queue(&caller, &message.json_parameters).await?;
        return Ok(answer(StartJobResponse { job_uuid: job_name(&job) }));
    }
    let parameters = TransferParameters::from_json(&message.json_parameters)?;
    check_selects_no_version(&message.json_parameters)?;
    if parameters.nodes.len() > limits::PATHS_PER_REQUEST {
        let why = format!("nodes: name 1 to {} paths", limits::PATHS_PER_REQUEST);
        return Err(Failure::new(ErrorCode::BadRequest, why).into());
    }
    let sources = match name.as_str() {
        "copy" => TransferSources::Copy(proofs_for::<ReadContent>(&caller, &parameters.nodes)?),
        "move" => TransferSources::Move(proofs_for::<WriteTree>(&caller, &parameters.nodes)?),
        other => {
            return Err(Failure::new(
                ErrorCode::Unsupported,
                format!(
                    "JobName: unknown job {other}; use copy, move, restore-instant or \
                     restore-recycled"
                ),
            )
            .into());
        }
    };
    let target = caller.at::<WriteTree>(&parameters.target.parse()?)?;
    let job =
        caller.service().queue_transfer(target, sources, parameters, caller.context()).await?;
    Ok(answer(StartJobResponse { job_uuid: job_name(&job) }))
}

fn proofs_for<A: Action>(
    caller: &Caller,
    paths: &[String],
) -> Result<Vec<Authorized<A, Place>>, Failure> {
    let mut proofs = caller.proofs();
    paths.iter().map(|path| proofs.at(&path.parse()?)).collect()
}

/// Refuses `at` and `versionId` in a copy or move, which would act on the present instead.
fn check_selects_no_version(parameters: &str) -> Result<(), Failure> {
    #[derive(Deserialize)]
    struct Selection {
        at: Option<IgnoredAny>,
        #[serde(rename = "versionId")]
        version_id: Option<IgnoredAny>,
    }
    if let Ok(Selection { at: None, version_id: None }) = serde_json::from_str(parameters) {
        return Ok(());
    }
    let why = "JsonParameters: a copy or move takes neither at nor versionId; to copy the past, \
               write workspace@time in the path";
    Err(Failure::new(ErrorCode::BadRequest, why))
}

/// The JSON parameters of a `restore-instant` job. An unknown one, such as `dryRun`, is refused.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct RestoreJobRequest {
    node: String,
    at: String,
    /// The present place of the node, as a preview has named it.
    target: Option<String>,
    #[serde(default, rename = "intoShares")]
    into_shares: bool,
}

async fn restore(caller: &Caller, parameters: &str) -> RestResult {
    let bad = |error| {
        Failure::new(
            ErrorCode::BadRequest,
            format!("JsonParameters: {error}; send {{\"node\": path, \"at\": instant}}"),
        )
    };
    let request: RestoreJobRequest = serde_json::from_str(parameters).map_err(bad)?;
    let at = crate::service::paths::instant::parse(&request.at)?;
    let proof = caller.at::<WriteTree>(&request.node.parse()?)?;
    let point = RestorePoint { at, into_shares: request.into_shares };
    let job = match request.target.filter(|target| *target != request.node) {
        Some(target) => in_place::queue(caller, proof, &target.parse()?, point).await?,
        None => caller.service().queue_restore(proof, None, point, caller.context()).await?,
    };
    Ok(answer(StartJobResponse { job_uuid: job_name(&job) }))
}

/// Lists jobs with their tasks.
#[utoipa::path(
    post, path = "/a/jobs/user", tag = "jobs", request_body = ListJobsRequest,
    operation_id = "list_jobs",
    responses((status = 200, body = JobsCollection))
)]
pub(crate) async fn list(request: RestRequest) -> RestResult {
    let message: ListJobsRequest = request.json()?;
    let caller = request.caller().await?;
    let records = if message.events_only || message.timers_only {
        Vec::new()
    } else if message.job_ids.is_empty() {
        let owner = message.owner.clone();
        run_blocking(move || listed(&caller, &owner)).await?
    } else {
        let names = message.job_ids.clone();
        run_blocking(move || named(&caller, &names)).await?
    };
    let wanted = |job: &JobMessage| {
        matches!(message.load_tasks.as_str(), "" | "Any" | "Unknown")
            || job.tasks.iter().any(|task| task.status == message.load_tasks)
    };
    let jobs =
        records.iter().filter(|job| !job.is_dismissed).map(job_message).filter(wanted).collect();
    Ok(answer(JobsCollection { jobs }))
}

/// Returns the jobs of `owner`. Only administrators can list the jobs of other users.
fn listed(caller: &Caller, owner: &str) -> Result<Vec<JobRecord>, Failure> {
    if owner.is_empty() || owner == caller.login() || (owner == "*" && !caller.is_admin()) {
        return caller.service().jobs_of(caller.own()?, caller.view(), limits::JOBS_LISTED);
    }
    let all =
        caller.service().all_jobs(caller.administer()?, caller.view(), limits::JOBS_LISTED)?;
    Ok(all.into_iter().filter(|job| owner == "*" || job.login == owner).collect())
}

/// Returns those of the named jobs that the caller may see. Jobs that are no longer stored are
/// omitted, which clients interpret as finished.
fn named(caller: &Caller, names: &[String]) -> Result<Vec<JobRecord>, Failure> {
    if names.len() > limits::JOBS_LISTED {
        return Err(Failure::new(
            ErrorCode::BadRequest,
            format!("JobIDs: send at most {} ids", limits::JOBS_LISTED),
        ));
    }
    let mut found = Vec::new();
    for name in names {
        let id = parse_job_name(name).ok_or_else(|| {
            Failure::new(ErrorCode::BadRequest, format!("JobIDs: {name} is not a job id"))
        })?;
        let job = caller.job(id).and_then(|proof| caller.service().job(proof, caller.view()));
        match job {
            // These two fields can be large, and are not shown.
            Ok(job) => found.push(JobRecord {
                parameters_json: String::new(),
                position_json: String::new(),
                ..job
            }),
            Err(failure) if failure.code == ErrorCode::NotFound => {}
            Err(failure) => return Err(failure),
        }
    }
    Ok(found)
}

/// Stops a job.
#[utoipa::path(
    put, path = "/a/jobs/user", tag = "jobs", request_body = ControlJobRequest,
    responses((status = 200, body = ControlJobResponse), (status = 404, body = RestError))
)]
pub(crate) async fn control(request: RestRequest) -> RestResult {
    let message: ControlJobRequest = request.json()?;
    let caller = request.caller().await?;
    let bad_id = || {
        Failure::new(ErrorCode::BadRequest, format!("JobId: {} is not a job id", message.job_id))
    };
    let id = parse_job_name(&message.job_id).ok_or_else(bad_id)?;
    match message.cmd.as_str() {
        "Stop" | "Delete" => {
            caller.service().cancel_job(caller.job(id)?, caller.context()).await?;
            Ok(answer(ControlJobResponse {
                msg: "the job was stopped; completed steps are not undone".to_owned(),
            }))
        }
        other => Err(Failure::new(
            ErrorCode::Unsupported,
            format!("Cmd: {other} is not supported; use Stop"),
        )
        .into()),
    }
}

pub(crate) fn job_message(job: &JobRecord) -> JobMessage {
    let id = job_name(job);
    let ended = has_ended(job);
    let task = TaskMessage {
        id: format!("{id}-1"),
        job_id: id.clone(),
        status: status(job.state()),
        status_message: job.message.clone(),
        error_code: Some(job.failure.clone()).filter(|code| !code.is_empty()),
        trigger_owner: job.login.clone(),
        start_time: time(job.created_at),
        end_time: if ended { time(job.changed_at) } else { 0 },
        can_stop: !ended,
        can_pause: false,
        has_progress: true,
        progress: f32::from(u16::try_from(job.progress_permille.min(1_000)).unwrap_or(1_000))
            / 1_000.0,
    };
    JobMessage {
        id,
        owner: job.login.clone(),
        label: job.label.clone(),
        created_at: time(job.created_at),
        modified_at: time(job.changed_at),
        auto_start: true,
        tasks: vec![task],
    }
}

/// Maps a job state to a Cells task status. Never returns `Idle`, which clients treat as finished.
fn status(state: JobState) -> &'static str {
    match state {
        JobState::Queued => "Queued",
        JobState::Running => "Running",
        JobState::Finished => "Finished",
        JobState::Failed => "Error",
        JobState::Cancelled => "Interrupted",
        JobState::Unspecified => "Unknown",
    }
}

fn time(micros: u64) -> i32 {
    i32::try_from(seconds(micros)).unwrap_or(i32::MAX)
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use skep_metadata::wire::meta::v1::{JobRecord, JobState};

    use super::job_message;

    #[test]
    fn a_job_shows_one_task_that_is_never_idle() {
        let job = JobRecord {
            id: Bytes::copy_from_slice(&[2; 16]),
            name: "copy".to_owned(),
            login: "alice".to_owned(),
            state: JobState::Queued.into(),
            progress_permille: 400,
            created_at: 1_751_000_000_000_000,
            ..JobRecord::default()
        };
        let json = serde_json::to_value(job_message(&job)).expect("plain fields");
        assert_eq!(json["ID"], "copy-move-02020202-0202-0202-0202-020202020202");
        assert_eq!(json["Tasks"][0]["Status"], "Queued");
        assert_eq!(json["Tasks"][0]["JobID"], json["ID"]);
        assert_eq!(json["Tasks"][0]["StartTime"], 1_751_000_000);
        assert!((json["Tasks"][0]["Progress"].as_f64().expect("a number") - 0.4).abs() < 1e-6);
        let failed = job_message(&JobRecord {
            state: JobState::Failed.into(),
            changed_at: 5_000_000,
            ..job
        });
        assert_eq!((failed.tasks[0].status, failed.tasks[0].end_time), ("Error", 5));
    }
}
