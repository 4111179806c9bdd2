//! `skep completions`: prints a shell's completion script.

use clap::builder::PossibleValuesParser;
use clap::{Arg, Args, Command};
use clap_complete::Shell;
use skep_raft::workers::WorkerName;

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
    clap_complete::generate(arguments.shell, &mut offered(), "skep", &mut script);
    output::line(String::from_utf8_lossy(&script).trim_end());
    Ok(())
}

/// Returns the commands without the internal ones, and with the names of the workers.
fn offered() -> Command {
    let all = super::command();
    let visible = all.get_subcommands().filter(|command| !command.is_hide_set()).cloned();
    let names = PossibleValuesParser::new(WorkerName::ALL.iter().map(|name| name.as_str()));
    let with_names = |argument: Arg| match argument.get_id().as_str() {
        "name" => argument.value_parser(names.clone()),
        _ => argument,
    };
    let root = Command::new("skep").version(env!("CARGO_PKG_VERSION")).subcommands(visible);
    root.disable_help_subcommand(true).mut_subcommand("worker", |worker| {
        worker.mut_subcommands(|command| command.mut_args(with_names))
    })
}
