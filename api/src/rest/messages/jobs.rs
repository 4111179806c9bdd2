//! The messages for starting, listing and stopping jobs.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::exchange::wire::number;

/// The filters of a job listing.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = jobsListJobsRequest)]
pub(crate) struct ListJobsRequest {
    /// The owner's login. Administrators may send `*` for all users.
    pub owner: String,
    /// The ids of the jobs to list, or empty for all.
    #[serde(rename = "JobIDs")]
    pub job_ids: Vec<String>,
    /// Selects jobs with a task in this state. `Any` or empty selects all.
    pub load_tasks: String,
    /// Ignored, because a job has exactly one task.
    #[serde(deserialize_with = "number")]
    pub tasks_limit: i64,
    /// Selects jobs triggered by events. Skep has none.
    pub events_only: bool,
    /// Selects jobs triggered by a timer. Skep has none.
    pub timers_only: bool,
}

/// A list of jobs.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restUserJobsCollection)]
pub(crate) struct JobsCollection {
    /// The jobs, newest first.
    pub jobs: Vec<JobMessage>,
}

/// A background job.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = jobsJob)]
pub(crate) struct JobMessage {
    /// The job id, prefixed with the kind of job.
    #[serde(rename = "ID")]
    pub id: String,
    /// The login of the user who started the job.
    pub owner: String,
    /// A human-readable label.
    pub label: String,
    /// The creation time, in seconds since the Unix epoch.
    pub created_at: i32,
    /// The time of the last update, in seconds since the Unix epoch.
    pub modified_at: i32,
    /// Always true.
    pub auto_start: bool,
    /// The job's only task.
    pub tasks: Vec<TaskMessage>,
}

/// The execution state of a job.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = jobsTask)]
pub(crate) struct TaskMessage {
    /// The task id.
    #[serde(rename = "ID")]
    pub id: String,
    /// The job's id.
    #[serde(rename = "JobID")]
    pub job_id: String,
    /// Queued, Running, Finished, Error or Interrupted.
    pub status: &'static str,
    /// A human-readable progress or error message.
    pub status_message: String,
    /// The code of the error that ended the task, as in `Meta.code`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub error_code: Option<String>,
    /// The login of the user who started the job.
    pub trigger_owner: String,
    /// The start time, in seconds since the Unix epoch.
    pub start_time: i32,
    /// The end time in seconds since the Unix epoch, or 0 if the task has not finished.
    pub end_time: i32,
    /// True until the task has finished.
    pub can_stop: bool,
    /// Always false.
    pub can_pause: bool,
    /// Always true.
    pub has_progress: bool,
    /// The completed fraction, from 0 to 1.
    pub progress: f32,
}

/// The body of `PUT /jobs/user/{JobName}`.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct StartJobRequest {
    /// The job's parameters, as a JSON-encoded object.
    pub json_parameters: String,
}

/// The response to starting a job.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restUserJobResponse)]
pub(crate) struct StartJobResponse {
    /// The job's id.
    pub job_uuid: String,
}

/// A request to stop a job.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = jobsCtrlCommand)]
pub(crate) struct ControlJobRequest {
    /// `Stop` or `Delete`, both of which stop the job. Other commands are rejected.
    pub cmd: String,
    /// The job's id.
    pub job_id: String,
    /// Ignored, because a job has exactly one task.
    pub task_id: String,
}

/// The response to stopping a job.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = jobsCtrlCommandResponse)]
pub(crate) struct ControlJobResponse {
    /// A human-readable confirmation.
    pub msg: String,
}
