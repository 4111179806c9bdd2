//! `skep backup run`: copies everything that a target lacks.

use std::time::Duration;

use clap::Args;
use skep_cluster::admin_wire::OffsiteRequest;
use skep_cluster::config::Config;
use skep_cluster::encryption::node_key;
use skep_metadata::state::limits::BACKUP_TEXT_BYTES_MAX;
use skep_metadata::wire::meta::v1::backup_command::What;
use skep_metadata::wire::meta::v1::{EndBackup, RenewBackup, RunningBackup};

use super::access::TargetOptions;
use super::calls::{BackupCalls, command};
use super::destination::{Creation, Destination, SHEET_NOTE};
use super::download_with_retries;
use crate::backup::offsite::catalog::Catalog;
use crate::backup::offsite::known_folders::KnownFolders;
use crate::backup::offsite::location::TargetLocation;
use crate::backup::offsite::lock::{LockHolder, TargetLock};
use crate::backup::offsite::manifest::{BackupNumber, BackupSummary};
use crate::backup::offsite::nearness::NearTarget;
use crate::backup::offsite::run::BackupRun;
use crate::backup::offsite::work_meter::{WorkMeter, WorkStep};
use crate::cli::client::Admin;
use crate::cli::errors::CliError;
use crate::cli::{ConfigSource, amount, output};

const REPORT_INTERVAL: Duration = Duration::from_secs(5);

#[derive(Debug, Args)]
pub(super) struct BackupRunArguments {
    /// A folder, or s3://BUCKET/PREFIX. Use the same one each time.
    target: TargetLocation,
    /// Copies at most this much per second on average, such as 20MiB.
    #[arg(long, value_name = "SIZE", value_parser = amount::size, default_value = "none")]
    limit: u64,
    /// Fails instead of creating the target, even the first time.
    #[arg(long)]
    existing: bool,
    /// Accepts a folder whose earlier target or disk is gone, and creates the target if needed.
    #[arg(long, conflicts_with = "existing")]
    new: bool,
    #[command(flatten)]
    options: TargetOptions,
    #[command(flatten)]
    source: ConfigSource,
}

impl BackupRunArguments {
    pub(super) async fn run(&self) -> Result<(), CliError> {
        let config = self.source.load()?;
        let (calls, meter) = (BackupCalls(Admin::of(&config, None)?), WorkMeter::default());
        calls.require_contents().await?;
        meter.begin("opening the target", 0);
        // The hold on collection must begin before the snapshots are taken.
        calls.once(self.renewal(&meter)).await?;
        let copied = tokio::select! {
            copied = Box::pin(self.copy(&config, &calls, &meter)) => copied,
            never = self.keep_renewing(&calls, &meter) => match never {},
        };
        let mut end = EndBackup { target: self.target.to_string(), ..EndBackup::default() };
        let summary = match copied {
            Ok(summary) => summary,
            Err(error) => {
                let _lapses_anyway = calls.once(command(What::End(end))).await;
                return Err(error.with_detail("earlier backups are unchanged"));
            }
        };
        self.options.print(&summary, || show(&summary));
        end.made_at = summary.made_at * 1_000_000;
        if let Some(near) = NearTarget::find(&self.target, &config) {
            output::note(&near.warning());
            if matches!(near, NearTarget::Inside(_)) {
                // The command succeeds, but the cluster records no good backup.
                end.error = near.warning();
                end.error.truncate(end.error.floor_char_boundary(BACKUP_TEXT_BYTES_MAX));
            }
        }
        let lost = summary.unreadable_chunks;
        if lost > 0 {
            end.error = format!(
                "the backup lacks {lost} chunks that the cluster has lost; `skep unreadable` lists \
                 their files"
            );
        }
        let recorded = calls.retry(command(What::End(end.clone()))).await;
        recorded.map_err(|error| error.with_detail("the backup is stored, but not recorded"))?;
        let advice = skep_ports::WarningKind::FilesUnreadable.next_step().unwrap_or_default();
        if lost == 0 { Ok(()) } else { Err(CliError::failed(end.error).with_detail(advice)) }
    }

    async fn copy(
        &self,
        config: &Config,
        calls: &BackupCalls,
        meter: &WorkMeter,
    ) -> Result<BackupSummary, CliError> {
        let creation = match (self.existing, self.new) {
            (true, _) => Creation::Never,
            (_, true) => Creation::Always,
            _ => Creation::FirstTime,
        };
        let destination =
            Destination { location: &self.target, creation, options: &self.options, config, calls };
        let target = destination.open().await?;
        let scratch = self.options.scratch.as_ref().unwrap_or(&config.node.data_dir);
        let lock = TargetLock::new(&target, LockHolder::Run);
        let work = self.options.watch(meter, async {
            let mut catalog = Catalog::load_for_run(&target, scratch, meter).await?;
            meter.begin("taking snapshots", 0);
            let mut metadata = catalog.scratch.begin_backup(node_key(config)?)?;
            let highest = BackupNumber::highest(&target).await?;
            download_with_retries(config, &mut metadata).await?;
            let number = highest.next();
            let mut run = BackupRun::new(&catalog, number, &metadata, meter);
            run.bytes_per_second = self.limit;
            let summary = run.copy(calls, &lock).await?;
            destination.require_mounted()?;
            let name = self.target.to_string();
            if let Err(error) = KnownFolders::add_backup(&config.node.data_dir, &name, &summary.id)
            {
                output::note(&error.to_string());
            }
            catalog.keep_new_indexes(meter).await;
            Ok::<_, CliError>(summary)
        });
        lock.hold(work).await
    }

    /// A lapsed hold can make the run fail, but not make it wrong: every chunk is verified.
    async fn keep_renewing(
        &self,
        calls: &BackupCalls,
        meter: &WorkMeter,
    ) -> std::convert::Infallible {
        loop {
            tokio::time::sleep(REPORT_INTERVAL).await;
            let _repeated_soon = calls.once(self.renewal(meter)).await;
        }
    }

    fn renewal(&self, meter: &WorkMeter) -> OffsiteRequest {
        let WorkStep { name, done_bytes, total_bytes } = meter.step();
        let run = RunningBackup { step: name.to_owned(), done_bytes, total_bytes, held_until: 0 };
        command(What::Renew(RenewBackup { target: self.target.to_string(), run: Some(run) }))
    }
}

fn show(summary: &BackupSummary) {
    let BackupSummary { id, chunks, copied_chunks, .. } = summary;
    let [total, copied] = [summary.total_bytes, summary.copied_bytes].map(output::bytes);
    output::line(format!(
        "backup {id} holds {total}; copied {copied}, with {copied_chunks} of {chunks} chunks"
    ));
    output::line(SHEET_NOTE);
}
