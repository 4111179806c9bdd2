//! `skep completions`: prints a shell's completion script.

use clap::Args;
use clap_complete::Shell;

use super::errors::CliError;
use super::output;

const AFTER_HELP: &str = "\
Examples:
  source <(skep completions bash)
  skep completions zsh > /usr/local/share/zsh/site-functions/_skep
  skep completions fish > ~/.config/fish/completions/skep.fish";

/// Prints the script with which a shell completes commands and flags.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(super) struct CompletionsArguments {
    /// The shell that will load the script.
    shell: Shell,
}

pub(super) fn run(arguments: &CompletionsArguments) -> Result<(), CliError> {
    // The generator would panic if it wrote to a closed pipe.
    let mut script = Vec::new();
    clap_complete::generate(arguments.shell, &mut super::command(), "skep", &mut script);
    output::line(String::from_utf8_lossy(&script).trim_end());
    Ok(())
}
