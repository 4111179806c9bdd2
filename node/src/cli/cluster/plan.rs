//! `skep plan`: shows the layout of a cluster before and after changes of its hardware.
//!
//! Invariant: it changes nothing, and takes the layout from [`skep_placement::pool_layout`], as the
//! placement worker does.

mod changes;
mod description;
mod disk_list;
mod margin;
mod model;
mod outlook;
mod report;
mod running;

use std::path::PathBuf;

use clap::Args;

use crate::cli::client::Admin;
use crate::cli::errors::CliError;
use crate::cli::{ConfigSource, block_on, key_value, output, status};
use changes::Changes;
use model::ClusterModel;
use outlook::Plan;

const AFTER_HELP: &str = "\
FILE describes a cluster whose nodes have joined in this order. Only `disks` is required:
  profile = \"auto\"
  stored = \"40 TB\"         # the size of all files, without parity
  [[node]]
  count = 3                # or one node with a `name`; the default names are n1, n2, …
  zone = \"a\"
  disks = [\"4x16TB\", \"8 TB\"]

Sizes need a unit. 16T and 16 TB are decimal, as on a disk's label; 14.5TiB is binary. Each change
can be repeated, and all are made at once.

Examples:
  skep plan cluster.toml
  skep plan cluster.toml --profile 4+2 --json
  skep plan --add-node 4x16TB,zone=b
  skep plan --add-disk n1=2x16TB --remove-node n3";

/// Shows the profile, the room and what may fail, before and after changes. It changes nothing.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct PlanArguments {
    /// A TOML file that describes the cluster. Without it, the running cluster is asked.
    #[arg(value_name = "FILE")]
    file: Option<PathBuf>,
    /// The configuration file of a node of the running cluster.
    #[arg(long, value_name = "FILE", env = "SKEP_CONFIG", hide_env_values = true)]
    config: Option<PathBuf>,
    /// Overrides a configuration key from the file or the environment; can be repeated.
    #[arg(long, value_name = "SECTION.KEY=VALUE", value_parser = key_value)]
    #[arg(conflicts_with = "file")]
    set: Vec<(String, String)>,
    /// Contacts the node at this RPC address instead of the configured node.
    #[arg(long, value_name = "HOST:PORT", conflicts_with = "file")]
    address: Option<String>,
    #[command(flatten)]
    changes: Changes,
    /// Prints a JSON object instead of text.
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(arguments: &PlanArguments) -> Result<(), CliError> {
    let plan = Plan::new(cluster(arguments)?, &arguments.changes).map_err(CliError::usage)?;
    if arguments.json {
        output::line(report::json(&plan).to_string());
    } else {
        for line in report::lines(&plan) {
            output::line(line.replace(char::is_control, "?"));
        }
    }
    Ok(())
}

fn cluster(arguments: &PlanArguments) -> Result<ClusterModel, CliError> {
    // The environment may name a configuration for all commands, and a description overrides it.
    let is_given = |config: &PathBuf| std::env::var_os("SKEP_CONFIG") != Some(config.into());
    match (&arguments.file, &arguments.config) {
        (Some(file), config) if !config.as_ref().is_some_and(is_given) => description::read(file),
        (None, config) => {
            let config =
                ConfigSource { config: config.clone(), set: arguments.set.clone() }.load()?;
            let address = arguments.address.clone();
            let json = block_on(async { status::status(&Admin::of(&config, address)?).await })?;
            running::model(&json).map_err(CliError::failed)
        }
        _ => Err(CliError::usage("name either a file that describes a cluster, or --config")),
    }
}

#[cfg(test)]
mod tests;
