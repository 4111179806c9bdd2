//! `skep backup`: writes a consistent copy of all metadata while the cluster runs. Its
//! subcommands add the contents.

pub(super) mod access;
mod calls;
mod commands;
mod destination;
mod display;
mod fill;
mod inspect;
mod prune;
pub(super) mod restore;
mod run;
mod schedule;
pub(super) mod status;
pub(super) mod unknown_shards;

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::Args;
use futures_util::future::try_join_all;
use skep_chunks::clock::System;
use skep_cluster::admin_wire::{
    BackupPage, BackupSource, ExportGroupRequest, PlanBackupReply, PlanBackupRequest,
};
use skep_cluster::config::Config;
use skep_placement::ids::GroupId;
use tonic::{Response, Streaming};

use super::client::Admin;
use super::errors::CliError;
use super::{ConfigSource, block_on, output};
use crate::backup::folder::{BackedUpGroup, Backup};
use crate::backup::offline::{self, OfflineReport};

/// The time for which the command tries to get mutually consistent snapshots.
const SNAPSHOTS_WAIT_MAX: Duration = Duration::from_secs(600);
const RETRY_PAUSE: Duration = Duration::from_millis(250);
/// The pause after a failed attempt. It doubles up to the maximum, and then the command gives up.
const FAILURE_PAUSE_MIN: Duration = Duration::from_secs(1);
const FAILURE_PAUSE_MAX: Duration = Duration::from_secs(32);

const AFTER_HELP: &str = "\
The commands work on off-site backups, which are encrypted and hold everything. Their target and
the recovery sheet (`skep key export`) are enough for `skep restore-cluster --from TARGET`.

`skep backup DIR` writes only users, rights, folders, versions and the files of up to 4 KiB,
unencrypted unless the cluster is encrypted. To restore that, you also need the cluster's disks.

Examples:
  skep backup run /mnt/backup/skep
  skep backup schedule s3://backups/skep --at 02:00 --credentials s3.env --config skep.toml
  skep backup extract /mnt/backup/skep common-files/Reports --to reports --sheet sheet.txt
  skep backup prune /mnt/backup/skep --keep-daily 14 --keep-monthly 12 --yes --sheet sheet.txt
  skep backup /var/backups/skep/$(date +%F)";

const WITHOUT_CONTENTS: &str =
    "this backup lacks all files above 4 KiB; `skep backup run TARGET` copies those too";

const OFFLINE_NOTE: &str = "\
The backup lacks any changes after these times, including revocations, so check the shares after a
restore. Keep what is left of the data folder.";

/// Backs up the cluster to a folder or an S3 bucket, or writes only its metadata into DIR.
#[derive(Debug, Args)]
#[command(
    after_help = AFTER_HELP,
    args_conflicts_with_subcommands = true,
    subcommand_negates_reqs = true
)]
pub(super) struct BackupArguments {
    #[command(subcommand)]
    command: Option<commands::OffsiteCommand>,
    /// A new or empty folder, with a slash in its path, for a backup without contents.
    #[arg(value_name = "DIR", required = true)]
    folder: Option<PathBuf>,
    /// Reads what is intact of a stopped node's metadata, or only the spare copies on its devices
    /// if its data folder is lost. A last resort if no node can start.
    #[arg(long)]
    offline: bool,
    /// Takes a group from a state that was set aside (metadata/diverged-GROUP). Can be repeated.
    #[arg(long, value_name = "FOLDER", requires = "offline")]
    with_state: Vec<PathBuf>,
    #[command(flatten)]
    source: ConfigSource,
}

/// A snapshot that a node holds for this command. Each has its own connection, so that the unread
/// pages of one cannot block another.
struct HeldSnapshot {
    node: Admin,
    pages: Streaming<BackupPage>,
}

pub(super) fn run(arguments: &BackupArguments) -> Result<(), CliError> {
    let folder = match (&arguments.command, &arguments.folder) {
        (Some(command), _) => return command.run(),
        (None, Some(folder)) => folder,
        (None, None) => return Err(CliError::usage("give a command, or DIR")),
    };
    let word = folder.to_string_lossy();
    if !word.contains('/') {
        return Err(CliError::usage(format!(
            "`skep backup` has no command {word:?}. To back up everything, run `skep backup run \
             TARGET`, and to restore it, `skep restore-cluster`. To write only the metadata into \
             a folder of this name, give ./{word}"
        )));
    }
    if folder.starts_with("s3:") {
        return Err(CliError::usage("DIR must be a folder; for a bucket, use `skep backup run`"));
    }
    let config = arguments.source.load()?;
    if arguments.offline {
        print_report(&offline::back_up(&config, folder, &arguments.with_state)?);
        output::line("this backup lacks all files above 4 KiB, so keep the nodes' disks");
        let folder = folder.display();
        let file = config.file.display();
        output::line(format!(
            "to restore it, move away what is left of the data folder, and run:\n  \
             skep restore-cluster {folder} --prepare --config {file}\n  \
             skep restore-cluster {folder} --yes --config {file}"
        ));
        return Ok(());
    }
    let mut backup = Backup::begin(folder, skep_cluster::encryption::node_key(&config)?)?;
    block_on(download_with_retries(&config, &mut backup))?;
    for group in &backup.groups {
        output::line(format!("{}: {} rows", group.name, group.rows));
    }
    backup.finish()?;
    output::line(format!("wrote the metadata to {}", folder.display()));
    output::line(WITHOUT_CONTENTS);
    output::line(destination::SHEET_NOTE);
    Ok(())
}

fn print_report(report: &OfflineReport) {
    for (name, stamp) in &report.stamps {
        let moment = if stamp.0 == 0 { "its creation".to_owned() } else { output::moment(stamp.0) };
        output::line(format!("{name}: as of {moment}"));
    }
    for warning in &report.warnings {
        output::line(format!("warning: {warning}"));
    }
    output::line(if report.warnings.is_empty() {
        "the metadata is complete"
    } else {
        OFFLINE_NOTE
    });
}

/// Starts over if a node fails. A replica that turns out to be damaged refuses the next attempt
/// until it is rebuilt, so that attempt reads another replica or the repaired one.
async fn download_with_retries(config: &Config, backup: &mut Backup) -> Result<(), CliError> {
    // A node that is not running is reported at once.
    let admin = Admin::of(config, None)?;
    admin.ask(async |calls| calls.plan_backup(PlanBackupRequest::default()).await).await?;
    let (started, mut pause) = (Instant::now(), FAILURE_PAUSE_MIN);
    loop {
        match download_all(config, backup).await {
            Err(error) if pause <= FAILURE_PAUSE_MAX && started.elapsed() < SNAPSHOTS_WAIT_MAX => {
                output::note(&format!("{error}; trying again in {pause:?}"));
            }
            done => return done,
        }
        backup.start_over()?;
        tokio::time::sleep(pause).await;
        pause *= 2;
    }
}

async fn download_all(config: &Config, backup: &mut Backup) -> Result<(), CliError> {
    let (plan, snapshots) = take_snapshots(config).await?;
    backup.made_at = cluster_time(&plan);
    backup.cluster = plan.cluster;
    for (source, snapshot) in plan.groups.into_iter().zip(snapshots) {
        let group = download(backup, source, snapshot).await?;
        backup.groups.push(group);
    }
    Ok(())
}

/// Returns the cluster's time in microseconds, or this machine's if the node has not reported one.
fn cluster_time(plan: &PlanBackupReply) -> u64 {
    if plan.now_micros == 0 { System.now_micros() } else { plan.now_micros }
}

/// Takes a snapshot of every group, and repeats that until they are mutually consistent.
async fn take_snapshots(config: &Config) -> Result<(PlanBackupReply, Vec<HeldSnapshot>), CliError> {
    let admin = Admin::of(config, None)?;
    let plan = async |request: PlanBackupRequest| {
        admin.ask(async |calls| calls.plan_backup(request).await).await
    };
    let (started, mut hold_moves) = (Instant::now(), false);
    while started.elapsed() < SNAPSHOTS_WAIT_MAX {
        let before = plan(PlanBackupRequest { hold_moves }).await?;
        hold_moves = before.fingerprint.is_none();
        if !hold_moves {
            let taken = hold_all(config, &before.groups).await?;
            let after = plan(PlanBackupRequest::default()).await?;
            hold_moves = after.fingerprint != before.fingerprint;
            if !hold_moves && after.rights_revision == before.rights_revision {
                return Ok((before, taken));
            }
        }
        tokio::time::sleep(RETRY_PAUSE).await;
    }
    Err(CliError::failed(
        "moves or changes of rights left no quiet moment for a consistent backup; try again when \
         the jobs in `skep status` have finished",
    ))
}

/// Takes the snapshots in the order of `groups`, which begins with the system group. Its snapshot
/// must be the oldest: a newer one could share a folder that still had private files in the backup.
async fn hold_all(config: &Config, groups: &[BackupSource]) -> Result<Vec<HeldSnapshot>, CliError> {
    let (system, datasources) = groups
        .split_first()
        .filter(|(first, _)| GroupId(first.group) == GroupId::SYSTEM)
        .ok_or_else(|| CliError::failed("the node has not listed the system group first"))?;
    let mut held = vec![hold(config, system).await?];
    held.extend(try_join_all(datasources.iter().map(|group| hold(config, group))).await?);
    Ok(held)
}

/// Asks the configured node for a snapshot, and then the other nodes with a replica.
async fn hold(config: &Config, source: &BackupSource) -> Result<HeldSnapshot, CliError> {
    let mut failure = CliError::failed(format!("no node can read the group {}", source.name));
    for address in std::iter::once(None).chain(source.addresses.iter().cloned().map(Some)) {
        let node = Admin::of(config, address)?;
        let request = ExportGroupRequest { group: source.group };
        let answer = node.ask(async |calls| calls.export_group(request).await).await;
        match answer {
            Ok(pages) => return Ok(HeldSnapshot { node, pages }),
            Err(error) => failure = failure.with_detail(&error.to_string()),
        }
    }
    Err(failure)
}

async fn download(
    backup: &mut Backup,
    BackupSource { group: id, name, .. }: BackupSource,
    HeldSnapshot { node, mut pages }: HeldSnapshot,
) -> Result<BackedUpGroup, CliError> {
    let (mut file, mut rows) = (backup.create_rows(GroupId(id))?, 0);
    while let Some(page) = node.ask(async |_calls| pages.message().await.map(Response::new)).await?
    {
        file.write(&page)?;
        backup.note_level(&page)?;
        rows += page.rows.len();
        if page.last {
            // A long sync on this thread would let the other connections time out.
            let synced = tokio::task::spawn_blocking(move || file.finish()).await;
            let crc32c = synced.expect("syncing a file does not panic")?;
            return Ok(BackedUpGroup { id, name, rows, crc32c });
        }
    }
    Err(CliError::failed(format!("the node stopped before it had sent all rows of {name}")))
}
