//! `skep scrub`: checks all stored data now.

use std::time::Duration;

use clap::Args;
use serde::Deserialize;
use serde_json::Value;
use skep_cluster::admin_wire::StatusRequest;
use skep_ports::{ActionMode, ClusterAction, ScrubStatus};

use crate::cli::client::{Admin, TargetNode};
use crate::cli::errors::CliError;
use crate::cli::{action, output};

const INTERVAL: Duration = Duration::from_millis(500);

const AFTER_HELP: &str = "\
The cluster does this by itself, slowly, once in `scrub.period_seconds`. This command starts over
at full speed; `skep worker throttle scrub` limits it. Whatever is wrong is queued for repair.

Examples:
  skep scrub --wait";

/// Reads every shard and compares all replicas of the metadata now.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct ScrubArguments {
    #[command(flatten)]
    target: TargetNode,
    /// Waits until everything is checked, and prints the findings.
    #[arg(long)]
    wait: bool,
}

pub(crate) fn run(arguments: &ScrubArguments) -> Result<(), CliError> {
    arguments.target.with_admin(async |admin| {
        action::send(&admin, &ClusterAction::Scrub {}, ActionMode::Apply).await?;
        if !arguments.wait {
            output::note("`skep status` shows the progress and the findings");
            return Ok(());
        }
        let status = follow(&admin).await?;
        show(&status);
        for warning in status["warnings"].as_array().into_iter().flatten().filter_map(Value::as_str)
        {
            output::line(format!("warning: {}", warning.replace(char::is_control, "?")));
        }
        Ok(())
    })
}

/// Shows the progress, and returns the first status in which nothing is pending.
async fn follow(admin: &Admin) -> Result<Value, CliError> {
    let bar = output::permille_bar();
    loop {
        tokio::time::sleep(INTERVAL).await;
        let reply = admin.ask(async |calls| calls.status(StatusRequest {}).await).await?;
        let status: Value = serde_json::from_str(&reply.json).unwrap_or_default();
        let scrubs = scrubs(&status);
        if !scrubs.is_empty() && !scrubs.iter().any(|scrub| scrub.pending) {
            bar.finish_and_clear();
            return Ok(status);
        }
        bar.set_length(scrubs.iter().map(|scrub| scrub.total_bytes).sum());
        bar.set_position(scrubs.iter().map(|scrub| scrub.done_bytes).sum());
    }
}

fn scrubs(status: &Value) -> Vec<ScrubStatus> {
    Vec::deserialize(&status["scrubs"]).unwrap_or_default()
}

/// Prints the section of `skep status` about the scrub.
pub(crate) fn show(status: &Value) {
    let row = |scrub: ScrubStatus| {
        vec![
            scrub.group.to_string(),
            scrub.equal_replicas.to_string(),
            scrub.passes.to_string(),
            format!("{} of {}", output::bytes(scrub.done_bytes), output::bytes(scrub.total_bytes)),
            scrub.damaged_shards.to_string(),
            scrub.absent_shards.to_string(),
            scrub.unread_shards.to_string(),
        ]
    };
    let begun = scrubs(status).into_iter().filter(|scrub| scrub.passes + scrub.compared_index > 0);
    output::heading("scrub");
    let header = ["group", "equal replicas", "pass", "read", "damaged shards", "absent", "unread"];
    output::table(&header, begun.map(row).collect(), "none was due yet");
}
