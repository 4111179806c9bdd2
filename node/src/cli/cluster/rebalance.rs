//! `skep rebalance`: gives the pools of an earlier release today's layout.

use clap::Args;
use skep_ports::ClusterAction;

use crate::cli::action::MovingArguments;
use crate::cli::errors::CliError;

const AFTER_HELP: &str = "\
A pool from before release 0.4.0 keeps its data where it is until the cluster grows. It protects
itself against the loss of a zone only if it would then be at most two thirds full. This command
does both now, and goes up to four fifths. Other pools do not need it.

Examples:
  skep rebalance --dry-run
  skep rebalance";

/// Spreads the data of an upgraded cluster evenly, so that it survives the loss of a zone.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct RebalanceArguments {
    #[command(flatten)]
    how: MovingArguments,
}

pub(crate) fn run(arguments: &RebalanceArguments) -> Result<(), CliError> {
    arguments.how.run(&ClusterAction::Rebalance {})
}
