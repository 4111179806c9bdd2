//! `skep key`: exports and imports the master key as a recovery sheet.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use skep_cluster::config::Config;
use skep_cluster::encryption;
use skep_cluster::identity::{KEY_NOT_EXPORTED_MARK, read_key_fingerprint};
use skep_cluster::master_key::MasterKey;
use skep_devices::durable_file;

use crate::cli::errors::CliError;
use crate::cli::{ConfigSource, output};

const AFTER_HELP: &str = "\
The master key encrypts the keys of the cluster's certificate authority and datasources. If it
is lost on all nodes and you have no recovery sheet, the cluster's files cannot be read.

Examples:
  skep key export
  skep key import --sheet sheet.txt";

/// Prints the recovery sheet, or restores the master key file from it.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct KeyArguments {
    #[command(subcommand)]
    command: KeyCommand,
}

#[derive(Debug, Subcommand)]
enum KeyCommand {
    /// Prints the recovery sheet; store it away from the cluster's machines.
    Export(ConfigSource),
    /// Restores the master key file from the recovery sheet; never overwrites an existing key.
    Import {
        #[command(flatten)]
        source: ConfigSource,
        /// File that contains the text of the recovery sheet.
        #[arg(long, value_name = "FILE")]
        sheet: PathBuf,
    },
}

/// Refuses a key that does not fit an encrypted data folder. A lost or damaged folder fits any.
fn require_own(folder: &Path, key: &MasterKey, source: &Path) -> Result<(), CliError> {
    let Ok(Some(expected)) = read_key_fingerprint(folder) else { return Ok(()) };
    Ok(encryption::require_fit(folder, &expected, key, source)?)
}

/// Refuses a new backup target while nobody may have the key that opens it. `open_existing` is
/// awaited only then.
pub(crate) async fn require_sheet<Target>(
    config: &Config,
    open_existing: impl Future<Output = Result<Target, CliError>>,
) -> Result<(), CliError> {
    if !config.node.data_dir.join(KEY_NOT_EXPORTED_MARK).exists() {
        return Ok(());
    }
    Box::pin(open_existing).await.map(drop).map_err(|error| {
        CliError::failed(format!(
            "this node creates no target before it has printed its recovery sheet, because without \
             the sheet no backup can be restored once the volumes are lost. Run `skep key export` \
             here, keep the sheet on another machine, and repeat this command. The target could \
             not be opened as an existing one: {error}"
        ))
    })
}

pub(crate) fn run(arguments: &KeyArguments) -> Result<(), CliError> {
    match &arguments.command {
        KeyCommand::Export(source) => {
            let config = source.load()?;
            let key = MasterKey::load(&config.node.master_key_file)?;
            require_own(&config.node.data_dir, &key, &config.node.master_key_file)?;
            output::note(
                "keep this sheet secret: anyone who has it can decrypt the cluster's keys",
            );
            output::line(key.sheet().trim_end());
            output::confirm_secret("repeat the command")?;
            if output::is_discarded() {
                return Err(CliError::usage("cannot print the sheet: the output is discarded"));
            }
            let mark = config.node.data_dir.join(KEY_NOT_EXPORTED_MARK);
            if mark.exists()
                && let Err(error) = std::fs::remove_file(&mark)
            {
                output::note(&format!("cannot remove {}: {error}", mark.display()));
            }
        }
        KeyCommand::Import { source, sheet } => {
            let config = source.load()?;
            let lines = durable_file::read(sheet, 64 * 1024)?
                .ok_or_else(|| CliError::usage(format!("{} does not exist", sheet.display())))?;
            let key = MasterKey::parse(&lines, &sheet.display().to_string())?;
            require_own(&config.node.data_dir, &key, sheet)?;
            key.store(&config.node.master_key_file)?;
            let path = config.node.master_key_file.display();
            output::line(format!("{path} now holds the master key of cluster {}", key.cluster()));
        }
    }
    Ok(())
}
