//! `skep worker`: shows, pauses and throttles background work.

use std::time::Duration;

use clap::{Args, Subcommand};
use indicatif::HumanDuration;
use serde::Deserialize;
use serde_json::{Value, json};
use skep_ports::{ActionMode, ClusterAction, WorkerStatus};
use skep_raft::workers::WorkUnit;

use super::progress::{self, BackgroundWork};
use crate::cli::client::TargetNode;
use crate::cli::errors::CliError;
use crate::cli::{action, amount, output};

const AFTER_HELP: &str = "\
Every node runs every worker. Pauses and limits apply to all nodes and survive restarts. A worker
that is paused first finishes the piece of work that it has begun.

Examples:
  skep worker list
  skep worker pause move
  skep worker resume move
  skep worker throttle move 20MiB";

/// Shows, pauses and throttles the workers that move, repair, check and clean up data.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct WorkerArguments {
    #[command(subcommand)]
    command: WorkerCommand,
}

#[derive(Debug, Subcommand)]
enum WorkerCommand {
    /// Lists every worker on every node.
    List {
        #[command(flatten)]
        target: TargetNode,
        /// Prints JSON instead of a table.
        #[arg(long)]
        json: bool,
    },
    /// Pauses a worker on all nodes.
    Pause(ChosenWorker),
    /// Lets a paused worker continue.
    Resume(ChosenWorker),
    /// Limits the rate of a worker on each node.
    Throttle {
        #[command(flatten)]
        worker: ChosenWorker,
        /// Bytes or items per second, such as 20MiB or 500; or `none`, or `default`.
        rate: String,
    },
}

#[derive(Debug, Args)]
struct ChosenWorker {
    #[command(flatten)]
    target: TargetNode,
    /// Name of the worker, as shown by `skep worker list`.
    name: String,
}

impl ChosenWorker {
    fn send(&self, action: impl FnOnce(String) -> ClusterAction) -> Result<(), CliError> {
        let action = action(self.name.clone());
        self.target.with_admin(async |admin| action::send(&admin, &action, ActionMode::Apply).await)
    }
}

pub(crate) fn run(arguments: &WorkerArguments) -> Result<(), CliError> {
    match &arguments.command {
        WorkerCommand::List { target, json } => {
            let work = target.with_admin(async |admin| BackgroundWork::fetch(&admin).await)?;
            if *json {
                output::line(json!(work.workers).to_string());
            } else {
                table(work.workers);
            }
            Ok(())
        }
        WorkerCommand::Pause(chosen) => chosen.send(|worker| ClusterAction::PauseWorker { worker }),
        WorkerCommand::Resume(chosen) => {
            chosen.send(|worker| ClusterAction::ResumeWorker { worker })
        }
        WorkerCommand::Throttle { worker, rate } => {
            let limit = (rate != "default").then(|| amount::size(rate.trim_end_matches("/s")));
            let per_second = limit.transpose().map_err(CliError::usage)?;
            worker.send(|worker| ClusterAction::ThrottleWorker { worker, per_second })
        }
    }
}

/// Prints the sections of `skep status` about background work.
pub(crate) fn show(status: &Value) {
    let mut work = BackgroundWork::deserialize(status).unwrap_or_default();
    let summary = work.summary();
    output::heading("workers (of other nodes only those with work or errors)");
    work.workers.retain(|worker| worker.node == work.answered_by || worker.is_notable());
    table(work.workers);
    output::heading("progress");
    output::line(format!("  {summary}"));
}

fn table(mut workers: Vec<WorkerStatus>) {
    workers.sort_by_key(|worker| worker.name.clone());
    let header =
        ["name", "node", "state", "queue", "done", "rate", "limit", "progress", "last error"];
    output::table(&header, workers.iter().map(row).collect(), "no worker");
}

fn row(worker: &WorkerStatus) -> Vec<String> {
    let is_bytes = worker.unit == WorkUnit::Bytes.as_str();
    let amount = |count: u64| if is_bytes { output::bytes(count) } else { count.to_string() };
    let rate = |count: u64| format!("{}/s", amount(count));
    let age = HumanDuration(Duration::from_secs(worker.last_error_seconds_ago.unwrap_or(0)));
    vec![
        worker.name.clone(),
        worker.node.to_string(),
        worker.state.clone(),
        worker.queue.to_string(),
        amount(worker.done),
        rate(worker.rate_per_second),
        worker.limit_per_second.map(rate).unwrap_or_default(),
        worker.progress.map(progress::describe).unwrap_or_default(),
        worker.last_error.as_ref().map(|error| format!("{age:#} ago: {error}")).unwrap_or_default(),
    ]
}
