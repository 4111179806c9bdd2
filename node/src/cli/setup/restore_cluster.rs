//! `skep restore-cluster`: starts a cluster again from a backup.

use std::path::PathBuf;

use clap::Args;
use skep_cluster::config::Config;
use skep_metadata::state::restored::{ChunkCounts, LostVersion};

use crate::backup::folder::Backup;
use crate::backup::offsite::location::TargetLocation;
use crate::backup::prepare::prepare;
use crate::backup::restore::{DELETING_WORKERS, StagedRestore};
use crate::cli::backup::access::TargetOptions;
use crate::cli::backup::restore::OffsiteRestore;
use crate::cli::errors::CliError;
use crate::cli::{ConfigSource, block_on, output};

const AFTER_HELP: &str = "\
All changes since the backup are lost, so after a lost quorum, try `skep recover` first. This
command also encrypts a cluster, changes its key, or makes a copy for a drill.

Onto empty nodes, from an off-site backup:
  1. On one node, run this command with --from TARGET --sheet FILE --yes instead of `skep init`.
  2. Start it, and add any number of nodes with `skep join`.
  3. Run `skep backup fill TARGET`, which restores the contents.
  4. Unless this is a drill, run `skep worker resume NAME` for mail, webhooks and backup.

Beside surviving disks, from the metadata in DIR:
  1. Stop every node, and move away what is left of its data folder (node.data_dir).
  2. On every machine, list all its disks in the configuration, put the master key in place
     (`skep key import`), and run this command with --prepare.
  3. Collect the files of DIR/inventories on one machine, unless DIR is a shared folder.
  4. On that machine only, run the command without a flag to see the result, and then with --yes.
  5. Start every node. Check the files, and then run `skep worker resume NAME` for pruning,
     collection and sweep. Until then, no space is freed.

Examples:
  skep restore-cluster --from s3://backups/skep --sheet sheet.txt --yes --config skep.toml
  skep restore-cluster /mnt/backup --prepare
  skep restore-cluster /mnt/backup
  skep restore-cluster /mnt/backup --yes";

/// Rebuilds a cluster from an off-site backup, or from its disks and a backup of its metadata.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct RestoreClusterArguments {
    /// The folder that `skep backup DIR` wrote.
    #[arg(value_name = "DIR", required_unless_present = "from")]
    #[arg(conflicts_with_all = ["from", "backup", "sheet", "encrypt", "TargetOptions"])]
    folder: Option<PathBuf>,
    /// Restores from this target of `skep backup run`: a folder, or s3://BUCKET/PREFIX.
    #[arg(long, value_name = "TARGET", conflicts_with = "prepare")]
    from: Option<TargetLocation>,
    /// The backup in the target [default: the newest].
    #[arg(long, value_name = "ID")]
    backup: Option<String>,
    /// A file with the text of the recovery sheet, if this node has no master key yet.
    #[arg(long, value_name = "FILE")]
    sheet: Option<PathBuf>,
    /// Encrypts all that the new cluster stores. The backup of an encrypted cluster implies this.
    #[arg(long)]
    encrypt: bool,
    /// Gives the cluster a new master key, certificate authority and join secret. Needs --sheet.
    #[arg(long, requires = "sheet", conflicts_with = "folder")]
    new_key: bool,
    #[command(flatten)]
    options: TargetOptions,
    #[command(flatten)]
    source: ConfigSource,
    /// Restores this node's identity, and lists its shards in DIR/inventories.
    #[arg(long, conflicts_with = "yes")]
    prepare: bool,
    /// Performs the restore; without this flag, the command is a dry run.
    #[arg(long)]
    yes: bool,
    /// Accepts that the listed devices and file versions are lost. With --prepare, it gives up only
    /// the changes that the spare copies of the metadata have and the backup lacks.
    #[arg(long)]
    force: bool,
}

pub(crate) fn run(arguments: &RestoreClusterArguments) -> Result<(), CliError> {
    let config = arguments.source.load()?;
    if let Some(location) = &arguments.from {
        let restore = OffsiteRestore {
            location,
            backup: arguments.backup.as_deref(),
            sheet: arguments.sheet.as_deref(),
            options: &arguments.options,
            yes: arguments.yes,
            force: arguments.force,
            encrypt: arguments.encrypt,
            new_key: arguments.new_key,
        };
        return block_on(restore.run(&config));
    }
    let backup = Backup::open(arguments.folder.as_ref().expect("it is required without --from"))?;
    let backup = backup.unlock(&config.node.master_key_file)?;
    let made_at = output::moment(backup.made_at);
    output::line(format!("backup of cluster {}, made at {made_at}", backup.cluster));
    if !arguments.prepare {
        return block_on(restore(arguments, &config, &backup));
    }
    let inventory = block_on(async { Ok(prepare(&config, &backup, arguments.force).await?) })?;
    output::line(format!(
        "wrote {}\nnext: prepare the other nodes, collect their inventories in that folder on one \
         machine, and run the command there without --prepare",
        inventory.display()
    ));
    Ok(())
}

async fn restore(
    arguments: &RestoreClusterArguments,
    config: &Config,
    backup: &Backup,
) -> Result<(), CliError> {
    let mut lost = 0_u64;
    let report = |datasource: &str, LostVersion { path, number, is_current }: LostVersion| {
        let kind = if is_current { "current" } else { "old" };
        output::line(format!("unreadable: {datasource} {path:?}, {kind} version {number}"));
        lost += 1;
    };
    let staged = StagedRestore::build(config, backup, &DELETING_WORKERS, report).await?;
    show(&staged);
    if !arguments.yes {
        output::note("nothing was changed; to proceed, run the command again with --yes");
        return Ok(());
    }
    let missing = staged.missing_devices.len();
    if (lost > 0 || missing > 0) && !arguments.force {
        return Err(CliError::failed(format!(
            "nothing was changed (missing devices: {missing}, unreadable versions: {lost}); add \
             the inventories of all surviving disks, or accept the loss with --force"
        )));
    }
    staged.commit(backup)?;
    output::line(
        "\nthe cluster is restored; start every node\nwhen you have checked the files, run \
         `skep worker resume NAME` for pruning, collection and sweep; until then no space is freed",
    );
    Ok(())
}

fn show(staged: &StagedRestore) {
    output::heading("devices");
    let mut rows = Vec::new();
    for head in &staged.nodes {
        let found = format!("on {} at {}", head.node.name, output::moment(head.made_at));
        rows.extend(head.devices.iter().map(|device| (device, found.clone())));
    }
    rows.extend(staged.missing_devices.iter().map(|device| (device, "MISSING".to_owned())));
    let rows = rows.into_iter().map(|(device, found)| {
        vec![device.id.to_string(), device.node.to_string(), device.label.clone(), found]
    });
    output::table(&["device", "node", "folder", "found"], rows.collect(), "none");
    output::heading("chunks");
    for (name, ChunkCounts { in_place, moved, reencoded, lost }) in &staged.datasources {
        output::line(format!(
            " {name}: {in_place} in place, {moved} moved, {reencoded} re-encoded, {lost} lost"
        ));
    }
}
