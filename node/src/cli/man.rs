//! `skep man`: writes the man pages.

use std::fs;
use std::path::PathBuf;

use clap::Args;

use super::errors::CliError;
use super::output;

/// Writes a man page for each command into a folder.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  skep man ~/.cargo/share/man/man1 && man skep-node")]
pub(super) struct ManArguments {
    /// The folder for the pages; it is created if necessary.
    #[arg(value_name = "DIR")]
    folder: PathBuf,
}

pub(super) fn run(ManArguments { folder }: &ManArguments) -> Result<(), CliError> {
    let shown = folder.display();
    fs::create_dir_all(folder)
        .and_then(|()| clap_mangen::generate_to(super::command(), folder))
        .map_err(|error| CliError::failed(format!("cannot write to {shown}: {error}")))?;
    output::line(format!("wrote the man pages to {shown}"));
    Ok(())
}
