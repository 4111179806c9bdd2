//! `skep audit`: searches and exports the audit log.

use std::fs::{OpenOptions, Permissions};
use std::io::{self, Write};
use std::os::unix::fs::{FileTypeExt, OpenOptionsExt, PermissionsExt};
use std::path::{Path, PathBuf};

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use skep_devices::durable_file::MODE_SECRET;

use super::{DAY_SECONDS, now_seconds};
use crate::cli::errors::CliError;
use crate::cli::rest::{RestTarget, items};
use crate::cli::table::{Column, moment, text};

const AFTER_HELP: &str = "\
Examples:
  skep audit search '+UserName:bob -Outcome:done'
  skep audit export downloads.xlsx +Action:download --days 30";

/// The number of lines that one call asks for.
const PAGE: usize = 1_000;
const COLUMNS: [Column; 7] = [
    ("time", "/Ts", moment),
    ("user", "/UserName", text),
    ("address", "/RemoteAddress", text),
    ("action", "/Action", text),
    ("outcome", "/Outcome", text),
    ("subject", "/NodePath", text),
    ("detail", "/Detail", text),
];

/// Searches or exports the audit log.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(in crate::cli) struct AuditArguments {
    #[command(subcommand)]
    command: AuditCommand,
}

#[derive(Debug, Args)]
struct AuditSelection {
    #[command(flatten)]
    target: RestTarget,
    /// Conditions such as +UserName:bob or -Outcome:done, and words to look for.
    #[arg(default_value = "", allow_hyphen_values = true)]
    query: String,
    /// The number of days to look back.
    #[arg(long, default_value_t = 7)]
    days: u32,
    /// The earliest time instead, such as 2h, yesterday or 2026-11-20T08:00:00Z.
    #[arg(long, value_name = "TIME", value_parser = crate::cli::moment::past)]
    #[arg(conflicts_with = "days")]
    since: Option<u64>,
}

#[derive(Debug, Subcommand)]
enum AuditCommand {
    /// Prints matching lines, newest first.
    Search {
        #[command(flatten)]
        selection: AuditSelection,
        /// The maximum number of lines.
        #[arg(long, default_value_t = 100, value_name = "COUNT")]
        limit: usize,
    },
    /// Copies each day's lines to a folder from now on. Without a folder, shows the progress.
    Archive {
        /// The folder, starting with a workspace. An empty text stops archiving.
        folder: Option<String>,
        #[command(flatten)]
        target: RestTarget,
    },
    /// Writes matching lines to a file, up to 60 MiB.
    Export {
        /// A new or empty file. It is a workbook if its name ends in .xlsx, and otherwise CSV.
        file: PathBuf,
        #[command(flatten)]
        selection: AuditSelection,
    },
}

pub(in crate::cli) fn run(arguments: &AuditArguments) -> Result<(), CliError> {
    match &arguments.command {
        AuditCommand::Search { selection, limit } => {
            selection.target.list(&selection.lines(*limit)?, &COLUMNS, "no matching line");
        }
        AuditCommand::Archive { folder, target } => {
            let answer = match folder {
                Some(path) => target.call("PUT /a/skep/audit/archive", &json!({"Path": path}))?,
                None => target.get("/a/skep/audit/archive")?,
            };
            let columns: [Column; 2] =
                [("folder", "/Path", text), ("archived until", "/ArchivedUntil", moment)];
            let rows = Vec::from_iter((answer["Path"] != "").then_some(answer));
            target.list(&rows, &columns, "the audit log is not archived");
        }
        AuditCommand::Export { file, selection } => {
            let is_workbook = file.extension().is_some_and(|extension| extension == "xlsx");
            let mut request = selection.request();
            request["Format"] = json!(if is_workbook { "XLSX" } else { "CSV" });
            let bytes = selection.target.fetch("POST /a/log/audit/export", &request)?;
            let name = file.display().to_string();
            write_private(file, &bytes)
                .map_err(|error| CliError::failed(format!("cannot write {name}: {error}")))?;
            let written = json!({"File": name, "Size": bytes.len()});
            if name != "/dev/stdout" {
                selection.target.report(&written, &format!("wrote {name}"));
            }
        }
    }
    Ok(())
}

/// Writes a file that only its owner can read. The path may also be a pipe, such as `/dev/stdout`.
fn write_private(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = OpenOptions::new().append(true).create(true).mode(MODE_SECRET).open(path)?;
    let found = file.metadata()?;
    if (found.is_file() && found.len() > 0) || found.file_type().is_block_device() {
        let why = "it holds data, and nothing is ever overwritten; name a new file";
        return Err(io::Error::other(why));
    }
    if found.is_file() {
        // The file may have existed. Some file systems have no modes.
        let _best_effort = file.set_permissions(Permissions::from_mode(MODE_SECRET));
    }
    file.write_all(bytes)
}

impl AuditSelection {
    fn request(&self) -> Value {
        let by_days = now_seconds().saturating_sub(u64::from(self.days) * DAY_SECONDS);
        let since = self.since.map_or(by_days, |micros| micros / 1_000_000);
        json!({"Query": format!("+Ts:>{since} {}", self.query)})
    }

    fn lines(&self, limit: usize) -> Result<Vec<Value>, CliError> {
        let (mut request, mut lines) = (self.request(), Vec::new());
        while lines.len() < limit {
            request["Size"] = json!(PAGE.min(limit - lines.len()));
            let page = self.target.call("POST /a/log/audit", &request)?;
            lines.extend_from_slice(items(&page["Logs"]));
            let Some(cursor) = page["Cursor"].as_str() else { break };
            request["Cursor"] = json!(cursor);
        }
        Ok(lines)
    }
}
