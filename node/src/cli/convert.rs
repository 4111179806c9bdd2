//! `skep convert`: the child process in which a node parses a file.

use clap::Args;

use super::errors::CliError;

/// Converts standard input to text or a thumbnail. Nodes run this command themselves.
#[derive(Debug, Args)]
#[command(hide = true, after_help = "Example:\n  skep convert '\"pdf-text\"' < report.pdf")]
pub(super) struct ConvertArguments {
    /// The conversion, as JSON.
    conversion: String,
}

pub(super) fn run(arguments: &ConvertArguments) -> Result<(), CliError> {
    serde_json::from_str(&arguments.conversion)
        .map_err(std::io::Error::from)
        .and_then(crate::converter::serve)
        .map_err(|error| CliError::failed(format!("cannot convert: {error}")))
}
