//! `skep cell`: manages the cells of all users.

use clap::{Args, Subcommand};
use serde_json::{Map, Value, json};

use super::role::RoleKind;
use super::{access_end, group};
use crate::cli::consent::{Consent, report_removal};
use crate::cli::errors::CliError;
use crate::cli::rest::{RestTarget, encoded};
use crate::cli::table::{Column, count, each, moment, text};

const AFTER_HELP: &str = "\
A member is a login, the path of a user group such as /staff, or team:NAME.

Examples:
  skep cell list
  skep cell create Plans --owner alice --path common-files/plans --writer bob --config skep.toml
  skep cell add ID team:Design";

const COLUMNS: [Column; 6] = [
    ("name", "/Label", text),
    ("owner", "/Owner/Login", text),
    ("members", "/ACLs", count),
    ("ends", "/AccessEnd", moment),
    ("slug", "/Slug", text),
    ("id", "/Uuid", text),
];
const MEMBER_COLUMNS: [Column; 4] = [
    ("name", "/Label", text),
    ("login", "/User/Login", text),
    ("rights", "/Actions", |actions| each(actions, "Name")),
    ("id", "/RoleId", text),
];

/// Lists, creates or deletes cells, and changes their members.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(in crate::cli) struct CellArguments {
    #[command(subcommand)]
    command: CellCommand,
}

#[derive(Debug, Args)]
struct NamedCell {
    #[command(flatten)]
    target: RestTarget,
    /// The cell's id.
    #[arg(value_parser = crate::cli::rest::listed_id)]
    id: uuid::Uuid,
}

#[derive(Debug, Args)]
struct CellToCreate {
    #[command(flatten)]
    target: RestTarget,
    /// The cell's name.
    label: String,
    /// The user who shares. Members never get more rights than this user has.
    #[arg(long, value_name = "LOGIN")]
    owner: String,
    /// A file or folder to share, as the owner sees it; can be repeated. If omitted, the cell gets
    /// a new folder.
    #[arg(long, value_name = "WORKSPACE/PATH")]
    path: Vec<String>,
    /// A member who may read; can be repeated.
    #[arg(long, value_name = "MEMBER")]
    reader: Vec<String>,
    /// A member who may read and write; can be repeated.
    #[arg(long, value_name = "MEMBER")]
    writer: Vec<String>,
    /// Ends all access after this many days.
    #[arg(long)]
    days: Option<u32>,
}

#[derive(Debug, Subcommand)]
enum CellCommand {
    /// Lists the cells of all users.
    List(RestTarget),
    /// Creates a cell for a user.
    Create(CellToCreate),
    /// Lists a cell's members.
    Members(NamedCell),
    /// Adds a member, or changes a member's rights.
    Add {
        #[command(flatten)]
        cell: NamedCell,
        /// A login, a group's path, or team:NAME.
        member: String,
        /// Lets the member write as well as read.
        #[arg(long)]
        write: bool,
    },
    /// Removes a member.
    Remove {
        #[command(flatten)]
        cell: NamedCell,
        /// A login, a group's path, or team:NAME.
        member: String,
        /// Only says what would change.
        #[arg(long)]
        dry_run: bool,
    },
    /// Deletes a cell; its files stay where they are.
    Delete {
        #[command(flatten)]
        cell: NamedCell,
        #[command(flatten)]
        consent: Consent,
    },
}

const READ: &[&str] = &["read"];
const WRITE: &[&str] = &["read", "write"];

pub(in crate::cli) fn run(arguments: &CellArguments) -> Result<(), CliError> {
    let members = |id| format!("PATCH /a/skep/share/cell/{id}/members");
    match &arguments.command {
        CellCommand::List(target) => {
            let query = json!({"ShareType": "CELLS", "Subject": "*", "OwnedBySubject": true});
            let rows = target.search("/a/share/resources", query, "Resources")?;
            let cells: Vec<_> = rows.iter().map(|row| row["Cells"][0].clone()).collect();
            target.list(&cells, &COLUMNS, "no cell");
        }
        CellCommand::Create(cell) => create(cell)?,
        CellCommand::Members(NamedCell { target, id }) => {
            let cell = target.get(&format!("/a/share/cell/{id}"))?;
            let rows = cell["ACLs"].as_object().into_iter().flat_map(Map::values);
            target.list(&rows.cloned().collect::<Vec<_>>(), &MEMBER_COLUMNS, "no member");
        }
        CellCommand::Add { cell: NamedCell { target, id }, member, write } => {
            let row = grant(&id_of(target, member)?, if *write { WRITE } else { READ });
            target.change(&members(id), &json!({"Add": [row]}), &format!("added {member}"))?;
        }
        CellCommand::Remove { cell: NamedCell { target, id }, member, dry_run: true } => {
            let cell = target.get(&format!("/a/share/cell/{id}"))?;
            let is_member = cell["ACLs"].get(id_of(target, member)?).is_some();
            report_removal(target, member, &text(&cell["Label"]), is_member);
        }
        CellCommand::Remove { cell: NamedCell { target, id }, member, dry_run: false } => {
            let change = json!({"Remove": [id_of(target, member)?]});
            target.change(&members(id), &change, &format!("removed {member}"))?;
        }
        CellCommand::Delete { cell: NamedCell { target, id }, consent } => {
            let call = format!("DELETE /a/share/cell/{id}");
            let loss = || {
                let name = text(&target.get(&format!("/a/share/cell/{id}"))?["Label"]);
                Ok(format!("deleting cell \"{name}\" would end its members' access and its chat"))
            };
            let done = "deleted the cell; its files were kept";
            consent.ask(target, loss, || target.change(&call, &json!({}), done))?;
        }
    }
    Ok(())
}

fn create(cell: &CellToCreate) -> Result<(), CliError> {
    let target = cell.target.acting_for(&cell.owner);
    let mut grants = Map::new();
    for (members, rights) in [(&cell.reader, READ), (&cell.writer, WRITE)] {
        for member in members {
            let id = id_of(&target, member)?;
            grants.insert(id.clone(), grant(&id, rights));
        }
    }
    let roots: Vec<_> = cell.path.iter().map(|path| json!({"Path": path})).collect();
    let room = json!({
        "Label": cell.label, "RootNodes": roots, "ACLs": grants, "AccessEnd": access_end(cell.days),
    });
    let request = json!({"Room": room, "CreateEmptyRoot": roots.is_empty()});
    let made = target.call("PUT /a/share/cell", &request)?;
    let (slug, id) = (text(&made["Slug"]), text(&made["Uuid"]));
    target.report(&made, &format!("created cell {slug} with the id {id}"));
    Ok(())
}

fn grant(role: &str, rights: &[&str]) -> Value {
    let actions: Vec<_> = rights.iter().map(|name| json!({"Name": name, "Value": "1"})).collect();
    json!({"RoleId": role, "Actions": actions})
}

fn id_of(target: &RestTarget, member: &str) -> Result<String, CliError> {
    match member.strip_prefix("team:") {
        Some(team) => RoleKind::Team.id_of(target, team),
        None if member.starts_with('/') => group::id_of(target, member),
        None => Ok(text(&target.get(&format!("/a/user/{}", encoded(member)))?["Uuid"])),
    }
}
