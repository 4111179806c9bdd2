//! `skep key`: exports and imports the master key as a recovery sheet.

use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};

use super::errors::CliError;
use super::{ConfigSource, output};
use crate::durable_file;
use crate::encryption;
use crate::identity::read_key_fingerprint;
use crate::master_key::MasterKey;

const AFTER_HELP: &str = "\
The master key encrypts the keys of the cluster's certificate authority and datasources. If it
is lost on all nodes and you have no recovery sheet, the cluster's files cannot be read.

Examples:
  skep key export --config /etc/skep/skep.toml
  skep key import --config /etc/skep/skep.toml --sheet sheet.txt";

/// Prints the recovery sheet, or restores the master key file from it.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct KeyArguments {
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

pub(super) fn run(arguments: &KeyArguments) -> Result<(), CliError> {
    match &arguments.command {
        KeyCommand::Export(source) => {
            let config = source.load()?;
            let key = MasterKey::load(&config.node.master_key_file)?;
            require_own(&config.node.data_dir, &key, &config.node.master_key_file)?;
            output::note(
                "keep this sheet secret: anyone who has it can decrypt the cluster's keys",
            );
            output::line(key.sheet().trim_end());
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
