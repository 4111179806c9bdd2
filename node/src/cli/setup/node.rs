//! `skep node`: runs a node until it receives a signal.

use clap::Args;
use skep_cluster::node_errors::RunError;

use crate::cli::ConfigSource;
use crate::cli::cluster::node_change;
use crate::cli::cluster::node_change::NodeCommand;
use crate::cli::errors::CliError;
use crate::node::Node;

const AFTER_HELP: &str = "\
The node runs in the foreground and logs to standard error. On SIGTERM or Ctrl-C it reports that
it is not ready, transfers its leaderships, finishes the requests in progress, and exits. A
second signal makes it exit immediately; acknowledged writes are never lost. SIGHUP reloads the
HTTPS certificate.

Examples:
  skep node
  skep node --log-level debug --log-format json
  SKEP_MEMORY_BUDGET_MIB=512 skep node
  skep node drain n4
  skep node remove n4 --yes";

/// The stack size of runtime threads. Unoptimised builds need more than the default 2 MiB, and
/// unused stack costs no memory.
const STACK_BYTES: usize = 16 << 20;

/// Runs a node that was set up by `skep init` or `skep join`, or lists, drains or removes nodes.
#[derive(Debug, Args)]
#[command(
    after_help = AFTER_HELP,
    args_conflicts_with_subcommands = true,
    subcommand_negates_reqs = true
)]
pub(crate) struct NodeArguments {
    #[command(subcommand)]
    command: Option<NodeCommand>,
    #[command(flatten)]
    run: RunArguments,
}

#[derive(Debug, Args)]
struct RunArguments {
    #[command(flatten)]
    source: ConfigSource,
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

pub(crate) fn run(arguments: &NodeArguments) -> Result<(), CliError> {
    match &arguments.command {
        Some(command) => node_change::run(command),
        None => run_node(&arguments.run),
    }
}

fn run_node(arguments: &RunArguments) -> Result<(), CliError> {
    if let Some(parent) = arguments.end_with {
        end_with(parent)?;
    }
    crate::failpoints::arm().map_err(CliError::usage)?;
    let mut source = arguments.source.clone();
    for (key, value) in [("log.level", &arguments.log_level), ("log.format", &arguments.log_format)]
    {
        source.set.extend(value.iter().map(|value| (key.to_owned(), value.clone())));
    }
    let config = source.load()?;
    skep_heap::keep_at_most(config.memory.kept_bytes())
        .map_err(|error| CliError::failed(format!("cannot start the heap's thread: {error}")))?;
    crate::telemetry::log_queue::start()
        .map_err(|error| CliError::failed(format!("cannot start the log's thread: {error}")))?;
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
