//! The subcommands of `skep user` for groups, profiles, sessions, second factors and shares.

use clap::{Args, Subcommand};
use serde_json::json;

use super::hand_over::{self, HandOverChoice};
use crate::cli::consent::report_dry_run;
use crate::cli::errors::CliError;
use crate::cli::rest::{RestTarget, encoded, items};
use crate::cli::table;
use crate::cli::table::{Column, each, moment, text};

pub(super) const USER_COLUMNS: [Column; 5] = [
    ("login", "/Login", text),
    ("name", "/Attributes/displayName", text),
    ("profile", "/Attributes/profile", text),
    ("group", "/GroupPath", text),
    ("email", "/Attributes/email", text),
];
const SESSION_COLUMNS: [Column; 5] = [
    ("client", "/Client", text),
    ("address", "/Address", text),
    ("signed in", "/SignedInAt", moment),
    ("last seen", "/LastSeenAt", moment),
    ("id", "/Uuid", text),
];

#[derive(Debug, Args)]
pub(in crate::cli) struct NamedUser {
    #[command(flatten)]
    target: RestTarget,
    /// The user's login.
    login: String,
}

#[derive(Debug, Args)]
pub(in crate::cli) struct Withdrawal {
    #[command(flatten)]
    user: NamedUser,
    /// Only checks that the user exists, and says what would end.
    #[arg(long)]
    dry_run: bool,
}

#[derive(Debug, Subcommand)]
pub(in crate::cli) enum AccountCommand {
    /// Shows a user's profile, group, roles and teams.
    Show(NamedUser),
    /// Moves a user into a user group.
    Move {
        #[command(flatten)]
        user: NamedUser,
        /// The group's path, such as /staff/sales.
        group: String,
    },
    /// Sets a user's profile.
    Profile {
        #[command(flatten)]
        user: NamedUser,
        /// The new profile; `shared` is that of external users.
        #[arg(value_parser = ["admin", "standard", "shared"])]
        profile: String,
    },
    /// Lists a user's open sessions.
    Sessions(NamedUser),
    /// Ends all sessions and personal tokens of a user; keys for S3 stay.
    SignOut(Withdrawal),
    /// Removes the second factors of a user who has lost them.
    RemoveFactors(Withdrawal),
    /// Shows or changes what the top of a user's sync folder is.
    SyncLayout {
        #[command(flatten)]
        user: NamedUser,
        /// The new top: the personal files, or the list of workspaces. Remove the account from all
        /// its sync clients first, and afterwards sync into an empty folder.
        #[arg(value_parser = ["home", "workspaces"])]
        top: Option<String>,
    },
    /// Disables a user, and hands their cells and links to someone else or ends them.
    HandOver {
        #[command(flatten)]
        user: NamedUser,
        #[command(flatten)]
        choice: HandOverChoice,
    },
}

pub(in crate::cli) fn run(command: &AccountCommand) -> Result<(), CliError> {
    use AccountCommand::{
        HandOver, Move, Profile, RemoveFactors, Sessions, Show, SignOut, SyncLayout,
    };
    let (Show(user)
    | Move { user, .. }
    | Profile { user, .. }
    | Sessions(user)
    | SignOut(Withdrawal { user, .. })
    | RemoveFactors(Withdrawal { user, .. })
    | SyncLayout { user, .. }
    | HandOver { user, .. }) = command;
    let (target, name) = (&user.target, encoded(&user.login));
    // Fetch the user first. This fails for a mistyped login, for which the PUT below would create a
    // new user. A hand-over also accepts the id of a deleted one.
    let needs_user = !matches!(command, HandOver { .. });
    let record = if needs_user { target.get(&format!("/a/user/{name}"))? } else { json!({}) };
    let put = format!("PUT /a/user/{name}");
    let (call, body, done) = match command {
        Show(_) if target.json => {
            target.report(&record, "");
            return Ok(());
        }
        Show(_) => {
            let roles: Column = ("roles and teams", "/Roles", |roles| each(roles, "Label"));
            table::print(&[record], &[&USER_COLUMNS[..], &[roles]].concat(), "");
            return Ok(());
        }
        Sessions(_) => {
            let answer = target.get(&format!("/a/skep/sessions?user={name}"))?;
            target.list(items(&answer["Sessions"]), &SESSION_COLUMNS, "no session");
            return Ok(());
        }
        SyncLayout { top: None, .. } => {
            let answer = target.get(&format!("/a/skep/user/{name}/sync-layout"))?;
            target.report(&answer, &text(&answer["Top"]));
            return Ok(());
        }
        SyncLayout { top, .. } => {
            let call = format!("PUT /a/skep/user/{name}/sync-layout");
            let done = format!(
                "set the sync layout of user {}\nafter a change, add the account to each desktop \
                 again with an empty folder; nextcloudcmd needs a new token instead of a password",
                user.login
            );
            return target.change(&call, &json!({"Top": top}), &done);
        }
        Move { group, .. } => (put, json!({"GroupPath": group}), "moved"),
        Profile { profile, .. } => (put, json!({"Attributes": {"profile": profile}}), "updated"),
        SignOut(asked) | RemoveFactors(asked) if asked.dry_run => {
            let is_sign_out = matches!(command, SignOut(_));
            let what = if is_sign_out { "sessions and personal tokens" } else { "second factors" };
            report_dry_run(target, &format!("user {} would lose all {what}", user.login));
            return Ok(());
        }
        SignOut(_) => (format!("DELETE /a/skep/sessions?user={name}"), json!({}), "signed out"),
        RemoveFactors(_) => {
            let call = format!("POST /a/skep/factors/remove?user={name}");
            (call, json!({}), "removed the second factors of")
        }
        HandOver { choice, .. } => return hand_over::run(target, &user.login, choice),
    };
    target.change(&call, &body, &format!("{done} user {}", user.login))
}
