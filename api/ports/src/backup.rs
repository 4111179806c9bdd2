//! The status of the cluster's off-site backups.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The status of the off-site backups.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BackupStatus {
    /// The time of the state that the last good backup holds, in seconds since the Unix epoch.
    pub last_success_at: Option<u64>,
    /// The schedule, if there is one.
    pub schedule: Option<BackupScheduleStatus>,
    /// The runs in progress.
    pub running: Vec<RunningBackupStatus>,
}

/// The schedule of the off-site backups.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct BackupScheduleStatus {
    /// The folder or bucket.
    pub target: String,
    /// The node that has the folder. A bucket is written by the system group's leader.
    pub node: Option<u64>,
    /// The time between runs.
    pub every_seconds: u64,
    /// The time of the next run, in seconds since the Unix epoch.
    pub next_at: u64,
    /// The error of the last run, if it failed, or the reason why no run can start.
    pub last_error: Option<String>,
}

/// The progress of one backup.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
pub struct RunningBackupStatus {
    /// The folder or bucket.
    pub target: String,
    /// The current step, in words.
    pub step: String,
    /// The bytes that the step has handled.
    pub done_bytes: u64,
    /// The size of the step, or 0 if it is not known.
    pub total_bytes: u64,
}
