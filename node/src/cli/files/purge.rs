//! `skep purge`: frees permanently deleted files before their retention ends.

use clap::Args;
use indicatif::ProgressBar;
use serde_json::json;
use skep_ports::ActionMode;

use crate::cli::errors::CliError;
use crate::cli::rest::RestTarget;
use crate::cli::{moment, output};

const AFTER_HELP: &str = "\
A purged file can no longer be read from the history or restored. Live and recycled files lose
only the versions that somebody has deleted. An interrupted purge can be repeated.

Examples:
  skep purge
  skep purge pydiods1 --older-than 2d --yes";

/// Frees the space of permanently deleted files now.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct PurgeArguments {
    #[command(flatten)]
    target: RestTarget,
    /// The datasources to purge; all if omitted.
    #[arg(value_name = "DATASOURCE")]
    datasources: Vec<String>,
    /// Spares the files that were deleted since this time, such as 12h or yesterday.
    #[arg(long, value_name = "TIME", value_parser = moment::age)]
    older_than: Option<u64>,
    /// Frees instead the shards of datasources that a restore has lost. A newer backup of the
    /// metadata needs them.
    #[arg(long, conflicts_with_all = ["datasources", "older_than"])]
    unknown_shards: bool,
    /// Confirms the purge, which cannot be undone and is otherwise a dry run.
    #[arg(long)]
    yes: bool,
    /// Only says what would be deleted, as the command also does without --yes.
    #[arg(long, conflicts_with = "yes")]
    dry_run: bool,
}

/// The sums of all steps in one datasource.
struct Purged {
    files: u64,
    versions: u64,
    bytes: u64,
    condemned_bytes: u64,
}

pub(crate) fn run(arguments: &PurgeArguments) -> Result<(), CliError> {
    if arguments.unknown_shards {
        let mode = if arguments.yes { ActionMode::Apply } else { ActionMode::DryRun };
        return crate::cli::backup::unknown_shards::purge(&arguments.target, mode);
    }
    let (mut results, mut has_found_any) = (Vec::new(), false);
    let verb = if arguments.yes { "purged" } else { "would purge" };
    for name in chosen_datasources(arguments)? {
        let Purged { files, versions, bytes, condemned_bytes } = purge(arguments, &name)?;
        has_found_any |= files > 0 || versions > 0 || condemned_bytes > 0;
        if !arguments.target.json {
            let noun = if files == 1 { "file" } else { "files" };
            let size = output::bytes(bytes);
            let others = match versions {
                0 => String::new(),
                1 => " and 1 deleted version".to_owned(),
                _ => format!(" and {versions} deleted versions"),
            };
            let what = format!("{files} permanently deleted {noun}{others}");
            let bound = if arguments.yes || bytes == 0 { "" } else { "at most " };
            output::line(format!("{name}: {verb} {what}, {bound}{size}"));
            if condemned_bytes > 0 {
                let size = output::bytes(condemned_bytes);
                output::line(format!("{name}: {verb} {size} awaiting collection"));
            }
        }
        results.push(json!({
            "Datasource": name, "Files": files, "Bytes": bytes, "CondemnedBytes": condemned_bytes,
            "Versions": versions
        }));
    }
    if arguments.target.json {
        output::line(json!({"Purged": arguments.yes, "Datasources": results}).to_string());
    } else if !has_found_any {
        output::note("recycle bins are not purged; to free their space, empty them first");
    } else if arguments.yes {
        output::note("the devices free the space in the background; `skep status` shows it");
    } else if !arguments.dry_run {
        output::note("nothing was changed; this cannot be undone, so confirm it with --yes");
    }
    Ok(())
}

/// Checks all names first, so that a misspelt one purges nothing.
fn chosen_datasources(arguments: &PurgeArguments) -> Result<Vec<String>, CliError> {
    let listed = arguments.target.call("GET /a/config/datasource", &json!({}))?;
    let rows = listed["DataSources"].as_array().into_iter().flatten();
    let mut names: Vec<String> =
        rows.filter_map(|row| row["Name"].as_str()).map(str::to_owned).collect();
    if let Some(unknown) = arguments.datasources.iter().find(|name| !names.contains(name)) {
        let why = format!("there is no datasource {unknown}; choose from {}", names.join(", "));
        return Err(CliError::failed(why));
    }
    names.retain(|name| arguments.datasources.is_empty() || arguments.datasources.contains(name));
    Ok(names)
}

/// Goes through one datasource, and returns the number and the size of its deleted files.
fn purge(arguments: &PurgeArguments, name: &str) -> Result<Purged, CliError> {
    let mut request = json!({
        "Datasource": name,
        "OlderThanSeconds": arguments.older_than.unwrap_or(0),
        "Confirm": arguments.yes,
    });
    let (mut files, mut bytes, mut condemned_bytes) = (0, 0, 0);
    let mut versions = 0;
    let progress = ProgressBar::new_spinner();
    loop {
        let step = arguments.target.call("POST /a/skep/purge", &request)?;
        files += step["Files"].as_u64().unwrap_or(0);
        versions += step["Versions"].as_u64().unwrap_or(0);
        bytes += step["Bytes"].as_u64().unwrap_or(0);
        condemned_bytes += step["CondemnedBytes"].as_u64().unwrap_or(0);
        let Some(cursor) = step["Cursor"].as_str().filter(|cursor| !cursor.is_empty()) else {
            return Ok(Purged { files, versions, bytes, condemned_bytes });
        };
        request["Cursor"] = json!(cursor);
        progress.set_message(format!("{name}: {files} files so far, {}", output::bytes(bytes)));
    }
}
