//! `skep group`: manages user groups.

use clap::{Args, Subcommand};
use serde_json::{Value, json};

use super::account::USER_COLUMNS;
use crate::cli::consent::Consent;
use crate::cli::errors::CliError;
use crate::cli::output;
use crate::cli::rest::{RestTarget, encoded};
use crate::cli::table::{Column, text};

const AFTER_HELP: &str = "\
Examples:
  skep group create /staff
  skep user move alice /staff
  skep group members /staff --json";

const COLUMNS: [Column; 5] = [
    ("path", "/FullPath", text),
    ("name", "/Attributes/displayName", text),
    ("id", "/Uuid", text),
    ("kept apart", "/KeepApart", text),
    ("sees everybody", "/SeesEverybody", text),
];
const ROOT: &str = "/a/role/ROOT_GROUP";

/// Lists, creates or deletes user groups.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(in crate::cli) struct GroupArguments {
    #[command(subcommand)]
    command: GroupCommand,
}

#[derive(Debug, Args)]
struct NamedGroup {
    #[command(flatten)]
    target: RestTarget,
    /// The group's path, such as /staff/sales.
    #[arg(value_parser = normalized)]
    path: String,
}

#[derive(Debug, Subcommand)]
enum GroupCommand {
    /// Lists all user groups.
    List(RestTarget),
    /// Creates a user group in an existing one.
    Create(NamedGroup),
    /// Lists the users of a group and of the groups below it.
    Members(NamedGroup),
    /// Lets the group's members see only each other. Workspaces stay as open as they are.
    KeepApart {
        #[command(flatten)]
        group: NamedGroup,
        /// Ends that.
        #[arg(long)]
        off: bool,
    },
    /// Lets the group's members see the people who are kept apart, unless they are kept apart too.
    SeeEverybody {
        #[command(flatten)]
        target: RestTarget,
        /// The group's path, such as /staff/sales, or / for all people.
        path: String,
        /// Ends that.
        #[arg(long)]
        off: bool,
    },
    /// Deletes an empty user group.
    Delete {
        #[command(flatten)]
        group: NamedGroup,
        #[command(flatten)]
        consent: Consent,
    },
}

pub(in crate::cli) fn run(arguments: &GroupArguments) -> Result<(), CliError> {
    match &arguments.command {
        GroupCommand::List(target) => {
            target.list(&all(target)?, &COLUMNS, "no user group");
            if !target.json && target.get(ROOT)?["SeesEverybody"] == true {
                output::line("the root group / sees everybody");
            }
        }
        GroupCommand::Create(NamedGroup { target, path }) => {
            let (parent, name) = path.rsplit_once('/').unwrap_or_default();
            let group = json!({"IsGroup": true, "GroupPath": parent, "GroupLabel": name});
            let call = format!("PUT /a/user/{}", encoded(name));
            target.change(&call, &group, &format!("created group {path}"))?;
        }
        GroupCommand::Members(NamedGroup { target, path }) => {
            target.list(&members(target, path)?, &USER_COLUMNS, "no member");
        }
        GroupCommand::KeepApart { group: NamedGroup { target, path }, off } => {
            let state = if *off { "no longer" } else { "now" };
            let done = format!("group {path} is {state} kept apart");
            set(target, path, json!({"KeepApart": !off}), &done)?;
        }
        GroupCommand::SeeEverybody { target, path, off } => {
            let fields = json!({"SeesEverybody": !off});
            let state = if *off { "no longer" } else { "now" };
            let done = format!("group {path} {state} sees everybody");
            if path == "/" {
                target.change(&format!("PUT {ROOT}"), &fields, &done)?;
            } else {
                set(target, &normalized(path).map_err(CliError::failed)?, fields, &done)?;
            }
        }
        GroupCommand::Delete { group: NamedGroup { target, path }, consent } => {
            let names: Vec<_> = path.split('/').map(encoded).collect();
            let route = format!("/a/user{}/", names.join("/"));
            let call = format!("DELETE {route}");
            let loss = || {
                target.check_deletion(&route)?;
                Ok(format!("deleting group {path} would end its grants and its places in cells"))
            };
            let done = format!("deleted group {path}");
            consent.ask(target, loss, || target.change(&call, &json!({}), &done))?;
        }
    }
    Ok(())
}

/// Changes fields of the existing group at a path.
fn set(target: &RestTarget, path: &str, mut fields: Value, done: &str) -> Result<(), CliError> {
    let (parent, name) = path.rsplit_once('/').unwrap_or_default();
    fields["IsGroup"] = json!(true);
    fields["Uuid"] = json!(id_of(target, path)?);
    fields["GroupPath"] = json!(parent);
    target.change(&format!("PUT /a/user/{}", encoded(name)), &fields, done)
}

/// Returns the users in and below the group at a path.
pub(super) fn members(target: &RestTarget, path: &str) -> Result<Vec<Value>, CliError> {
    if path != "/" {
        id_of(target, path)?;
    }
    let query = json!({"GroupPath": path, "Recursive": true, "NodeType": "USER"});
    target.search("/a/user", json!({"Queries": [query]}), "Users")
}

/// Returns the id of the user group at a path.
pub(in crate::cli) fn id_of(target: &RestTarget, path: &str) -> Result<String, CliError> {
    let found = all(target)?.into_iter().find(|group| group["FullPath"] == path);
    let id = found.map(|group| text(&group["Uuid"]));
    id.ok_or_else(|| CliError::not_found(format!("there is no group {path}")))
}

fn all(target: &RestTarget) -> Result<Vec<Value>, CliError> {
    target.search("/a/user", json!({"Queries": [{"NodeType": "GROUP"}]}), "Groups")
}

pub(in crate::cli) fn normalized(path: &str) -> Result<String, &'static str> {
    match path.trim_matches('/') {
        "" => Err("name a group below the root, such as /staff"),
        names => Ok(format!("/{names}")),
    }
}
