//! The command line: `skep node`, `skep init`, `skep status` and so on, one module per command.

mod action;
mod amount;
mod backup;
mod client;
mod cluster;
mod completions;
mod consent;
mod convert;
mod errors;
mod files;
mod help;
mod man;
mod moment;
mod output;
mod outside;
mod people;
mod rest;
mod setup;
mod status;
mod table;
mod version;

use std::process::ExitCode;

use clap::{Args, CommandFactory, Parser, Subcommand};
use rustix::process::{Resource, Rlimit, setrlimit};
use skep_cluster::config::{Config, Overrides};
use std::path::{Path, PathBuf};

use errors::CliError;

const AFTER_HELP: &str = "\
Create a cluster:
  skep config example > n1.toml          write a configuration file, then edit it
  skep init --config n1.toml             create the cluster; keep the recovery sheet it prints
  skep node --config n1.toml             run the node

Add a node:
  skep join-token --config n1.toml       on a running node: print a token, valid for one hour
  skep join --config n2.toml --token …   on the new machine
  skep node --config n2.toml

Try it on one machine:
  skep dev --nodes 3 --dir /tmp/skep --port 7000

Without --config or SKEP_CONFIG, every command uses /etc/skep/skep.toml.

Exit codes: 0 success; 1 failure; 2 invalid usage or configuration; 3 no node could be reached.";

/// The configuration of the package and the container image.
const DEFAULT_CONFIG: &str = "/etc/skep/skep.toml";

/// A clustered file store: any node can serve any request, and any node can fail.
#[derive(Debug, Parser)]
#[command(
    name = "skep",
    version,
    about,
    after_help = AFTER_HELP,
    disable_help_subcommand = true,
    propagate_version = true
)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
enum Command {
    Node(setup::node::NodeArguments),
    Init(setup::init::InitArguments),
    Join(setup::join::JoinArguments),
    JoinToken(setup::join::JoinTokenArguments),
    Status(status::StatusArguments),
    Progress(cluster::progress::ProgressArguments),
    Plan(cluster::plan::PlanArguments),
    Rebalance(cluster::rebalance::RebalanceArguments),
    Worker(cluster::worker::WorkerArguments),
    Raft(cluster::raft::RaftArguments),
    Scrub(cluster::scrub::ScrubArguments),
    Unreadable(files::unreadable::UnreadableArguments),
    Device(cluster::device::DeviceArguments),
    Datasource(cluster::datasource::DatasourceArguments),
    Workspace(files::workspace::WorkspaceArguments),
    User(people::user::UserArguments),
    Group(people::group::GroupArguments),
    Role(people::role::RoleArguments),
    Team(people::role::TeamArguments),
    Connector(people::connector::ConnectorArguments),
    Cell(people::cell::CellArguments),
    Link(people::link::LinkArguments),
    Policy(people::policy::PolicyArguments),
    Audit(people::audit::AuditArguments),
    Scan(outside::scan::ScanArguments),
    Webhook(outside::webhook::WebhookArguments),
    Office(outside::office::OfficeArguments),
    Token(people::token::TokenArguments),
    Purge(files::purge::PurgeArguments),
    S3Key(people::s3_key::S3KeyArguments),
    Restore(files::restore::RestoreArguments),
    Undo(files::undo::UndoArguments),
    Recover(cluster::recover::RecoverArguments),
    Upgrade(cluster::upgrade::UpgradeArguments),
    Backup(backup::BackupArguments),
    RestoreCluster(setup::restore_cluster::RestoreClusterArguments),
    Debug(cluster::debug::DebugArguments),
    Key(setup::key::KeyArguments),
    Config(setup::config_file::ConfigArguments),
    Dev(setup::dev::DevArguments),
    Completions(completions::CompletionsArguments),
    Man(man::ManArguments),
    Version(version::VersionArguments),
    Convert(convert::ConvertArguments),
    RollCall(setup::roll_call::RollCallArguments),
}

/// The arguments that select a node's configuration.
#[derive(Clone, Debug, Args)]
struct ConfigSource {
    /// The node's configuration file [default: /etc/skep/skep.toml].
    #[arg(long, value_name = "FILE", env = "SKEP_CONFIG", hide_env_values = true)]
    config: Option<PathBuf>,
    /// Overrides a configuration key from the file or the environment; can be repeated.
    #[arg(long = "set", value_name = "SECTION.KEY=VALUE", value_parser = key_value)]
    set: Vec<(String, String)>,
}

fn key_value(text: &str) -> Result<(String, String), String> {
    let (key, value) =
        text.split_once('=').ok_or("expected section.key=value, such as node.zone=west")?;
    Ok((key.trim().to_owned(), value.to_owned()))
}

impl ConfigSource {
    fn load(&self) -> Result<Config, CliError> {
        let file = self.config.as_deref().unwrap_or_else(|| Path::new(DEFAULT_CONFIG));
        if self.config.is_none() && file.try_exists().is_ok_and(|exists| !exists) {
            return Err(CliError::usage(format!(
                "there is no {DEFAULT_CONFIG}; name a node's configuration with --config FILE or \
                 in SKEP_CONFIG, or write one with `skep config example`"
            )));
        }
        Ok(Config::load(file, &Overrides::from_process(self.set.clone()))?)
    }
}

/// Returns the definition of all commands, from which their documentation is generated.
pub fn command() -> clap::Command {
    Cli::command()
}

/// Parses the process's arguments and runs the command.
pub fn run() -> ExitCode {
    // A core dump would hold the master key. Lowering a limit cannot fail.
    let _lowered = setrlimit(Resource::Core, Rlimit { current: Some(0), maximum: Some(0) });
    let cli = match Cli::try_parse() {
        Ok(cli) => cli,
        Err(error) => {
            // Only a command that prints its help pays for the layout.
            let error = help::laid_out(command()).try_get_matches().err().unwrap_or(error);
            let code = if error.use_stderr() { errors::USAGE } else { 0 };
            output::clap(&error);
            return ExitCode::from(code);
        }
    };
    let result = match cli.command {
        Command::Status(arguments) if arguments.check => status::run_check(&arguments),
        command => dispatch(command).and_then(|()| output::finish()).map(|()| ExitCode::SUCCESS),
    };
    match result {
        Ok(code) => {
            crate::telemetry::log_queue::flush();
            code
        }
        Err(error) => {
            output::error(&error.to_string());
            ExitCode::from(error.exit_code())
        }
    }
}

fn dispatch(command: Command) -> Result<(), CliError> {
    match command {
        Command::Node(arguments) => setup::node::run(&arguments),
        Command::Init(arguments) => setup::init::run(&arguments),
        Command::Join(arguments) => setup::join::run(&arguments),
        Command::JoinToken(arguments) => setup::join::run_token(&arguments),
        Command::Status(arguments) => status::run(&arguments),
        Command::Progress(arguments) => cluster::progress::run(&arguments),
        Command::Plan(arguments) => cluster::plan::run(&arguments),
        Command::Rebalance(arguments) => cluster::rebalance::run(&arguments),
        Command::Raft(arguments) => cluster::raft::run(arguments),
        Command::Scrub(arguments) => cluster::scrub::run(&arguments),
        Command::Unreadable(arguments) => files::unreadable::run(&arguments),
        Command::Worker(arguments) => cluster::worker::run(&arguments),
        Command::Device(arguments) => cluster::device::run(&arguments),
        Command::Datasource(arguments) => cluster::datasource::run(&arguments),
        Command::Workspace(arguments) => files::workspace::run(&arguments),
        Command::User(arguments) => people::user::run(&arguments),
        Command::Group(arguments) => people::group::run(&arguments),
        Command::Role(arguments) => people::role::run_role(&arguments),
        Command::Team(arguments) => people::role::run_team(&arguments),
        Command::Connector(arguments) => people::connector::run(&arguments),
        Command::Cell(arguments) => people::cell::run(&arguments),
        Command::Link(arguments) => people::link::run(&arguments),
        Command::Policy(arguments) => people::policy::run(&arguments),
        Command::Audit(arguments) => people::audit::run(&arguments),
        Command::Webhook(arguments) => outside::webhook::run(&arguments),
        Command::Office(arguments) => outside::office::run(&arguments),
        Command::Token(arguments) => people::token::run(&arguments),
        Command::Purge(arguments) => files::purge::run(&arguments),
        Command::S3Key(arguments) => people::s3_key::run(&arguments),
        Command::Restore(arguments) => files::restore::run(&arguments),
        Command::Scan(arguments) => outside::scan::run(arguments),
        Command::Undo(arguments) => files::undo::run(&arguments),
        Command::Recover(arguments) => cluster::recover::run(&arguments),
        Command::Upgrade(arguments) => cluster::upgrade::run(&arguments),
        Command::Backup(arguments) => backup::run(&arguments),
        Command::RestoreCluster(arguments) => setup::restore_cluster::run(&arguments),
        Command::Debug(arguments) => cluster::debug::run(&arguments),
        Command::Key(arguments) => setup::key::run(&arguments),
        Command::Config(arguments) => setup::config_file::run(&arguments),
        Command::Dev(arguments) => setup::dev::run(&arguments),
        Command::Completions(arguments) => completions::run(&arguments),
        Command::Man(arguments) => man::run(&arguments),
        Command::Version(arguments) => version::run(&arguments),
        Command::Convert(arguments) => convert::run(&arguments),
        Command::RollCall(arguments) => setup::roll_call::run(&arguments),
    }
}

/// Runs a short command's future on this thread.
fn block_on<T>(work: impl Future<Output = Result<T, CliError>>) -> Result<T, CliError> {
    // One type for all commands saves compiling the runtime's code for each.
    let work: std::pin::Pin<Box<dyn Future<Output = _>>> = Box::pin(work);
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let runtime = runtime
        .map_err(|error| CliError::failed(format!("cannot start the async runtime: {error}")))?;
    let result = runtime.block_on(work);
    if result.is_err() {
        // A thread that hangs on a disk must not keep the error from being printed.
        runtime.shutdown_timeout(std::time::Duration::from_secs(5));
    }
    result
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_and_argument_has_help() {
        let mut command = Cli::command();
        command.build();
        let mut waiting = vec![command.clone()];
        while let Some(command) = waiting.pop() {
            assert!(command.get_about().is_some(), "`{}` has no description", command.get_name());
            for argument in command.get_arguments().filter(|argument| !argument.is_hide_set()) {
                assert!(
                    argument.get_help().is_some(),
                    "`{}` of `{}` has no help text",
                    argument.get_id(),
                    command.get_name()
                );
            }
            waiting.extend(command.get_subcommands().cloned());
        }
        command.debug_assert();
    }

    #[test]
    fn every_leaf_command_shows_an_example() {
        let mut command = Cli::command();
        command.build();
        for first in command.get_subcommands() {
            let shown = first.get_after_help().map(ToString::to_string).unwrap_or_default();
            assert!(shown.contains("skep "), "`{}` shows no example", first.get_name());
        }
    }

    #[test]
    fn settings_are_read() {
        assert_eq!(key_value("node.zone=a=b"), Ok(("node.zone".to_owned(), "a=b".to_owned())));
        assert!(key_value("node.zone").is_err());
    }
}
