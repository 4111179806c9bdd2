//! `skep node ok-to-stop`: says whether the cluster keeps serving everything without a node.

use std::time::{Duration, Instant};

use clap::Args;
use serde_json::json;
use skep_cluster::admin_wire::CheckStopRequest;
use skep_cluster::cluster_actions::UNFINISHED;
use skep_cluster::status::details::CANNOT_RESTART;

use crate::cli::client::{Admin, TargetNode};
use crate::cli::errors::CliError;
use crate::cli::{output, status};

const AFTER_HELP: &str = "\
The command changes nothing and reserves nothing, so stop only one node after each success. It
never succeeds in a cluster of one or two nodes, and does not wait there.

Examples:
  skep node ok-to-stop --wait 600 && systemctl restart skep
  skep node ok-to-stop n3 --json";

const RETRY_PAUSE: Duration = Duration::from_secs(1);

const TOO_SMALL: &str = "a cluster of one or two nodes is unavailable during a restart; if you \
                         accept that, stop the node without this check";

/// Succeeds if every group keeps its quorum and every file stays readable without a node.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct OkToStopArguments {
    /// Id or name of the node; by default the configured node.
    node: Option<String>,
    #[command(flatten)]
    target: TargetNode,
    /// Repeats the check until it succeeds, for at most this long, such as 600 (seconds) or 10m.
    #[arg(long, value_name = "TIME", default_value_t = 0, value_parser = seconds)]
    wait: u64,
    /// Prints a JSON object instead of a sentence.
    #[arg(long)]
    json: bool,
}

fn seconds(text: &str) -> Result<u64, String> {
    text.parse().or_else(|_has_unit| crate::cli::amount::age(text))
}

pub(crate) fn run(arguments: &OkToStopArguments) -> Result<(), CliError> {
    let node = match &arguments.node {
        Some(node) => node.clone(),
        None => arguments.target.configured_id()?.to_string(),
    };
    let started = Instant::now();
    let obstacles = arguments.target.with_admin(async |admin| {
        loop {
            let mut found = check(&admin, &node).await;
            // A removed node is refused every call, so waiting is useless. Nothing depends on it.
            if found.as_ref().is_err_and(|error| error.is_removal) {
                let is_own = arguments.target.is_only_about(&node)?;
                return if is_own { Ok(Vec::new()) } else { found };
            }
            if let Ok([progress]) = found.as_deref()
                && progress.starts_with(UNFINISHED)
            {
                output::note(progress);
                continue;
            }
            if let Ok(obstacles) = &mut found
                && !obstacles.is_empty()
                && is_too_small(&admin).await
            {
                if !obstacles.iter().any(|obstacle| obstacle.contains(CANNOT_RESTART)) {
                    obstacles.push(TOO_SMALL.to_owned());
                }
                return found;
            }
            let is_final = found.as_ref().map_or_else(CliError::is_not_found, Vec::is_empty);
            if is_final || started.elapsed().as_secs() >= arguments.wait {
                return found;
            }
            tokio::time::sleep(RETRY_PAUSE).await;
        }
    })?;
    let is_ok = obstacles.is_empty();
    if arguments.json {
        output::line(json!({"node": node, "ok": is_ok, "obstacles": obstacles}).to_string());
    } else if is_ok {
        output::line(format!("node {node} may be stopped"));
    }
    is_ok.then_some(()).ok_or_else(|| {
        CliError::failed(format!("do not stop node {node} now:\n  {}", obstacles.join("\n  ")))
    })
}

async fn check(admin: &Admin, node: &str) -> Result<Vec<String>, CliError> {
    let request = CheckStopRequest { node: node.to_owned() };
    Ok(admin.ask(async |calls| calls.check_stop(request).await).await?.obstacles)
}

/// Returns true if the cluster is known to have fewer than three nodes, so that waiting is useless.
async fn is_too_small(admin: &Admin) -> bool {
    let status = status::status(admin).await.and_then(|json| status::parse(&json));
    status.is_ok_and(|status| status["nodes"].as_array().is_some_and(|nodes| nodes.len() < 3))
}
