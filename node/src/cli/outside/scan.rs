//! `skep scan`: sets up virus scanning, and lists and releases blocked files.

use clap::{Args, Subcommand};
use serde_json::{Value, json};

use crate::cli::consent::Consent;
use crate::cli::errors::CliError;
use crate::cli::rest::{RestTarget, encoded, items};
use crate::cli::table;
use crate::cli::table::{Column, text};
use crate::cli::{amount, output};

const AFTER_HELP: &str = "\
A file that is infected, or that the scanner cannot read in full, stays listed, but nobody can read
it until it is released. While the scanner fails, uploads go on, and files that were never scanned
cannot be read.

Examples:
  skep scan enable /run/clamav/clamd.ctl
  skep scan status
  skep scan release 2-1742 --yes";

const COLUMNS: [Column; 6] = [
    ("id", "/Id", text),
    ("found", "/FoundAt", text),
    ("finding", "/Name", text),
    ("author", "/Author", text),
    ("datasource", "/Datasource", text),
    ("path", "/Path", path),
];

fn path(path: &Value) -> String {
    if path == "" { "(deleted; copies may remain)".to_owned() } else { text(path) }
}

/// Scans files for viruses with ClamAV's clamd.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(in crate::cli) struct ScanArguments {
    #[command(subcommand)]
    command: ScanCommand,
}

#[derive(Debug, Subcommand)]
enum ScanCommand {
    /// Tests a scanner's alerts and limits, and switches scanning on. Omitted settings stay.
    Enable {
        #[command(flatten)]
        target: RestTarget,
        /// The path of the socket, or the HOST:PORT, at which every node reaches clamd.
        #[arg(value_name = "SCANNER")]
        scanner: String,
        /// The datasources that are not scanned, or none. At first it is buckets.
        #[arg(long, value_name = "DATASOURCES", value_delimiter = ',')]
        exempt: Option<Vec<String>>,
        /// The size of the pieces of a file that may pass although it is too large. At first 25MiB.
        #[arg(long, value_name = "SIZE", value_parser = amount::size)]
        max_size: Option<u64>,
        /// The fate of files that clamd cannot read in full. At first they are refused.
        #[arg(long, value_parser = ["pass", "refuse"])]
        unscannable: Option<String>,
        /// Skips the test, and accepts a scanner that lets files pass unread.
        #[arg(long)]
        force: bool,
    },
    /// Switches scanning off. Blocked files stay blocked.
    Disable(RestTarget),
    /// Tests a scanner with harmless samples, and prints its version and its limit.
    Test {
        #[command(flatten)]
        target: RestTarget,
        /// The address of clamd. If omitted, it is the saved one.
        #[arg(value_name = "SCANNER")]
        scanner: Option<String>,
    },
    /// Shows whether the scanner works, and lists the blocked files.
    Status(RestTarget),
    /// Scans all files in the background, such as older ones or after new signatures.
    Again {
        #[command(flatten)]
        target: RestTarget,
        /// Scans only the blocked files, and unblocks those that are clean now.
        #[arg(long)]
        infected: bool,
    },
    /// Lets everybody read a blocked file and its copies. No later scan blocks it again.
    Release {
        #[command(flatten)]
        target: RestTarget,
        /// The id that the status or the refusal names.
        id: String,
        #[command(flatten)]
        consent: Consent,
    },
}

pub(in crate::cli) fn run(arguments: ScanArguments) -> Result<(), CliError> {
    match arguments.command {
        ScanCommand::Enable { target, scanner, mut exempt, max_size, unscannable, force } => {
            if let Some(names) = &mut exempt {
                names.retain(|name| name != "none");
            }
            let settings = json!({
                "Enabled": true,
                "Address": scanner,
                "ExemptDatasources": exempt,
                "MaxBytes": max_size,
                "RefuseUnscannable": unscannable.map(|fate| fate == "refuse"),
                "Force": force,
            });
            let done = "virus scanning is on; older files are scanned when they are first read, \
                        or by `skep scan again`";
            target.change("PUT /a/skep/scan", &settings, done)?;
            if !force && let Ok(status) = target.get("/a/skep/scan/status") {
                print_abilities(&target, &status);
            }
            Ok(())
        }
        ScanCommand::Disable(target) => {
            let done = "virus scanning is off; blocked files stay so until they are released";
            target.change("PUT /a/skep/scan", &json!({"Enabled": false}), done)
        }
        ScanCommand::Test { target, scanner } => {
            let scanner = json!({"Address": scanner.unwrap_or_default()});
            let answer = target.call("POST /a/skep/scan/test", &scanner)?;
            target.report(&answer, &format!("the scanner works: {}", text(&answer["Version"])));
            print_abilities(&target, &answer);
            Ok(())
        }
        ScanCommand::Status(target) => {
            let status = target.get("/a/skep/scan/status")?;
            target.report(&status, &headline(&status));
            print_abilities(&target, &status);
            if !target.json {
                print_findings(&status);
            }
            Ok(())
        }
        ScanCommand::Again { target, infected } => {
            let files = if infected { "the blocked files" } else { "all files" };
            let done =
                format!("{files} will be scanned again; `skep scan status` shows when that ends");
            target.change("POST /a/skep/scan/again", &json!({"Infected": infected}), &done)
        }
        ScanCommand::Release { target, id, consent } => {
            let call = format!("POST /a/skep/scan/release/{}", encoded(&id));
            let loss = format!("releasing {id} would unblock the file and its copies for good");
            let done = "the file and its copies can be read again";
            consent.ask(&target, || Ok(loss), || target.change(&call, &json!({}), done))
        }
    }
}

fn headline(status: &Value) -> String {
    let address = text(&status["Address"]);
    match text(&status["Error"]).as_str() {
        _ if status["Enabled"] != true => "virus scanning is off".to_owned(),
        "" => format!("virus scanning is on, and {address} works: {}", text(&status["Version"])),
        error => format!("virus scanning is on, but {address} fails: {error}"),
    }
}

fn print_abilities(target: &RestTarget, scanner: &Value) {
    if target.json {
        return;
    }
    if let Some(bytes @ 1..) = scanner["MaxFileBytes"].as_u64() {
        output::line(format!("it reads files of up to {} whole", output::bytes(bytes)));
    }
    if let Some(weakness) = scanner["Weakness"].as_str().filter(|it| !it.is_empty()) {
        output::note(&format!("files can pass unread, because the scanner {weakness}"));
    }
}

fn print_findings(status: &Value) {
    table::print(items(&status["Findings"]), &COLUMNS, "no infected file is known");
    if !items(&status["Unscannable"]).is_empty() {
        output::line("\nblocked, because they cannot be scanned:");
        table::print(items(&status["Unscannable"]), &COLUMNS, "");
    }
    for (field, lead) in [
        ("ScanningAgain", "files are being scanned again in"),
        ("Incomplete", "there may be more blocked files in"),
    ] {
        if !items(&status[field]).is_empty() {
            output::note(&format!("{lead} {}", text(&status[field])));
        }
    }
}
