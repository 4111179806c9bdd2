//! The subcommands of `skep node`, which drain, remove and rearrange the nodes of a cluster.

use clap::{Args, Subcommand};
use skep_ports::ClusterAction;

use super::ok_to_stop::{self, OkToStopArguments};
use crate::cli::action::{MovingArguments, RemovalArguments};
use crate::cli::errors::CliError;
use crate::cli::setup::ready;
use crate::cli::table::Listing;
use crate::cli::{ConfigSource, status};

const REMOVE_AFTER_HELP: &str = "\
A node that responds is emptied first, and must keep running until it has left `skep status`. The
data of a dead node is rebuilt on the others. This cannot be undone: to reuse the machine, empty
its folders and join it as a new node.

If a majority of the nodes is gone, recover the groups first: see `skep recover --help`.

Examples:
  skep node remove n4
  skep node remove n4 --yes";

const REPLACE_AFTER_HELP: &str = "\
The next new node that brings a device is the successor. It may take the old name, and gets a new
id. Until then, the other nodes restore as much redundancy as they have room for. If no successor
will come, run `skep node forget`, first with --dry-run. Both show the progress only with --wait.

Examples:
  skep node replace n3
  skep node replace n3 --yes";

#[derive(Debug, Subcommand)]
pub(crate) enum NodeCommand {
    /// Lists the nodes.
    List(Listing),
    OkToStop(OkToStopArguments),
    /// Succeeds if the configured node is ready for requests, as its /readyz says.
    Ready(ConfigSource),
    /// Moves all data and votes off a node, which keeps serving clients.
    Drain(ChosenNode<MovingArguments>),
    /// Returns a drained node to service, or cancels its removal.
    Undrain(ChosenNode<MovingArguments>),
    /// Removes a node for good, whether it is running or dead.
    #[command(after_help = REMOVE_AFTER_HELP)]
    Remove(ChosenNode<RemovalArguments>),
    /// Removes a dead node like `remove`, but fails if it still responds.
    Lost(ChosenNode<RemovalArguments>),
    /// Removes a dead node, frees its name, and keeps the profiles until a successor has joined.
    #[command(after_help = REPLACE_AFTER_HELP)]
    Replace(ChosenNode<RemovalArguments>),
    /// Takes a removed node off the list in the status, and stops waiting for its successor.
    Forget(ChosenNode<MovingArguments>),
    /// Assigns a node to another zone. The zone in its configuration counts only when it joins.
    SetZone {
        #[command(flatten)]
        chosen: ChosenNode<MovingArguments>,
        /// Name of the zone, such as a rack or a site.
        zone: String,
    },
}

#[derive(Debug, Args)]
pub(crate) struct ChosenNode<How: Args> {
    /// Id or name of the node, as shown by `skep node list`.
    node: String,
    #[command(flatten)]
    how: How,
}

pub(crate) fn run(command: &NodeCommand) -> Result<(), CliError> {
    match command {
        NodeCommand::List(listing) => status::list(listing, "nodes", status::show_nodes),
        NodeCommand::OkToStop(arguments) => ok_to_stop::run(arguments),
        NodeCommand::Ready(source) => ready::run(source),
        NodeCommand::Drain(ChosenNode { node, how }) => {
            how.run(&ClusterAction::DrainNode { node: node.clone() })
        }
        NodeCommand::Undrain(ChosenNode { node, how }) => {
            how.run(&ClusterAction::UndrainNode { node: node.clone() })
        }
        NodeCommand::Remove(ChosenNode { node, how }) => {
            how.run(&ClusterAction::RemoveNode { node: node.clone(), force: how.force })
        }
        NodeCommand::Lost(ChosenNode { node, how }) => {
            how.run(&ClusterAction::DeclareNodeLost { node: node.clone(), force: how.force })
        }
        NodeCommand::Replace(ChosenNode { node, how }) => how.replace_node(node),
        NodeCommand::Forget(ChosenNode { node, how }) => how.forget_node(node),
        NodeCommand::SetZone { chosen: ChosenNode { node, how }, zone } => {
            how.run(&ClusterAction::SetZone { node: node.clone(), zone: zone.clone() })
        }
    }
}
