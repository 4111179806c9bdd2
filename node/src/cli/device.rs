//! `skep device`: declares a single disk lost.

use clap::{Args, Subcommand};

use super::client::TargetNode;
use super::errors::CliError;
use super::node::print_lost;
use crate::admin_rpc::wire::DeclareDeviceLostRequest;

const AFTER_HELP: &str = "\
Declaring a device lost cannot be undone. Its shards are rebuilt on other devices, and a
repaired or replacement disk joins the cluster as a new device. The command fails if the device
still responds.

Examples:
  skep device lost 7 --config /etc/skep/skep.toml
  skep device lost 7 --yes --config /etc/skep/skep.toml";

/// Declares a device lost.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct DeviceArguments {
    #[command(subcommand)]
    command: DeviceCommand,
}

#[derive(Debug, Subcommand)]
enum DeviceCommand {
    /// Declares an unresponsive device permanently lost, so that its shards are rebuilt elsewhere.
    Lost {
        #[command(flatten)]
        target: TargetNode,
        /// Id of the device, as shown by `skep status`.
        device: u64,
        /// Applies the change; without this flag, the command is a dry run.
        #[arg(long)]
        yes: bool,
    },
}

pub(super) fn run(arguments: &DeviceArguments) -> Result<(), CliError> {
    let DeviceCommand::Lost { target, device, yes } = &arguments.command;
    let request = DeclareDeviceLostRequest { device: *device, confirmed: *yes };
    let reply = target.with_admin(async |admin| {
        admin.ask(async |calls| calls.declare_device_lost(request).await).await
    })?;
    print_lost(&format!("device {device} of node {}", reply.name), *yes);
    Ok(())
}
