//! `skep device`: adds, drains, removes and replaces single disks.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use skep_devices::device_store::adopt;
use skep_ports::ClusterAction;

use crate::cli::action::{MovingArguments, RemovalArguments};
use crate::cli::errors::CliError;
use crate::cli::table::Listing;
use crate::cli::{output, status};

const AFTER_HELP: &str = "\
None of these commands needs a restart. Removing or replacing a device cannot be undone, and is a
dry run without --yes. An empty disk that is mounted in place of a dead one is recognised and
refilled without any command.

Examples:
  skep device add /mnt/disk2
  skep device set-weight 7 2000
  skep device drain 7
  skep device remove 7 --yes
  skep device replace 7 --path /mnt/disk3 --yes";

/// Lists, adds, drains, removes and replaces the disks of running nodes.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct DeviceArguments {
    #[command(subcommand)]
    command: DeviceCommand,
}

#[derive(Debug, Subcommand)]
enum DeviceCommand {
    /// Lists the devices of all nodes.
    List(Listing),
    /// Adds an empty folder as a device. The node remembers it, so its configuration can stay.
    Add {
        /// Absolute path of the folder on the node's machine.
        path: String,
        /// The device's share of the data; by default the size of its file system.
        #[arg(long, value_name = "GIB")]
        weight: Option<u64>,
        /// Name or id of the node; by default the one that is contacted.
        #[arg(long)]
        node: Option<String>,
        #[command(flatten)]
        how: MovingArguments,
    },
    /// Moves all data off a device, which stays in the cluster.
    Drain(ChosenDevice<MovingArguments>),
    /// Returns a drained device to service, or cancels its removal.
    Undrain(ChosenDevice<MovingArguments>),
    /// Changes a device's share of the data.
    SetWeight {
        #[command(flatten)]
        chosen: ChosenDevice<MovingArguments>,
        /// The new weight, which is usually the capacity.
        #[arg(value_name = "GIB")]
        weight: u64,
    },
    /// Removes a device for good. A working one is emptied first, and a dead one is rebuilt.
    Remove(ChosenDevice<RemovalArguments>),
    /// Removes a device, and adds an empty folder that takes over its data under a new id.
    Replace {
        #[command(flatten)]
        chosen: ChosenDevice<RemovalArguments>,
        /// Absolute path of the new folder; by default that of the old device.
        #[arg(long)]
        path: Option<String>,
    },
    /// Removes a dead device like `remove`, but fails if it still responds.
    Lost(ChosenDevice<RemovalArguments>),
    /// Rewrites a damaged `skep-device.json`, or accepts a copy whose original is never used again.
    Adopt {
        /// The folder, on this machine. Run the command as the user that the node runs as.
        path: PathBuf,
    },
}

#[derive(Debug, Args)]
struct ChosenDevice<How: Args> {
    /// Id of the device, as shown by `skep device list`.
    id: u64,
    #[command(flatten)]
    how: How,
}

pub(crate) fn run(arguments: &DeviceArguments) -> Result<(), CliError> {
    match &arguments.command {
        DeviceCommand::List(listing) => status::list(listing, "devices", status::show_devices),
        DeviceCommand::Add { path, weight, node, how } => {
            let (node, path) = (node.clone(), path.clone());
            how.run(&ClusterAction::AddDevice { node, path, weight: *weight })
        }
        DeviceCommand::Drain(ChosenDevice { id, how }) => {
            how.run(&ClusterAction::DrainDevice { device: *id })
        }
        DeviceCommand::Undrain(ChosenDevice { id, how }) => {
            how.run(&ClusterAction::UndrainDevice { device: *id })
        }
        DeviceCommand::SetWeight { chosen: ChosenDevice { id, how }, weight } => {
            how.run(&ClusterAction::SetWeight { device: *id, weight: *weight })
        }
        DeviceCommand::Remove(ChosenDevice { id, how }) => {
            how.run(&ClusterAction::RemoveDevice { device: *id, force: how.force })
        }
        DeviceCommand::Replace { chosen: ChosenDevice { id, how }, path } => {
            let (device, path) = (*id, path.clone());
            how.run(&ClusterAction::ReplaceDevice { device, path, force: how.force })
        }
        DeviceCommand::Adopt { path } => {
            let identity = adopt(path).map_err(|error| CliError::failed(error.to_string()))?;
            output::line(format!(
                "{} is now {identity}; a scrub will look for shards that it lacks",
                path.display()
            ));
            Ok(())
        }
        DeviceCommand::Lost(ChosenDevice { id, how }) => {
            how.run(&ClusterAction::DeclareDeviceLost { device: *id, force: how.force })
        }
    }
}
