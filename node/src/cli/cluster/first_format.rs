//! `skep upgrade first-format`: converts the folders of a stopped cluster of format 1.

use std::path::PathBuf;

use clap::Args;
use skep_cluster::master_key::MasterKey;

use crate::cli::errors::CliError;
use crate::cli::{block_on, output};
use crate::first_format::{Migrated, MigratedDevice, migrate};

const AFTER_HELP: &str = "\
Let all jobs finish, stop each old node with SIGTERM, and make the folders of all nodes readable on
this machine. They are not changed, and an interrupted run can be repeated. DIR needs room for a
second copy of the shards. `skep restore-cluster` then makes a cluster from the result.

Examples:
  skep upgrade first-format /mnt/n1 /mnt/n2 /mnt/n3 --master-key master.key --to /mnt/new";

const NEXT_STEPS: &str = "
Next:
  1. On each node, set node.data_dir to an empty folder, and its devices to the new folders.
     A folder that you copy to another disk needs `skep device adopt PATH` there.
  2. On each node, run `skep restore-cluster BACKUP --prepare`.
  3. On one node, run `skep restore-cluster BACKUP --yes`.
  4. Start all nodes, and run `skep upgrade finish`.";

#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct FirstFormatArguments {
    /// The old data folders and device folders, or folders up to three levels above them.
    #[arg(value_name = "FOLDER", required = true)]
    sources: Vec<PathBuf>,
    /// The file with the cluster's master key (node.master_key_file).
    #[arg(long, value_name = "FILE")]
    master_key: PathBuf,
    /// The folder for the backup and the new device folders.
    #[arg(long, value_name = "DIR")]
    to: PathBuf,
    /// Prints a JSON object instead of a table.
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(arguments: &FirstFormatArguments) -> Result<(), CliError> {
    let master = MasterKey::load(&arguments.master_key)?;
    let bar = output::permille_bar();
    let progress = |datasource: &str, done| {
        bar.set_message(format!("copying the chunks of {datasource}"));
        bar.set_position(done);
    };
    let migrated = block_on(async {
        migrate(&arguments.sources, &master, &arguments.to, &progress).await.map_err(|error| {
            let next = "The old folders are unchanged. Mend the cause and repeat the command.";
            CliError::failed(format!("{error}\n{next}"))
        })
    });
    bar.finish_and_clear();
    let migrated = migrated?;
    if arguments.json {
        let text = serde_json::to_string(&migrated);
        output::line(text.map_err(|error| CliError::failed(error.to_string()))?);
    } else {
        show(&migrated);
    }
    match migrated.unreadable_chunks {
        0 => Ok(()),
        count => Err(CliError::failed(format!(
            "{count} chunks have too few intact shards. If a device is missing, convert again \
             into a new folder. Otherwise, `skep restore-cluster` names the files that are lost."
        ))),
    }
}

fn show(migrated: &Migrated) {
    let Migrated { backup, devices, versions, chunks, .. } = migrated;
    output::line(format!("Converted {versions} file versions with {chunks} chunks."));
    let row = |it: &MigratedDevice| {
        let new = it.new_folder.as_ref().map(|folder| folder.display().to_string());
        let new = new.unwrap_or_else(|| "MISSING".to_owned());
        vec![it.node.to_string(), it.id.to_string(), it.old_folder.clone(), new]
    };
    let header = ["node", "device", "old folder", "new folder"];
    output::table(&header, devices.iter().map(row).collect(), "none");
    output::line(NEXT_STEPS.replace("BACKUP", &backup.to_string_lossy()));
}
