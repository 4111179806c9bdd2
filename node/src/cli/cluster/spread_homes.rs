//! `skep datasource spread-homes`: moves existing homes to the other parts of their datasource.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use clap::Args;
use clap::builder::NonEmptyStringValueParser;
use serde_json::{Value, json};

use crate::cli::consent::{Consent, unconfirmed};
use crate::cli::errors::CliError;
use crate::cli::output;
use crate::cli::rest::{RestTarget, items};
use crate::cli::table;
use crate::cli::table::{Column, text};

const AFTER_HELP: &str = "\
People work on while their homes are copied. At the end of its move, a home and its shares answer
503 for a moment. If the command is interrupted, the move under way goes on; run it again for the
others.

Examples:
  skep datasource spread-homes personal --dry-run --config skep.toml
  skep datasource spread-homes personal --user ana --yes --config skep.toml";

const WHAT_ENDS: &str = "\
a moved home keeps its versions, recycle bins, shares, comments and denials. Its time travel, undo,
activities and feed begin again, so only `skep restore` can copy back an earlier state, and
webhooks send `resync`. Its entries get new ids, so tokens that are scoped to one must be made
again. Unfinished uploads start over, and idempotency keys are forgotten. A home stays if it has a
lock or a workspace's folder, or if something restricted has left its path there within the hour.
A dry run does not look for these";

const WHY_SKIPPED: &str = "\
these desktops have the sync layout `workspaces`, in which a move can destroy unsent edits. Change
it with `skep user sync-layout LOGIN home`, or let them finish syncing and pass --force";

const OLD_COPIES: &str = "\
the old copy of a moved home takes room and datasource quota, with all its versions, for as long as
permanently deleted files are kept. `skep purge` frees it, and those files too";

const COLUMNS: [Column; 5] = [
    ("user", "/Login", text),
    ("from", "/From", text),
    ("to", "/To", text),
    ("files", "/Files", text),
    ("size", "/Bytes", |bytes| output::bytes(bytes.as_u64().unwrap_or(0))),
];

/// The time for a plan, which asks for the size of each home.
const PLAN_PATIENCE: Duration = Duration::from_secs(600);
/// The seconds for which the command waits for new parts.
const PARTS_WAIT_SECONDS: u32 = 300;

#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(in crate::cli) struct SpreadHomesArguments {
    #[command(flatten)]
    target: RestTarget,
    /// Name of a spread datasource.
    name: String,
    /// Moves only this user's home, to the other part that has the fewest.
    #[arg(long, value_name = "LOGIN", value_parser = NonEmptyStringValueParser::new())]
    user: Option<String>,
    /// Moves that home even if it has left the first part, and the parts become no more equal.
    #[arg(long, requires = "user")]
    again: bool,
    /// Closes each home during its whole copy, for one that changes too often to be moved.
    #[arg(long)]
    close_first: bool,
    /// Also moves the homes whose desktops could lose unsent edits.
    #[arg(long)]
    force: bool,
    #[command(flatten)]
    consent: Consent,
}

pub(in crate::cli) fn run(arguments: &SpreadHomesArguments) -> Result<(), CliError> {
    let target = &arguments.target;
    let mut tried = BTreeSet::new();
    let mut plan = settled_plan(arguments, &tried)?;
    if arguments.consent.dry_run {
        print_plan(target, &plan);
        return Ok(());
    }
    let mut moved = Vec::new();
    let mut failed = Vec::new();
    let mut skipped = BTreeMap::from_iter(skipped_in(&plan));
    if !items(&plan["Moves"]).is_empty() {
        if !arguments.consent.yes {
            let homes = format!("homes that would move: {}; --dry-run lists them", plan["Total"]);
            return Err(unconfirmed(&format!("{homes}\n{WHAT_ENDS}")));
        }
        output::note(WHAT_ENDS);
    }
    while !items(&plan["Moves"]).is_empty() {
        let total = tried.len() as u64 + plan["Total"].as_u64().unwrap_or(0);
        for planned in items(&plan["Moves"]) {
            let login = text(&planned["Login"]);
            tried.insert(login.clone());
            let title = format!("{} of {total}: {login} to {}", tried.len(), text(&planned["To"]));
            match move_home(arguments, planned, &title) {
                Ok(()) => moved.push(planned.clone()),
                Err(error) if !error.is_failed_operation() => {
                    return Err(error.with_detail("a move that has begun goes on by itself"));
                }
                Err(error) => {
                    output::note(&format!("{title}: {error}"));
                    failed.push(json!({"Login": login, "Error": error.to_string()}));
                }
            }
        }
        if arguments.user.is_some() {
            break;
        }
        plan = settled_plan(arguments, &tried)?;
        skipped.extend(skipped_in(&plan));
    }
    let skipped: Vec<Value> = skipped.into_values().collect();
    let sentence = match tried.len() {
        0 => nothing_moves(&skipped).to_owned(),
        homes => format!("moved {} of {homes} homes", moved.len()),
    };
    target.report(&json!({"Moved": moved, "Failed": failed, "Skipped": skipped}), &sentence);
    print_skipped(&skipped);
    if !moved.is_empty() {
        output::note(OLD_COPIES);
    }
    // Without --user, other homes move instead of the skipped ones.
    if failed.is_empty() && (skipped.is_empty() || arguments.user.is_none()) {
        return Ok(());
    }
    Err(CliError::failed("some homes have stayed where they were, for the reasons above"))
}

/// Returns the plan for the parts that the datasource will have, without the homes in `skip`.
fn settled_plan(
    arguments: &SpreadHomesArguments,
    skip: &BTreeSet<String>,
) -> Result<Value, CliError> {
    let request = json!({
        "Datasource": arguments.name,
        "Login": arguments.user.as_deref().unwrap_or_default(),
        "Again": arguments.again,
        "Skip": skip,
        "Force": arguments.force,
    });
    for waited in 0..PARTS_WAIT_SECONDS {
        let target = arguments.target.waiting(PLAN_PATIENCE);
        let plan = target.call("POST /a/skep/spread/plan", &request)?;
        if plan["AwaitsParts"] != true {
            return Ok(plan);
        }
        if waited == 0 {
            output::note("waiting for the new parts");
        }
        std::thread::sleep(Duration::from_secs(1));
    }
    Err(CliError::failed("the new parts are not ready; `skep status` shows their groups"))
}

fn print_plan(target: &RestTarget, plan: &Value) {
    if target.json {
        output::line(format!("{plan:#}"));
        return;
    }
    let moves = items(&plan["Moves"]);
    let skipped = items(&plan["Skipped"]);
    table::print(moves, &COLUMNS, nothing_moves(skipped));
    print_skipped(skipped);
    if !moves.is_empty() {
        output::line(format!("homes that would move: {}", plan["Total"]));
        output::note(WHAT_ENDS);
        output::note(OLD_COPIES);
    }
}

fn skipped_in(plan: &Value) -> impl Iterator<Item = (String, Value)> {
    items(&plan["Skipped"]).iter().map(|home| (text(&home["Login"]), home.clone()))
}

fn nothing_moves(skipped: &[Value]) -> &'static str {
    if skipped.is_empty() { "no home needs to move" } else { "no home can move without --force" }
}

fn print_skipped(skipped: &[Value]) {
    for home in skipped {
        let holders: Vec<String> = items(&home["SyncedBy"]).iter().map(text).collect();
        let login = text(&home["Login"]);
        output::note(&format!("skipped {login}: synced by the desktops of {}", holders.join(", ")));
    }
    if !skipped.is_empty() {
        output::note(WHY_SKIPPED);
    }
}

fn move_home(
    arguments: &SpreadHomesArguments,
    planned: &Value,
    title: &str,
) -> Result<(), CliError> {
    let target = &arguments.target;
    let bar = output::permille_bar();
    bar.set_message(title.to_owned());
    let mut request = json!({
        "Login": planned["Login"],
        "To": planned["To"],
        "Job": "",
        "Force": arguments.force,
        "CloseFirst": arguments.close_first,
    });
    let result = loop {
        match target.call("POST /a/skep/spread/move", &request) {
            Ok(state) if state["Job"] == "" => break Ok(()),
            Ok(state) => {
                bar.set_position(state["Permille"].as_u64().unwrap_or(0));
                request["Job"] = state["Job"].clone();
            }
            Err(error) => break Err(error),
        }
    };
    bar.finish_and_clear();
    if result.is_ok() && !target.json {
        output::line(title);
    }
    result
}
