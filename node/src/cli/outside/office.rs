//! `skep office`: sets up the editor in which people open office documents.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use serde_json::{Value, json};

use crate::cli::errors::CliError;
use crate::cli::files::undo::in_snake_case;
use crate::cli::rest::{RestTarget, items};
use crate::cli::table::text;

const AFTER_HELP: &str = "\
This is experimental: it has run against a stand-in, but not against Collabora or OnlyOffice.

Examples:
  skep office enable https://office.example.org --network 10.0.0.7
  skep office test";

/// Sets up editing in Collabora Online or OnlyOffice.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(in crate::cli) struct OfficeArguments {
    #[command(subcommand)]
    command: OfficeCommand,
}

#[derive(Debug, Subcommand)]
enum OfficeCommand {
    /// Tests the connection to an editor, and then switches editing on or replaces its settings.
    Enable(EditorToUse),
    /// Shows the settings.
    Status(RestTarget),
    /// Tests the connection from this node to the editor.
    Test(RestTarget),
    /// Switches editing off. Open documents can no longer be saved.
    Disable(RestTarget),
}

#[derive(Debug, Args)]
struct EditorToUse {
    #[command(flatten)]
    target: RestTarget,
    /// The editor's address, with http or https.
    url: String,
    /// An address or network from which the editor calls Skep. Repeat it, or use commas.
    #[arg(long = "network", value_name = "CIDR", value_delimiter = ',', required = true)]
    networks: Vec<String>,
    /// The one address under which the editor reaches Skep. If omitted, it is the public URL.
    #[arg(long, value_name = "URL")]
    skep_url: Option<String>,
    /// A PEM file with the authority of the editor's certificate, if the system lacks it.
    #[arg(long, value_name = "FILE")]
    authority: Option<PathBuf>,
}

pub(in crate::cli) fn run(arguments: &OfficeArguments) -> Result<(), CliError> {
    let (target, call, body) = match &arguments.command {
        OfficeCommand::Enable(editor) => (&editor.target, "PUT /a/skep/office", settings(editor)?),
        OfficeCommand::Status(target) => (target, "GET /a/skep/office", json!({})),
        OfficeCommand::Test(target) => (target, "POST /a/skep/office/test", json!({})),
        OfficeCommand::Disable(target) => (target, "DELETE /a/skep/office", json!({})),
    };
    let report = in_snake_case(target.call(call, &body)?);
    let is_test = matches!(arguments.command, OfficeCommand::Test(_));
    let result = if is_test { "the editor answers\n" } else { "" };
    target.report(&report, &format!("{result}{}", described(&report)));
    Ok(())
}

fn settings(editor: &EditorToUse) -> Result<Value, CliError> {
    let read = |path: &PathBuf| {
        std::fs::read_to_string(path)
            .map_err(|error| CliError::failed(format!("cannot read {}: {error}", path.display())))
    };
    Ok(json!({
        "EditorUrl": editor.url,
        "Networks": editor.networks,
        "SkepUrl": editor.skep_url.as_deref().unwrap_or_default(),
        "Authority": editor.authority.as_ref().map(read).transpose()?.unwrap_or_default(),
    }))
}

fn described(report: &Value) -> String {
    if report["enabled"] != true {
        return "office editing is off".to_owned();
    }
    let settings = &report["settings"];
    let origin = report["browser_origin"].as_str().filter(|origin| !origin.is_empty());
    let lines = format!(
        "office editing is on (experimental)\neditor: {}\nbrowsers open it at: {}\n\
         it calls from: {}\nit reaches Skep at: {}\n\
         it edits {} kinds of file, and shows {} more\n{}",
        text(&settings["editor_url"]),
        origin.unwrap_or("unknown; run `skep office test`"),
        text(&settings["networks"]),
        text(&settings["skep_url"]),
        items(&report["formats"]["edited"]).len(),
        items(&report["formats"]["viewed"]).len(),
        report["last_refusal"].as_str().unwrap_or_default(),
    );
    lines.trim_end().to_owned()
}
