//! `skep backup status`: shows the last good backup, the schedule and the runs in progress.

use std::time::Duration;

use clap::Args;
use serde_json::Value;
use skep_cluster::status::backup_writer::WRITER_REMOVED;
use skep_ports::BackupStatus;

use super::display::{describe, moment};
use crate::cli::client::{Admin, TargetNode};
use crate::cli::errors::CliError;
use crate::cli::{amount, output, status};

const INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug, Args)]
pub(super) struct BackupStatusArguments {
    #[command(flatten)]
    node: TargetNode,
    /// Repeats the output until no backup is running.
    #[arg(long)]
    watch: bool,
    /// Prints a JSON object instead of text.
    #[arg(long)]
    json: bool,
}

impl BackupStatusArguments {
    pub(super) fn run(&self) -> Result<(), CliError> {
        self.node.with_admin(async |admin| {
            loop {
                let found = fetch(&admin).await?;
                match self.json {
                    true => output::line(serde_json::json!(found).to_string()),
                    false => show(&found),
                }
                if !self.watch || found.running.is_empty() {
                    return Ok(());
                }
                tokio::time::sleep(INTERVAL).await;
            }
        })
    }
}

pub(super) async fn fetch(admin: &Admin) -> Result<BackupStatus, CliError> {
    Ok(within(&status::parse(&status::status(admin).await?)?))
}

/// Returns the backups in the status of a cluster.
pub(in crate::cli) fn within(cluster: &Value) -> BackupStatus {
    serde_json::from_value(cluster["backup"].clone()).unwrap_or_default()
}

pub(in crate::cli) fn show(status: &BackupStatus) {
    let last = status.last_success_at.map_or_else(|| "none".to_owned(), moment);
    let error = status.schedule.as_ref().and_then(|it| it.last_error.as_deref());
    let has_stopped = error == Some(WRITER_REMOVED);
    let plan = status.schedule.as_ref().map(|it| {
        if has_stopped {
            return format!("the backups to {} have stopped: {WRITER_REMOVED}", it.target);
        }
        let (every, next) = (amount::age_text(it.every_seconds), moment(it.next_at));
        let node = it.node.map(|node| format!(" on node {node}")).unwrap_or_default();
        format!("every {every} to {}{node}, next at {next}", it.target)
    });
    let plan = plan.as_deref().unwrap_or("no schedule");
    output::line(format!("last good off-site backup: {last}; {plan}"));
    if let Some(error) = error.filter(|_| !has_stopped) {
        output::line(format!("the last run failed: {error}"));
    }
    for run in &status.running {
        let step = describe(&run.step, run.done_bytes, run.total_bytes);
        output::line(format!("backing up to {}, {step}", run.target));
    }
}
