//! The calls on jobs that Cells' command line client offers to administrators.

use axum::extract::Path;
use serde::{Deserialize, Serialize};
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use crate::app::Caller;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::rest::messages::StartJobResponse;
use crate::service::jobs::{job_name, parse_job_name, scheduler};

/// The response to removing a job.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct JobRemoved {
    /// Always true, because failures are returned as errors.
    success: bool,
}

/// Removes a job that has ended from all lists.
#[utoipa::path(
    delete, path = "/a/scheduler/jobs/{JobID}", tag = "jobs",
    params(("JobID" = String, Path, description = "the job's id")),
    responses((status = 200, body = JobRemoved), (status = 404, body = RestError))
)]
pub(crate) async fn delete_job(Path(name): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let job = parse_job_name(&name).ok_or_else(|| Failure::not_found(&name))?;
    scheduler::dismiss(&caller, job).await?;
    Ok(answer(JobRemoved { success: true }))
}

/// Answers the job `datasource-resync`.
pub(super) async fn resync(caller: &Caller, parameters: &str) -> RestResult {
    #[derive(Deserialize)]
    struct Parameters {
        #[serde(rename = "dsName")]
        datasource: String,
    }
    let Parameters { datasource } = serde_json::from_str(parameters)
        .map_err(|error| Failure::new(ErrorCode::BadRequest, format!("JsonParameters: {error}")))?;
    let job = scheduler::record_resync(caller, &datasource).await?;
    Ok(answer(StartJobResponse { job_uuid: job_name(&job) }))
}
