//! `skep roll-call`: one short wait of a container that belongs to no cluster.

use std::time::Duration;

use clap::Args;
use skep_cluster::identity::DataFolder;
use skep_cluster::join::client::advertised;
use skep_cluster::join::roll_call::{EmptyNode, RollCall, Verdict};
use tokio::net::TcpListener;
use tokio::time::{Instant, sleep};

use super::join::load_secret;
use crate::backup::lost_data_folder::LostDataFolder;
use crate::cli::errors::CliError;
use crate::cli::{ConfigSource, block_on, output};

/// Between two calls, the entrypoint notices signals, a changed secret and a `skep init`.
const DURATION: Duration = Duration::from_secs(3);
const PAUSE: Duration = Duration::from_millis(250);

/// Answers that this node is empty, and asks the others. The container's entrypoint runs this.
///
/// Prints `join` if a cluster exists, `found` if this node may create one, or what it waits for.
#[derive(Debug, Args)]
#[command(hide = true, after_help = "Example:\n  skep roll-call --peer n1:7100,n2:7100 --founder")]
pub(crate) struct RollCallArguments {
    #[command(flatten)]
    source: ConfigSource,
    /// The RPC address of each node.
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',', required = true)]
    peer: Vec<String>,
    /// Further RPC addresses, which may stand for several nodes.
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',')]
    seed: Vec<String>,
    /// This node creates the cluster if all are empty.
    #[arg(long)]
    founder: bool,
    /// This node counts as empty, because it holds only an unfinished restore.
    #[arg(long)]
    restoring: bool,
}

pub(crate) fn run(arguments: &RollCallArguments) -> Result<(), CliError> {
    let config = arguments.source.load()?;
    if !arguments.restoring {
        LostDataFolder::check(&config).map_err(CliError::failed)?;
        DataFolder::lock(&config.node.data_dir)?.check_vacant()?;
    }
    let secret = load_secret(&config)?;
    let named = |list: &[String]| list.iter().filter(|it| !it.is_empty()).cloned().collect();
    let call = RollCall {
        secret: secret.ok_or_else(|| CliError::usage("seeds need rpc.join_secret_file"))?,
        own: EmptyNode { name: config.node.name.clone(), is_founder: arguments.founder },
        own_address: advertised(config.rpc.advertise.as_ref(), config.rpc.listen),
        peers: named(&arguments.peer),
        seeds: named(&arguments.seed),
    };
    let verdict = block_on(async {
        let listener = TcpListener::bind(config.rpc.listen).await.map_err(|error| {
            CliError::failed(format!("cannot listen on {}: {error}", config.rpc.listen))
        })?;
        tokio::select! {
            verdict = ask_repeatedly(&call) => Ok(verdict),
            never = call.answer(listener) => match never {},
        }
    })?;
    match verdict {
        Verdict::ClusterExists => output::line("join"),
        Verdict::AllEmpty => output::line("found"),
        Verdict::Wait(what) => output::line(format!("waiting for {what}")),
    }
    Ok(())
}

async fn ask_repeatedly(call: &RollCall) -> Verdict {
    let end = Instant::now() + DURATION;
    loop {
        match call.ask_all().await {
            Verdict::Wait(_) if Instant::now() < end => sleep(PAUSE).await,
            verdict => return verdict,
        }
    }
}
