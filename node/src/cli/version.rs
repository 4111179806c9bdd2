//! `skep version`: describes this binary.

use clap::Args;

use super::errors::CliError;
use super::output;

/// Prints the version, and says whether this binary contains the web page.
#[derive(Debug, Args)]
#[command(after_help = "Example:\n  skep version")]
pub(super) struct VersionArguments {}

pub(super) fn run(_arguments: &VersionArguments) -> Result<(), CliError> {
    output::line(concat!("skep ", env!("CARGO_PKG_VERSION")));
    output::line(concat!("build: ", env!("SKEP_PROFILE")));
    output::line(if skep_api::pages::page::is_built() { "web: included" } else { "web: none" });
    output::line(format!("level: {}", skep_metadata::level::Level::NEWEST));
    Ok(())
}
