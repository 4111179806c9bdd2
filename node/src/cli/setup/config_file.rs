//! `skep config`: prints the example configuration or validates a file.

use clap::{Args, Subcommand};
use skep_cluster::config::Config;
use skep_cluster::disks::file_system::configured_warnings;

use crate::cli::errors::CliError;
use crate::cli::{ConfigSource, output};

const AFTER_HELP: &str = "\
Examples:
  skep config example > /etc/skep/skep.toml
  skep config check
  SKEP_NODE_ZONE=west skep config check --set memory.budget_mib=512";

/// Prints an example configuration, or checks one.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct ConfigArguments {
    #[command(subcommand)]
    command: ConfigCommand,
}

#[derive(Debug, Subcommand)]
enum ConfigCommand {
    /// Prints an example file with every key's description, default and environment variable.
    Example,
    /// Validates a configuration, including environment variables and flags, and lists all errors.
    Check(ConfigSource),
}

pub(crate) fn run(arguments: &ConfigArguments) -> Result<(), CliError> {
    match &arguments.command {
        ConfigCommand::Example => output::line(skep_cluster::config::example().trim_end()),
        ConfigCommand::Check(source) => {
            let config = source.load()?;
            if let Some(tls) = &config.api.tls {
                skep_cluster::tls::api::server_config(&tls.certificate_file, &tls.key_file)
                    .map_err(|error| CliError::usage(error.to_string()))?;
            }
            super::join::load_secret(&config)?;
            note_file_systems(&config);
            output::line(format!(
                "{} is valid: node {}, zone {}",
                config.file.display(),
                config.node.name,
                config.node.zone
            ));
        }
    }
    Ok(())
}

/// Prints the warnings about the file systems of the configured folders.
pub(crate) fn note_file_systems(config: &Config) {
    configured_warnings(config).iter().for_each(|warning| output::note(&warning.text));
}
