//! `skep node`: runs a node until it receives a signal, or declares another node lost.

use std::path::PathBuf;

use clap::{Args, Subcommand};

use super::client::TargetNode;
use super::errors::CliError;
use super::{ConfigSource, key_value, output};
use crate::admin_rpc::wire::DeclareNodeLostRequest;
use crate::node::{Node, RunError};

const AFTER_HELP: &str = "\
The node runs in the foreground and logs to standard error. On SIGTERM or Ctrl-C it reports that
it is not ready, transfers its leaderships, finishes the requests in progress, and exits. A
second signal makes it exit immediately; acknowledged writes are never lost.

Examples:
  skep node --config /etc/skep/skep.toml
  skep node --config /etc/skep/skep.toml --log-level debug --log-format json
  SKEP_MEMORY_BUDGET_MIB=512 skep node --config /etc/skep/skep.toml
  skep node lost n4 --config /etc/skep/skep.toml";

const LOST_AFTER_HELP: &str = "\
The lost node's data is rebuilt on the remaining nodes, which also take over its groups. From
then on, the number of remaining nodes determines how files are spread. This cannot be undone:
to reuse the machine, join it as a new node. The command fails if the node still responds.

If a majority of the nodes is gone, recover the groups first: see `skep recover --help`.

Examples:
  skep node lost n4 --config /etc/skep/skep.toml
  skep node lost n4 --yes --config /etc/skep/skep.toml";

/// The stack size of runtime threads. Unoptimised builds need more than the default 2 MiB, and
/// unused stack costs no memory.
const STACK_BYTES: usize = 16 << 20;

/// Runs a node that was set up by `skep init` or `skep join`, or declares another node lost.
#[derive(Debug, Args)]
#[command(
    after_help = AFTER_HELP,
    args_conflicts_with_subcommands = true,
    subcommand_negates_reqs = true
)]
pub(super) struct NodeArguments {
    #[command(subcommand)]
    command: Option<NodeCommand>,
    #[command(flatten)]
    run: RunArguments,
}

#[derive(Debug, Subcommand)]
enum NodeCommand {
    /// Declares an unresponsive node permanently lost, so that the cluster stops waiting for it and
    /// rebuilds its shards elsewhere.
    #[command(after_help = LOST_AFTER_HELP)]
    Lost {
        #[command(flatten)]
        target: TargetNode,
        /// Name or id of the lost node, as shown by `skep status`.
        #[arg(value_name = "NAME")]
        node: String,
        /// Applies the change; without this flag, the command is a dry run.
        #[arg(long)]
        yes: bool,
    },
}

#[derive(Debug, Args)]
struct RunArguments {
    /// The node's configuration file; `skep config example` prints a template.
    #[arg(long, value_name = "FILE", env = "SKEP_CONFIG", hide_env_values = true)]
    config: Option<PathBuf>,
    /// Overrides a configuration key from the file or the environment; can be repeated.
    #[arg(long = "set", value_name = "SECTION.KEY=VALUE", value_parser = key_value)]
    set: Vec<(String, String)>,
    /// Log level; short for --set log.level=LEVEL.
    #[arg(long, value_name = "LEVEL")]
    log_level: Option<String>,
    /// Log format, text or json; short for --set log.format=FORMAT.
    #[arg(long, value_name = "FORMAT")]
    log_format: Option<String>,
    /// Exits when this parent process exits (set by `skep dev`).
    #[arg(long, hide = true, value_name = "PID")]
    end_with: Option<u32>,
}

pub(super) fn run(arguments: &NodeArguments) -> Result<(), CliError> {
    match &arguments.command {
        Some(NodeCommand::Lost { target, node, yes }) => declare_lost(target, node, *yes),
        None => run_node(&arguments.run),
    }
}

fn declare_lost(target: &TargetNode, node: &str, yes: bool) -> Result<(), CliError> {
    let request = DeclareNodeLostRequest { node: node.to_owned(), confirmed: yes };
    let reply = target.with_admin(async |admin| {
        admin.ask(async |calls| calls.declare_node_lost(request).await).await
    })?;
    let devices = reply.devices.iter().map(ToString::to_string).collect::<Vec<_>>().join(", ");
    print_lost(&format!("node {} ({}) with its devices ({devices})", reply.node, reply.name), yes);
    Ok(())
}

/// Prints what was declared lost, or what would be in a dry run.
pub(super) fn print_lost(what: &str, is_done: bool) {
    if is_done {
        output::line(format!(
            "{what} is declared lost; `skep status` shows the progress of the repair"
        ));
    } else {
        output::line(format!("{what} would be declared permanently lost"));
        output::note(
            "nothing was changed; if it is permanently gone, run the command again with --yes",
        );
    }
}

fn run_node(arguments: &RunArguments) -> Result<(), CliError> {
    if let Some(parent) = arguments.end_with {
        end_with(parent)?;
    }
    crate::failpoints::arm().map_err(CliError::usage)?;
    let config = arguments
        .config
        .clone()
        .ok_or_else(|| CliError::usage("specify the node's configuration file with --config"))?;
    let mut source = ConfigSource { config, set: arguments.set.clone() };
    for (key, value) in [("log.level", &arguments.log_level), ("log.format", &arguments.log_format)]
    {
        source.set.extend(value.iter().map(|value| (key.to_owned(), value.clone())));
    }
    let config = source.load()?;
    crate::telemetry::init_logging(&config.log)
        .map_err(|error| CliError::usage(error.to_string()))?;
    let runtime = tokio::runtime::Builder::new_multi_thread()
        .enable_all()
        .thread_name("skep")
        .thread_stack_size(STACK_BYTES)
        .build();
    let runtime = runtime
        .map_err(|error| CliError::failed(format!("cannot start the async runtime: {error}")))?;
    runtime.block_on(async {
        loop {
            let node = Node::start(config.clone())
                .await
                .map_err(|error| CliError::failed(error.to_string()))?;
            match node.run_until_signal().await {
                // Restart with a higher boot number, which the cluster has not seen yet.
                Err(RunError::Superseded) => {}
                ended => return ended.map_err(|error| CliError::failed(error.to_string())),
            }
        }
    })
}

/// Asks the kernel to terminate this process when its parent exits for any reason.
fn end_with(parent: u32) -> Result<(), CliError> {
    let set = rustix::process::set_parent_process_death_signal(Some(rustix::process::Signal::TERM));
    set.map_err(|error| CliError::failed(format!("cannot watch the parent process: {error}")))?;
    let is_there = rustix::process::getppid()
        .is_some_and(|found| u32::try_from(found.as_raw_nonzero().get()) == Ok(parent));
    // The parent may have exited before the death signal was set.
    if is_there { Ok(()) } else { Err(CliError::failed("the parent process has exited")) }
}
