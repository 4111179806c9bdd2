//! `skep upgrade`: shows, holds and finishes a rolling upgrade.

use clap::{Args, Subcommand};
use skep_cluster::admin_wire::{UpgradeRequest, UpgradeStep};
use skep_cluster::upgrade::{MemberLevels, UpgradeStatus};
use skep_metadata::level::Level;

use super::first_format::{self, FirstFormatArguments};
use crate::cli::client::TargetNode;
use crate::cli::errors::CliError;
use crate::cli::output;

const AFTER_HELP: &str = "\
To upgrade, install the new release and restart the nodes one by one. The cluster stays at the
level of the old release until all nodes have run the new one for five minutes. Until the level
has risen, you can go back by installing the old release. Afterwards only a backup leads back.

Examples:
  skep upgrade hold
  skep upgrade status --json | jq .finished
  skep upgrade finish";

/// Shows, holds or finishes an upgrade to a new release.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct UpgradeArguments {
    #[command(subcommand)]
    command: UpgradeCommand,
}

#[derive(Debug, Subcommand)]
enum UpgradeCommand {
    /// Shows the level of the cluster, the release of each node, and the next step.
    Status(StepArguments),
    /// Keeps the cluster at its level until `skep upgrade finish`, so that you can go back.
    Hold(StepArguments),
    /// Raises the level now, and ends a hold. The old release cannot run afterwards.
    Finish(StepArguments),
    /// Converts a stopped cluster whose folders have format 1, from before release 0.1.0.
    FirstFormat(FirstFormatArguments),
}

#[derive(Debug, Args)]
struct StepArguments {
    #[command(flatten)]
    target: TargetNode,
    /// Prints a JSON object instead of a table.
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(arguments: &UpgradeArguments) -> Result<(), CliError> {
    let (step, StepArguments { target, json }) = match &arguments.command {
        UpgradeCommand::Status(arguments) => (UpgradeStep::Status, arguments),
        UpgradeCommand::Hold(arguments) => (UpgradeStep::Hold, arguments),
        UpgradeCommand::Finish(arguments) => (UpgradeStep::Finish, arguments),
        UpgradeCommand::FirstFormat(arguments) => return first_format::run(arguments),
    };
    let request = UpgradeRequest { step: step.into() };
    let reply = target
        .with_admin(async |admin| admin.ask(async |calls| calls.upgrade(request).await).await)?;
    if *json {
        output::line(reply.json);
        return Ok(());
    }
    let status = serde_json::from_str(&reply.json)
        .map_err(|error| CliError::failed(format!("cannot read the node's reply: {error}")))?;
    show(&status);
    Ok(())
}

fn show(status: &UpgradeStatus) {
    output::line(format!("The cluster is at level {} of {}.", status.level, status.newest_level));
    output::line(summary(status));
    let row = |node: &MemberLevels| {
        let folder = node.folder_level.map_or_else(|| "?".to_owned(), |level| level.to_string());
        let supported = node.supported_level.to_string();
        vec![node.id.to_string(), node.name.clone(), node.version.clone(), supported, folder]
    };
    output::heading("Nodes");
    let header = ["id", "name", "version", "supports level", "folder level"];
    output::table(&header, status.nodes.iter().map(row).collect(), "none");
    if status.nodes.iter().any(|node| node.folder_level.is_none()) {
        output::line("  ? means that the node is down, or runs release 0.1.0.");
    }
    if !status.obstacles.is_empty() {
        output::heading("Before the level can rise");
        status.obstacles.iter().for_each(|obstacle| output::line(format!("  {obstacle}")));
    }
}

fn summary(status: &UpgradeStatus) -> &'static str {
    let is_served = Level(status.level).check_served().is_ok();
    match status {
        UpgradeStatus { finished: true, held: false, .. } => "No upgrade is left to finish.",
        UpgradeStatus { finished: true, .. } => {
            "Releases below this level cannot run. The next upgrade is held until `skep upgrade \
             finish`."
        }
        UpgradeStatus { finishing: true, .. } => {
            "The level has begun to rise, so you cannot go back. Run `skep upgrade finish`."
        }
        UpgradeStatus { held: true, .. } if is_served => {
            "The level is held. You can go back to the old release until `skep upgrade finish`."
        }
        UpgradeStatus { held: true, .. } => {
            "The level is held, and this release serves no clients at it. Run `skep upgrade \
             finish`, or stop all nodes and go back to the old release."
        }
        UpgradeStatus { .. } if !is_served => {
            "This release serves no clients at this level. It rises as soon as all nodes answer."
        }
        UpgradeStatus { .. } => {
            "The level rises once all nodes have run the new release for five minutes. To keep the \
             way back open, run `skep upgrade hold`."
        }
    }
}
