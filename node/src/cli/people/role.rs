//! `skep role` and `skep team`. A team is a role that a user owns, so they share most commands.

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use skep_chunks::clock::System;

use super::account::USER_COLUMNS;
use crate::cli::consent::{Consent, report_removal};
use crate::cli::errors::CliError;
use crate::cli::rest::{RestTarget, encoded, items};
use crate::cli::table::{Column, text};

const ROLE_HELP: &str = "\
Examples:
  skep role create Auditors
  skep role add Auditors alice";
const TEAM_HELP: &str = "\
Examples:
  skep team create Design --owner alice
  skep team add Design bob";

const COLUMNS: [Column; 6] = [
    ("name", "/Label", text),
    ("id", "/Uuid", text),
    ("applies to", "/AutoApplies", text),
    ("overrides", "/ForceOverride", text),
    ("kept apart", "/KeepApart", text),
    ("sees everybody", "/SeesEverybody", text),
];

/// Manages roles, which administrators give to users.
#[derive(Debug, Args)]
#[command(after_help = ROLE_HELP)]
pub(in crate::cli) struct RoleArguments {
    #[command(subcommand)]
    command: RoleCommand,
}

/// Manages teams, which users own and add to their cells.
#[derive(Debug, Args)]
#[command(after_help = TEAM_HELP)]
pub(in crate::cli) struct TeamArguments {
    #[command(subcommand)]
    command: TeamCommand,
}

#[derive(Debug, Args)]
struct NamedRole {
    #[command(flatten)]
    target: RestTarget,
    /// The name. An existing role or team can also be named by its id.
    name: String,
}

#[derive(Debug, Args)]
struct RoleMember {
    #[command(flatten)]
    role: NamedRole,
    /// The user's login.
    login: String,
}

#[derive(Debug, Subcommand)]
enum RoleCommand {
    /// Creates a role.
    Create {
        #[command(flatten)]
        role: NamedRole,
        /// Gives the role to every user with this profile; can be repeated.
        #[arg(long, value_name = "PROFILE", value_parser = ["admin", "standard", "shared"])]
        applies_to: Vec<String>,
        /// Lets the role's grants override those of the user.
        #[arg(long)]
        force_override: bool,
    },
    /// Lets the role's members see only each other. Workspaces stay as open as they are.
    KeepApart {
        #[command(flatten)]
        role: NamedRole,
        /// Ends that.
        #[arg(long)]
        off: bool,
    },
    /// Lets the role's members see the people who are kept apart, unless they are kept apart too.
    SeeEverybody {
        #[command(flatten)]
        role: NamedRole,
        /// Ends that.
        #[arg(long)]
        off: bool,
    },
    #[command(flatten)]
    Existing(MembersCommand),
}

#[derive(Debug, Subcommand)]
enum TeamCommand {
    /// Creates a team.
    Create {
        #[command(flatten)]
        team: NamedRole,
        /// The user who owns the team.
        #[arg(long, value_name = "LOGIN")]
        owner: String,
    },
    #[command(flatten)]
    Existing(MembersCommand),
}

#[derive(Debug, Subcommand)]
enum MembersCommand {
    /// Lists all of them.
    List(RestTarget),
    /// Lists the members.
    Members(NamedRole),
    /// Adds a member.
    Add(RoleMember),
    /// Removes a member.
    Remove {
        #[command(flatten)]
        member: RoleMember,
        /// Only says what would change.
        #[arg(long)]
        dry_run: bool,
    },
    /// Deletes one, with its grants.
    Delete {
        #[command(flatten)]
        role: NamedRole,
        #[command(flatten)]
        consent: Consent,
    },
}

/// The two kinds of stored roles.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum RoleKind {
    Role,
    Team,
}

pub(in crate::cli) fn run_role(arguments: &RoleArguments) -> Result<(), CliError> {
    match &arguments.command {
        RoleCommand::Create { role, applies_to, force_override } => {
            let fields = json!({"AutoApplies": applies_to, "ForceOverride": force_override});
            RoleKind::Role.create(&role.target, &role.name, fields)
        }
        RoleCommand::KeepApart { role: NamedRole { target, name }, off } => {
            let call = format!("PUT /a/role/{}", RoleKind::Role.id_of(target, name)?);
            let state = if *off { "no longer" } else { "now" };
            let done = format!("role {name} is {state} kept apart");
            target.change(&call, &json!({"KeepApart": !off}), &done)
        }
        RoleCommand::SeeEverybody { role: NamedRole { target, name }, off } => {
            let call = format!("PUT /a/role/{}", RoleKind::Role.id_of(target, name)?);
            let state = if *off { "no longer" } else { "now" };
            let done = format!("role {name} {state} sees everybody");
            target.change(&call, &json!({"SeesEverybody": !off}), &done)
        }
        RoleCommand::Existing(command) => RoleKind::Role.run(command),
    }
}

pub(in crate::cli) fn run_team(arguments: &TeamArguments) -> Result<(), CliError> {
    match &arguments.command {
        TeamCommand::Create { team, owner } => {
            let target = team.target.acting_for(owner);
            RoleKind::Team.create(&target, &team.name, json!({"IsTeam": true}))
        }
        TeamCommand::Existing(command) => RoleKind::Team.run(command),
    }
}

impl RoleKind {
    /// Returns the id of the only role or team that has this name or id.
    pub(super) fn id_of(self, target: &RestTarget, name: &str) -> Result<String, CliError> {
        let mut found = self.all(target)?;
        // If the text looks like an id, match only ids. Users choose the names of teams, and could
        // otherwise name a team after another team's id to be picked in its place.
        let field = if uuid::Uuid::try_parse(name).is_ok() { "Uuid" } else { "Label" };
        found.retain(|role| role[field] == name);
        let noun = self.noun();
        match found.as_slice() {
            [role] => Ok(text(&role["Uuid"])),
            [] => Err(CliError::not_found(format!("there is no {noun} {name}"))),
            _ => Err(CliError::failed(format!("several {noun}s are named {name}; use the id"))),
        }
    }

    fn noun(self) -> &'static str {
        if self == Self::Team { "team" } else { "role" }
    }

    fn all(self, target: &RestTarget) -> Result<Vec<Value>, CliError> {
        let mut roles = target.search("/a/role", json!({}), "Roles")?;
        roles.retain(|role| role["IsTeam"].as_bool().unwrap_or(false) == (self == Self::Team));
        Ok(roles)
    }

    fn create(self, target: &RestTarget, name: &str, mut fields: Value) -> Result<(), CliError> {
        let id = uuid::Uuid::from_bytes(System.new_id());
        fields["Label"] = json!(name);
        let done = format!("created {} {name} with the id {id}", self.noun());
        target.change(&format!("PUT /a/role/{id}"), &fields, &done)
    }

    fn run(self, command: &MembersCommand) -> Result<(), CliError> {
        let noun = self.noun();
        match command {
            MembersCommand::List(target) => {
                let columns = if self == Self::Team { &COLUMNS[..2] } else { &COLUMNS };
                target.list(&self.all(target)?, columns, &format!("no {noun}"));
            }
            MembersCommand::Members(NamedRole { target, name }) => {
                let query = json!({"HasRole": self.id_of(target, name)?, "NodeType": "USER"});
                let users = target.search("/a/user", json!({"Queries": [query]}), "Users")?;
                target.list(&users, &USER_COLUMNS, "no member");
            }
            MembersCommand::Add(member) => self.change_member(member, MemberChange::Add)?,
            MembersCommand::Remove { member, dry_run: true } => {
                let RoleMember { role: NamedRole { target, name }, login } = member;
                let id = self.id_of(target, name)?;
                let user = target.get(&format!("/a/user/{}", encoded(login)))?;
                let is_member = items(&user["Roles"]).iter().any(|role| role["Uuid"] == id);
                report_removal(target, login, name, is_member);
            }
            MembersCommand::Remove { member, dry_run: false } => {
                self.change_member(member, MemberChange::Remove)?;
            }
            MembersCommand::Delete { role: NamedRole { target, name }, consent } => {
                let route = format!("/a/role/{}", self.id_of(target, name)?);
                let call = format!("DELETE {route}");
                let loss = format!("deleting {noun} {name} would end its grants and memberships");
                let done = format!("deleted {noun} {name}");
                let checked = || target.check_deletion(&route).map(|()| loss);
                consent.ask(target, checked, || target.change(&call, &json!({}), &done))?;
            }
        }
        Ok(())
    }

    fn change_member(self, member: &RoleMember, change: MemberChange) -> Result<(), CliError> {
        let RoleMember { role: NamedRole { target, name }, login } = member;
        let id = self.id_of(target, name)?;
        let (body, done) = match change {
            MemberChange::Add => (json!({"Add": [login]}), format!("added {login} to {name}")),
            MemberChange::Remove => {
                (json!({"Remove": [login]}), format!("removed {login} from {name}"))
            }
        };
        target.change(&format!("PATCH /a/skep/team/{id}/members"), &body, &done)
    }
}

#[derive(Clone, Copy)]
enum MemberChange {
    Add,
    Remove,
}
