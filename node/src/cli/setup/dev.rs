//! `skep dev`: a whole cluster on one machine.

use std::path::PathBuf;

use clap::Args;
use skep_cluster::encryption::AtRest;
use zeroize::Zeroizing;

use crate::cli::errors::CliError;
use crate::cli::{block_on, output};
use crate::dev::{self, DevOptions};
use crate::form::HomeLayout;

const AFTER_HELP: &str = "\
The nodes serve clients on ports P, P+1, and so on, and each other on the ports from P+100. Once
all are ready, DIR/cluster.json lists the nodes, their process ids and the administrator's
credentials. Running the command again with the same DIR restarts the same cluster. A killed node
is not restarted; to start it yourself, run:
  skep node --config DIR/n2/skep.toml

Examples:
  skep dev --nodes 3 --dir /tmp/skep --port 7000
  skep dev --nodes 5 --dir /tmp/skep5 --port 7100 --zones 3 --devices-per-node 2 --profile 3+2
  skep dev --nodes 1 --dir /tmp/skep1 --port 7200 --admin-password 'correct horse'";

/// Runs a local cluster in the foreground, for evaluation and testing.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct DevArguments {
    /// Number of nodes.
    #[arg(
        long,
        default_value_t = 3,
        value_name = "N",
        value_parser = clap::value_parser!(u16).range(1..=64)
    )]
    nodes: u16,
    /// Folder for all of the cluster's files; if it already holds a cluster, that one is restarted.
    #[arg(long, value_name = "DIR")]
    dir: PathBuf,
    /// API port of the first node; the other nodes use the following ports.
    #[arg(
        long,
        default_value_t = 7000,
        value_name = "P",
        value_parser = clap::value_parser!(u16).range(1..)
    )]
    port: u16,
    /// Password of the user admin; generated if omitted. Other users of this machine can see this
    /// argument in the process list.
    #[arg(long, value_name = "PW")]
    admin_password: Option<String>,
    /// Number of zones to spread the nodes over.
    #[arg(
        long,
        default_value_t = 1,
        value_name = "Z",
        value_parser = clap::value_parser!(u16).range(1..=64)
    )]
    zones: u16,
    /// Number of devices (data directories) per node.
    #[arg(
        long,
        default_value_t = 1,
        value_name = "D",
        value_parser = clap::value_parser!(u16).range(1..=16)
    )]
    devices_per_node: u16,
    /// Redundancy profile, auto or K+M; applies only to a new cluster.
    #[arg(long, default_value = "auto", value_name = "PROFILE", value_parser = profile_text)]
    profile: String,
    /// Frees the space of deleted files after this time (such as 2s, 10m or 12h) instead of one
    /// day; applies only to a new cluster.
    #[arg(long, value_name = "TIME", value_parser = grace)]
    collect_after: Option<u64>,
    /// Rebuilds the data of a silent node or device after this time instead of 15m; applies only
    /// to a new cluster.
    #[arg(long, value_name = "TIME", value_parser = silence)]
    rebuild_after: Option<u64>,
    /// Spreads the users' homes over several Raft groups; applies only to a new cluster.
    #[arg(long)]
    spread: bool,
    /// Encrypts all that a new cluster stores. An encrypted cluster stays so without this flag.
    #[arg(long)]
    encrypt: bool,
}

fn silence(text: &str) -> Result<u64, String> {
    match crate::cli::amount::age(text)? {
        seconds @ 1..=31_536_000 => Ok(seconds),
        _ => Err("the time must be between 1s and 365d".to_owned()),
    }
}

fn grace(text: &str) -> Result<u64, String> {
    match crate::cli::amount::age(text)? {
        0 => Err("contents must be kept for at least 1s, so that reads in progress can finish"
            .to_owned()),
        seconds => Ok(seconds),
    }
}

fn profile_text(text: &str) -> Result<String, String> {
    super::init::profile(text).map(|_choice| text.to_owned())
}

pub(crate) fn run(arguments: &DevArguments) -> Result<(), CliError> {
    let options = DevOptions {
        nodes: arguments.nodes,
        dir: arguments.dir.clone(),
        port: arguments.port,
        admin_password: arguments.admin_password.clone().map(Zeroizing::new),
        zones: arguments.zones,
        devices_per_node: arguments.devices_per_node,
        profile: arguments.profile.clone(),
        collect_after_seconds: arguments.collect_after,
        rebuild_after_seconds: arguments.rebuild_after,
        homes: if arguments.spread { HomeLayout::Spread } else { HomeLayout::OneGroup },
        at_rest: AtRest::encrypted_if(arguments.encrypt),
    };
    // This must run on the main thread, because the kernel terminates the nodes when the thread
    // that spawned them exits.
    block_on(async {
        dev::run(&options, &|text| output::line(text))
            .await
            .map_err(|error| CliError::failed(error.to_string()))
    })
}
