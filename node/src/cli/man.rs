//! `skep man`: writes the man pages.

use std::path::{Path, PathBuf};
use std::{fs, io};

use clap::{Args, Command};
use clap_mangen::Man;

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
    let mut command = super::command().disable_help_subcommand(true);
    command.build();
    fs::create_dir_all(folder)
        .and_then(|()| write_pages(command, folder))
        .map_err(|error| CliError::failed(format!("cannot write to {shown}: {error}")))?;
    output::line(format!("wrote the man pages to {shown}"));
    Ok(())
}

fn write_pages(mut command: Command, folder: &Path) -> io::Result<()> {
    for visible in command.get_subcommands().filter(|it| !it.is_hide_set()) {
        write_pages(visible.clone(), folder)?;
    }
    let usage = command.render_usage().to_string().replace("Usage:", "").replace('-', r"\-");
    let usage: Vec<&str> = usage.lines().map(str::trim).collect();
    let (man, mut rendered) = (Man::new(command).source("Skep"), Vec::new());
    man.render(&mut rendered)?;
    // The library's synopsis lacks the values of options, and it lets `man` break the examples.
    let mend = |section: &str| match section.split_once('\n') {
        Some(("SYNOPSIS", _)) => format!("SYNOPSIS\n{}", usage.join("\n.br\n")),
        Some(("EXTRA", text)) => format!("NOTES\n.nf\n{text}\n.fi"),
        _ => section.to_owned(),
    };
    let sections: Vec<_> = String::from_utf8_lossy(&rendered).split("\n.SH ").map(mend).collect();
    fs::write(folder.join(man.get_filename()), sections.join("\n.SH "))
}
