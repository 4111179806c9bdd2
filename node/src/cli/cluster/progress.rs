//! `skep progress`: follows moves, repairs and removals until none is left.

use std::time::{Duration, Instant};

use clap::Args;
use indicatif::HumanDuration;
use serde::Deserialize;
use skep_cluster::admin_wire::StatusRequest;
use skep_ports::{ProgressStatus, Warning, WarningKind, WorkerStatus};
use skep_raft::errors::REMOVED;

use crate::cli::client::{Admin, TargetNode};
use crate::cli::errors::CliError;
use crate::cli::output;

const INTERVAL: Duration = Duration::from_millis(500);
/// The interval between progress lines if the output cannot show a progress bar.
const LINE_INTERVAL: Duration = Duration::from_secs(5);

const AFTER_HELP: &str = "\
The command only watches, so Ctrl-C does not stop the work. Use `skep worker pause` for that.

Examples:
  skep progress";

/// Shows a progress bar until all data is in its place and has its full redundancy.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct ProgressArguments {
    #[command(flatten)]
    target: TargetNode,
}

/// The part of the cluster status that describes background work.
#[derive(Debug, Default, Deserialize)]
pub(crate) struct BackgroundWork {
    pub(crate) workers: Vec<WorkerStatus>,
    pub(crate) answered_by: u64,
    progress: Option<ProgressStatus>,
    repair_queue: u64,
    unreadable_chunks: u64,
    full_redundancy: bool,
    settled: bool,
    warnings: Vec<String>,
    #[serde(default)]
    warning_kinds: Vec<WarningKind>,
}

impl BackgroundWork {
    pub(crate) async fn fetch(admin: &Admin) -> Result<Self, CliError> {
        let reply = admin.ask(async |calls| calls.status(StatusRequest {}).await).await?;
        serde_json::from_str(&reply.json)
            .map_err(|error| CliError::failed(format!("cannot parse the node's status: {error}")))
    }

    /// Describes the progress and the redundancy in one line.
    pub(crate) fn summary(&self) -> String {
        match (self.progress, self.full_redundancy) {
            _ if self.settled => {
                "all data is in its place, with the full redundancy of its profile".to_owned()
            }
            (Some(progress), _) if self.warning_kinds.contains(&WarningKind::RepairLacksRoom) => {
                format!("{}; {}", describe(progress), Warning::repair_lacks_room())
            }
            (Some(progress), true) => format!("{}; redundancy is full", describe(progress)),
            (Some(progress), false) if self.unreadable_chunks > 0 => {
                format!("{}; `skep unreadable` lists what cannot be repaired", describe(progress))
            }
            (Some(progress), false) => describe(progress),
            (None, true) => "waiting for moves or removals; redundancy is full".to_owned(),
            (None, false) => match self.warnings.first() {
                Some(warning) => format!("waiting: {}", warning.replace(char::is_control, "?")),
                None => "finding out which data has to move".to_owned(),
            },
        }
    }
}

pub(crate) fn run(arguments: &ProgressArguments) -> Result<(), CliError> {
    arguments.target.with_admin(async |admin| follow(&admin).await)
}

/// Shows the progress until the cluster has settled.
pub(crate) async fn follow(admin: &Admin) -> Result<(), CliError> {
    let (bar, mut next_line) = (output::short_bar(), Instant::now());
    let result = loop {
        let work = match BackgroundWork::fetch(admin).await {
            Ok(work) if work.settled => break Ok(work.summary()),
            Ok(work) if (1..=work.unreadable_chunks).contains(&work.repair_queue) => {
                break Err(CliError::failed(
                    "the remaining chunks cannot be repaired; `skep unreadable` lists their files",
                ));
            }
            Ok(work) => work,
            // If this node itself was being removed, the cluster refuses its certificate once the
            // removal is complete. This command authenticates with that certificate, so it cannot
            // continue.
            Err(error) if error.is_removal => {
                break Ok(format!("this node {REMOVED} and can be shut down"));
            }
            Err(error) => break Err(error),
        };
        if let Some(progress) = work.progress {
            bar.set_length(progress.total_bytes);
            bar.set_position(progress.done_bytes);
        }
        bar.set_message(work.summary());
        if bar.is_hidden() && Instant::now() >= next_line {
            output::line(work.summary());
            next_line = Instant::now() + LINE_INTERVAL;
        }
        tokio::time::sleep(INTERVAL).await;
    };
    bar.finish_and_clear();
    result.map(output::line)
}

/// Formats the bytes done, the total, the rate and the time left.
pub(crate) fn describe(progress: ProgressStatus) -> String {
    let [done, total, rate] =
        [progress.done_bytes, progress.total_bytes, progress.bytes_per_second].map(output::bytes);
    let pace = match progress.seconds_left.map(Duration::from_secs) {
        Some(left) => format!("{rate}/s, {:#} left", HumanDuration(left)),
        None if progress.paused => "paused".to_owned(),
        None => "waiting".to_owned(),
    };
    format!("{done} of {total}, {pace}")
}
