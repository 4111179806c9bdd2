//! `skep undo`: undoes what one person, credential or link has changed since a time.

use bytes::Bytes;
use clap::Args;
use serde_json::{Value, json};
use skep_api::service::jobs::parse_job_name;

use super::restore::follow;
use crate::cli::client::{Admin, TargetNode};
use crate::cli::errors::CliError;
use crate::cli::rest::{RestTarget, encoded, items};
use crate::cli::table::{self, Column};
use crate::cli::{moment, output};

const AFTER_HELP: &str = "\
In all workspaces, each entry returns to its state before the author's changes. What others have
changed later stays, and is listed as a conflict. Nothing is deleted permanently. First revoke the
token or disable the account, or its client may repeat the damage.

A file that the author has created since that time has no earlier state. If the author has also
overwritten or deleted it, it is listed as ruined, with the command that mends it.

A dry run with --by also lists that person's credentials, even revoked ones. Without an author, it
only lists everybody who has made changes since that time.

The cluster does this as a job. Interrupting the command does not stop the job.

Examples:
  skep undo --since 2h --dry-run
  skep undo --by alice --since 2h --dry-run
  skep undo --by alice --since 2026-11-20T08:00:00Z";

const AUTHOR_COLUMNS: [Column; 7] = [
    ("by", "/By", table::text),
    ("credential", "/Credential", table::text),
    ("link", "/Link", table::text),
    ("label", "/Label", table::text),
    ("changes", "/Changes", table::text),
    ("first", "/FirstAt", table::text),
    ("last", "/LastAt", table::text),
];

/// Undoes what one person, credential or link has changed since a time.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct UndoArguments {
    #[command(flatten)]
    target: TargetNode,
    /// The author. The account may be disabled; name a deleted one by id.
    #[arg(long, value_name = "LOGIN")]
    by: Option<String>,
    /// Undoes the changes of this public link's visitors instead.
    #[arg(long, value_name = "ID", conflicts_with_all = ["by", "credential"])]
    link: Option<String>,
    /// Undoes only the changes made with password, token:ID or session:ID, or those of undo:ID.
    #[arg(long)]
    credential: Option<String>,
    /// Start of the period, such as 2h, yesterday or 2026-11-20T08:00:00Z.
    #[arg(long, value_name = "TIME", value_parser = moment::past_text)]
    since: String,
    /// End of the period, such as that of a dry run. If omitted, it is now.
    #[arg(long, value_name = "TIME", value_parser = moment::past_text)]
    until: Option<String>,
    /// Adds a second undo from this time, which mends ruined files. A report names the time.
    #[arg(long, value_name = "TIME", value_parser = moment::past_text)]
    mend_since: Option<String>,
    /// Undoes only in this workspace or workspace/folder.
    #[arg(long)]
    path: Option<String>,
    /// Moves the author's new entries to the recycle bin, except the ruined ones.
    #[arg(long)]
    recycle_new: bool,
    /// Shows what would change without changing anything.
    #[arg(long)]
    dry_run: bool,
    /// Allows new readers, such as those of cells and links that were created after that time.
    #[arg(long)]
    into_shares: bool,
    /// Undoes although a datasource is frozen.
    #[arg(long)]
    even_if_frozen: bool,
    /// Prints JSON.
    #[arg(long)]
    json: bool,
}

pub(crate) fn run(arguments: &UndoArguments) -> Result<(), CliError> {
    let by = arguments.by.as_deref().unwrap_or_default();
    let link = arguments.link.as_deref().unwrap_or_default();
    let credential = arguments.credential.as_deref().unwrap_or_default();
    let rest = RestTarget::of(arguments.target.clone());
    let lists_authors = arguments.dry_run && link.is_empty() && credential.is_empty();
    if by.is_empty() && lists_authors {
        return list_authors(arguments, &rest);
    }
    if by.is_empty() && link.is_empty() && !credential.starts_with("undo:") {
        let advice = "name the author with --by or --link; --dry-run without an author lists them";
        return Err(CliError::usage(advice));
    }
    let mut request = json!({
        "By": by,
        "Link": link,
        "Credential": credential,
        "Since": arguments.since,
        "Until": arguments.until.as_deref().unwrap_or_default(),
        "Path": arguments.path.as_deref().unwrap_or_default(),
        "RecycleNew": arguments.recycle_new,
        "IntoShares": arguments.into_shares,
        "EvenIfFrozen": arguments.even_if_frozen,
        "DryRun": arguments.dry_run,
    });
    // A node of the previous release refuses this field.
    if let Some(since) = &arguments.mend_since {
        request["MendSince"] = json!(since);
    }
    let started = rest.call("POST /a/skep/undo", &request)?;
    let id = parse_job_name(text(&started["Id"]))
        .ok_or_else(|| CliError::failed("the node did not name the job"))?;
    let job = Bytes::copy_from_slice(&id.0);
    arguments.target.with_admin(async |admin: Admin| follow(&admin, &job).await)?;
    let report = rest.call(&format!("GET /a/skep/undo/{id}"), &json!({}))?;
    if arguments.json {
        let mend_command = mend_command(arguments, &report);
        let mut report = in_snake_case(report);
        report["mend_command"] = json!(mend_command.unwrap_or_default());
        report["done"] = json!(!arguments.dry_run);
        output::line(report.to_string());
    } else {
        print(arguments, &report);
        if lists_authors {
            list_authors(arguments, &rest)?;
        }
    }
    Ok(())
}

/// Prints the people, credentials and links that have made changes since the start of the period.
fn list_authors(arguments: &UndoArguments, rest: &RestTarget) -> Result<(), CliError> {
    let since = encoded(&arguments.since);
    let by = encoded(arguments.by.as_deref().unwrap_or_default());
    let path = encoded(arguments.path.as_deref().unwrap_or_default());
    let found = rest.get(&format!("/a/skep/undo/authors?Since={since}&By={by}&Path={path}"))?;
    if arguments.json {
        output::line(in_snake_case(found).to_string());
        return Ok(());
    }
    table::print(items(&found["Authors"]), &AUTHOR_COLUMNS, "no change was found since then");
    if found["Complete"] == false {
        output::note("only the newest changes were read, so authors may be missing");
    }
    Ok(())
}

fn print(arguments: &UndoArguments, report: &Value) {
    let verb = if arguments.dry_run { "would be" } else { "were" };
    let since = text(&report["Since"]);
    let until = text(&report["Until"]);
    let counts = text(&report["Message"]);
    output::line(format!("the changes from {since} to {until} {verb} undone: {counts}"));
    let conflicts = report["Conflicts"].as_array().map(Vec::as_slice).unwrap_or_default();
    for conflict in conflicts {
        output::line(format!("  {:?}: {}", text(&conflict["Path"]), text(&conflict["Message"])));
    }
    if report["ConflictCount"] != conflicts.len() {
        output::note(
            "not all conflicts are listed; see those of a folder with --path and --dry-run",
        );
    }
    if report["Created"] != 0 && !arguments.recycle_new && report["Recycled"] != report["Created"] {
        output::note("new entries stay unless they are in the way; --recycle-new removes them");
    }
    print_ruined(arguments, report);
    if !arguments.dry_run {
        let credential = text(&report["UndoCredential"]);
        output::note(&format!(
            "to take this back: skep undo --credential {credential} --since {until}"
        ));
    } else if report["NeedsConsent"] == true {
        output::note("this could give something new readers, so it needs --into-shares");
    }
}

/// Prints the files that stay overwritten or deleted, and the way to mend them.
fn print_ruined(arguments: &UndoArguments, report: &Value) {
    if report["RuinedComplete"] != true {
        output::note(
            "during this upgrade, the author's own new files may stay ruined without being \
             listed; repeat the dry run once the upgrade is finished",
        );
    }
    let count = report["RuinedCount"].as_u64().unwrap_or(0);
    if count == 0 {
        return;
    }
    output::line(format!("files that the author has created in this period stay ruined: {count}"));
    let ruined = items(&report["Ruined"]);
    for file in ruined {
        output::line(format!("  {:?}: {}", text(&file["Path"]), text(&file["Message"])));
    }
    if count != ruined.len() as u64 {
        output::note(
            "not all ruined files are listed; see those of a folder with --path and --dry-run",
        );
    }
    match mend_command(arguments, report) {
        Some(command) => output::line(format!("to mend them: {command}")),
        None => output::note(
            "no undo mends them; restore them from their versions or from the recycle bin",
        ),
    }
}

/// Returns the command that adds the second undo which a report offers.
fn mend_command(arguments: &UndoArguments, report: &Value) -> Option<String> {
    let mend_since = report["MendSince"].as_str().filter(|it| !it.is_empty())?;
    let mut command = "skep undo".to_owned();
    for (flag, value) in [
        ("by", arguments.by.as_deref()),
        ("link", arguments.link.as_deref()),
        ("credential", arguments.credential.as_deref()),
        ("path", arguments.path.as_deref()),
        ("since", report["Since"].as_str()),
        ("until", report["Until"].as_str()),
        ("mend-since", Some(mend_since)),
    ] {
        command.extend(value.map(|value| format!(" --{flag} {}", shell_word(value))));
    }
    for (flag, is_set) in [
        (" --recycle-new", arguments.recycle_new),
        (" --into-shares", arguments.into_shares),
        (" --even-if-frozen", arguments.even_if_frozen),
    ] {
        command.extend(is_set.then_some(flag));
    }
    Some(command)
}

/// Quotes a value unless a shell takes it as it is.
fn shell_word(value: &str) -> String {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || "-_.:/@+".contains(letter);
    if !value.is_empty() && value.chars().all(is_plain) {
        return value.to_owned();
    }
    format!("'{}'", value.replace('\'', "'\\''"))
}

fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

/// Spells the keys of a REST answer as `skep restore --json` does.
pub(crate) fn in_snake_case(value: Value) -> Value {
    let spelled = |key: &str| {
        let mut spelled = String::new();
        for letter in key.chars() {
            if letter.is_ascii_uppercase() && !spelled.is_empty() {
                spelled.push('_');
            }
            spelled.push(letter.to_ascii_lowercase());
        }
        spelled
    };
    match value {
        Value::Object(fields) => {
            fields.into_iter().map(|(key, value)| (spelled(&key), in_snake_case(value))).collect()
        }
        Value::Array(items) => items.into_iter().map(in_snake_case).collect(),
        other => other,
    }
}
