//! `skep backup list`, `verify` and `extract`, which read a target without a cluster.

use std::path::PathBuf;

use clap::Args;

use super::access::TargetAccess;
use super::display::moment;
use crate::backup::offsite::catalog::Catalog;
use crate::backup::offsite::errors::OffsiteError;
use crate::backup::offsite::extract::Extraction;
use crate::backup::offsite::manifest::{BackupManifest, ListedBackup};
use crate::backup::offsite::verify::{BackupCondition, Verification, verify_target};
use crate::backup::offsite::work_meter::WorkMeter;
use crate::cli::errors::CliError;
use crate::cli::output;

pub(super) async fn list(access: &TargetAccess) -> Result<(), CliError> {
    let backups = BackupManifest::list(&access.open().await?).await?;
    let header = ["backup", "made at", "size", "copied", ""];
    let rows = backups.iter().map(row).collect();
    access.options.print(&backups, || output::table(&header, rows, "no complete backup"));
    Ok(())
}

fn row(ListedBackup { summary, damaged }: &ListedBackup) -> Vec<String> {
    let remark = match summary.unreadable_chunks {
        _ if *damaged => return vec![summary.id.clone(), "DAMAGED".to_owned()],
        0 => String::new(),
        lost => format!("lacks {lost} chunks"),
    };
    let [total, copied] = [summary.total_bytes, summary.copied_bytes].map(output::bytes);
    vec![summary.id.clone(), moment(summary.made_at), total, copied, remark]
}

#[derive(Debug, Args)]
pub(super) struct VerifyArguments {
    #[command(flatten)]
    access: TargetAccess,
    /// Reads only this share of the data, chosen at random. Missing data is found even with 0.
    #[arg(long, value_name = "PERCENT", default_value_t = 100)]
    #[arg(value_parser = clap::value_parser!(u8).range(0..=100))]
    sample: u8,
}

impl VerifyArguments {
    pub(super) async fn run(&self) -> Result<(), CliError> {
        let (target, options) = (self.access.open().await?, &self.access.options);
        let (backups, meter) = (BackupManifest::list(&target).await?, WorkMeter::default());
        if backups.is_empty() {
            return Err(OffsiteError::NoBackup.into());
        }
        let work = options.watch(&meter, async {
            let scratch = options.scratch_or_temporary();
            Ok(verify_target(&target, &scratch, &backups, self.sample, &meter).await?)
        });
        let found = work.await?;
        options.print(&found, || show_verification(&found, self.sample));
        if let Some(why) = &found.not_noted {
            output::note(&format!("the next run will not know of the damage: {why}"));
        }
        match found.backups.iter().filter(|backup| !backup.is_intact()).count() {
            0 => Ok(()),
            count => Err(CliError::failed(format!(
                "{count} of {} backups are damaged; the next run copies again what the cluster \
                 still has",
                backups.len()
            ))),
        }
    }
}

fn show_verification(found: &Verification, percent: u8) {
    for pack in &found.damaged_packs {
        output::line(format!("damaged: {pack}"));
    }
    for BackupCondition { id, damaged_metadata, missing_chunks } in &found.backups {
        output::line(match (*damaged_metadata, *missing_chunks) {
            (true, _) => format!("{id}: its metadata is damaged or missing"),
            (false, 0) if percent < 100 => {
                format!("{id}: nothing is missing, but only a sample was checked for damage")
            }
            (false, 0) => format!("{id}: complete"),
            (false, count) => format!("{id}: {count} chunks are damaged or missing"),
        });
    }
    let [read, stored] = [found.read_bytes, found.stored_bytes].map(output::bytes);
    output::line(format!("read {read} of {stored}"));
}

#[derive(Debug, Args)]
pub(super) struct ExtractArguments {
    #[command(flatten)]
    access: TargetAccess,
    /// A file or folder, beginning with a workspace or datasource: personal-files/LOGIN/Reports.
    #[arg(default_value = "/")]
    path: String,
    /// A new or empty folder for the files.
    #[arg(long, value_name = "DIR")]
    to: PathBuf,
    /// The backup to read [default: the newest].
    #[arg(long, value_name = "ID")]
    backup: Option<String>,
    /// Also writes the older versions of each file, as NAME.~NUMBER~.
    #[arg(long)]
    versions: bool,
}

impl ExtractArguments {
    pub(super) async fn run(&self) -> Result<(), CliError> {
        let (target, options) = (self.access.open().await?, &self.access.options);
        let manifest = &BackupManifest::read(&target, self.backup.as_deref()).await?;
        let meter = &WorkMeter::default();
        let work = options.watch(meter, async {
            let catalog = &Catalog::load(&target, &options.scratch_or_temporary(), meter).await?;
            let extraction = Extraction { catalog, manifest, meter, with_versions: self.versions };
            Ok(extraction.run(&self.path, &self.to).await?)
        });
        let done = work.await?;
        options.print(&done, || {
            done.unreadable.iter().for_each(|path| output::line(format!("unreadable: {path:?}")));
            let (size, id) = (output::bytes(done.bytes), &manifest.summary.id);
            output::line(format!("extracted {} files ({size}) from backup {id}", done.files));
        });
        match done.unreadable.len() {
            0 => Ok(()),
            count => Err(CliError::failed(format!(
                "{count} files were left out, because their contents are damaged or missing"
            ))),
        }
    }
}
