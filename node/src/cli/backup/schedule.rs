//! `skep backup schedule`: makes the cluster run backups by itself.

use clap::Args;
use skep_cluster::admin_wire::PlanBackupRequest;
use skep_cluster::config::Config;
use skep_cluster::identity::require_member;
use skep_metadata::wire::meta::v1::backup_command::What;
use skep_metadata::wire::meta::v1::{BackupSchedule, ScheduleBackups};
use skep_raft::workers::WorkerName;

use super::access::TargetOptions;
use super::calls::{BackupCalls, command};
use super::destination::{Creation, Destination, SHEET_NOTE};
use super::{cluster_time, status};
use crate::backup::offsite::location::TargetLocation;
use crate::backup::offsite::nearness::NearTarget;
use crate::cli::client::Admin;
use crate::cli::errors::CliError;
use crate::cli::{ConfigSource, amount, output};

const DAY_MICROS: u64 = 86_400_000_000;

#[derive(Debug, Args)]
pub(super) struct ScheduleArguments {
    /// A folder on this node, or s3://BUCKET/PREFIX. Without it, the schedule is shown.
    target: Option<TargetLocation>,
    /// The time between runs, such as 6h.
    #[arg(long, value_name = "DURATION", value_parser = amount::age, default_value = "1d")]
    #[arg(requires = "target")]
    every: u64,
    /// The time of day of the first run, in UTC [default: now].
    #[arg(long, value_name = "HH:MM", value_parser = time_of_day, requires = "target")]
    at: Option<u64>,
    /// Copies at most this much per second on average, such as 20MiB.
    #[arg(long, value_name = "SIZE", value_parser = amount::size, requires = "target")]
    limit: Option<u64>,
    /// Accepts a folder whose earlier target or disk is gone, and creates the target if needed.
    #[arg(long, requires = "target")]
    new: bool,
    /// Removes the schedule, and stops its run.
    #[arg(long, conflicts_with = "target")]
    off: bool,
    #[command(flatten)]
    options: TargetOptions,
    #[command(flatten)]
    source: ConfigSource,
}

impl ScheduleArguments {
    pub(super) async fn run(&self) -> Result<(), CliError> {
        let config = self.source.load()?;
        let calls = BackupCalls(Admin::of(&config, None)?);
        let schedule = match &self.target {
            Some(location) => Some(self.schedule(&config, &calls, location).await?),
            None => None,
        };
        if self.off || schedule.is_some() {
            calls.once(command(What::Schedule(ScheduleBackups { schedule }))).await?;
        }
        let found = status::fetch(&calls.0).await?;
        self.options.print(&found, || status::show(&found));
        if self.target.is_some() {
            output::note(SHEET_NOTE);
        }
        if found.schedule.is_some() && calls.is_paused(WorkerName::Backup).await? {
            output::note(
                "no scheduled run starts until you run `skep worker resume backup`. A drill must \
                 not, and uses `skep backup run` instead",
            );
        }
        Ok(())
    }

    /// Opens or creates the target first, so that a mistake shows now and not at night.
    async fn schedule(
        &self,
        config: &Config,
        calls: &BackupCalls,
        location: &TargetLocation,
    ) -> Result<BackupSchedule, CliError> {
        calls.require_contents().await?;
        let creation = if self.new { Creation::Always } else { Creation::FirstTime };
        let destination = Destination { location, creation, options: &self.options, config, calls };
        let target = destination.open().await?;
        let scratch = self.options.scratch.as_ref().and_then(|it| std::path::absolute(it).ok());
        if let Some(near) = NearTarget::find(location, config) {
            output::note(&near.warning());
        }
        let plan = calls.0.ask(async |it| it.plan_backup(PlanBackupRequest::default()).await);
        let now = cluster_time(&plan.await?);
        let wait = self.at.map_or(0, |at| (at + DAY_MICROS - now % DAY_MICROS) % DAY_MICROS);
        Ok(BackupSchedule {
            target: location.to_string(),
            node: match location {
                TargetLocation::Folder(_) => require_member(&config.node.data_dir)?.node.0,
                TargetLocation::Bucket { .. } => 0,
            },
            first_at: now + wait,
            every_seconds: self.every,
            credentials: self.options.credentials(location)?.seal(&target.key),
            bytes_per_second: self.limit.unwrap_or(0),
            scratch: scratch.unwrap_or_default().display().to_string(),
            ..BackupSchedule::default()
        })
    }
}

/// Parses `HH:MM` into microseconds since midnight.
fn time_of_day(text: &str) -> Result<u64, String> {
    match text.split_once(':').map(|(hour, minute)| (hour.parse::<u64>(), minute.parse::<u64>())) {
        Some((Ok(hour @ 0..24), Ok(minute @ 0..60))) => Ok((hour * 60 + minute) * 60_000_000),
        _ => Err("use a time from 00:00 to 23:59".to_owned()),
    }
}
