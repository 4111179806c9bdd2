//! `skep raft`: moves the leaders and voters of Raft groups.

use clap::{Args, Subcommand};
use skep_ports::ClusterAction;

use crate::cli::action;
use crate::cli::client::TargetNode;
use crate::cli::errors::CliError;

const AFTER_HELP: &str = "\
The cluster places leaders and voters by itself. It follows these commands in the background, as
soon as that is safe. `skep status` shows the result.

Examples:
  skep raft set-leader system n2 --config skep.toml
  skep raft set-leader system --config skep.toml       let the cluster choose again
  skep raft replace-voter archive n3 --config skep.toml";

/// Moves the leaders and voters of Raft groups.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct RaftArguments {
    #[command(subcommand)]
    command: RaftCommand,
}

#[derive(Debug, Subcommand)]
enum RaftCommand {
    /// Lets a voter lead a group whenever it is online and up to date.
    SetLeader {
        #[command(flatten)]
        target: TargetNode,
        /// Name of a datasource, or `system`. A datasource of that name is `datasource:system`.
        group: String,
        /// Id or name of the node; without it, the cluster chooses.
        node: Option<String>,
    },
    /// Hands a node's vote in a group to another node.
    ReplaceVoter {
        #[command(flatten)]
        target: TargetNode,
        /// Name of a datasource, or `system`. A datasource of that name is `datasource:system`.
        group: String,
        /// Id or name of the node that should stop voting.
        node: String,
    },
}

pub(crate) fn run(arguments: RaftArguments) -> Result<(), CliError> {
    match arguments.command {
        RaftCommand::SetLeader { target, group, node } => {
            action::apply(&target, &ClusterAction::SetLeader { group, node })
        }
        RaftCommand::ReplaceVoter { target, group, node } => {
            action::apply(&target, &ClusterAction::ReplaceVoter { group, node })
        }
    }
}
