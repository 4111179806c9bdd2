//! `skep user`: manages accounts, and resets a lost administrator password.

use std::path::PathBuf;

use clap::{Args, Subcommand};
use serde_json::json;
use skep_cluster::admin_wire::{
    ChangeUserRequest, CreateUserRequest, ListUsersRequest, SetPasswordRequest, User,
};
use zeroize::Zeroizing;

use crate::cli::consent::Consent;
use crate::cli::errors::CliError;
use crate::cli::people::account;
use crate::cli::people::account::AccountCommand;
use crate::cli::people::deletion;
use crate::cli::people::invite;
use crate::cli::people::invite::InviteArguments;
use crate::cli::rest::RestTarget;
use crate::cli::setup::init::read_secret;
use crate::cli::{amount, output};

const AFTER_HELP: &str = "\
These commands need no password, only read access to a node's files, so you can use them to
reset a lost administrator password.

Examples:
  skep user list
  skep user create alice
  skep user password admin
  skep user password alice --password-file /run/secrets/alice
  skep user change alice --disabled true
  skep user change alice --quota 20GiB";

/// Lists, creates, changes or deletes users, and sets passwords.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct UserArguments {
    #[command(subcommand)]
    command: UserCommand,
}

#[derive(Debug, Subcommand)]
enum UserCommand {
    /// Lists all users.
    List {
        #[command(flatten)]
        target: RestTarget,
    },
    /// Creates a user.
    Create {
        #[command(flatten)]
        target: RestTarget,
        /// Login of the new user; must be unique.
        login: String,
        /// Reads the password from the first line of this file. If omitted, a password is generated
        /// and printed once.
        #[arg(long, value_name = "FILE")]
        password_file: Option<PathBuf>,
        /// Makes the user an administrator.
        #[arg(long)]
        admin: bool,
        /// The user's display name.
        #[arg(long, default_value = "", value_name = "TEXT")]
        display_name: String,
        /// The user's email address.
        #[arg(long, default_value = "", value_name = "ADDRESS")]
        email: String,
    },
    /// Sets a user's password and revokes all of their sessions and access tokens.
    Password {
        #[command(flatten)]
        target: RestTarget,
        /// The user's login.
        login: String,
        /// Reads the password from the first line of this file. If omitted, a password is generated
        /// and printed once.
        #[arg(long, value_name = "FILE")]
        password_file: Option<PathBuf>,
    },
    /// Changes a user; omitted settings keep their values.
    Change {
        #[command(flatten)]
        target: RestTarget,
        /// The user's login.
        login: String,
        /// Grants (true) or removes (false) administrator rights.
        #[arg(long, value_name = "BOOL")]
        admin: Option<bool>,
        /// Blocks (true) or allows (false) signing in.
        #[arg(long, value_name = "BOOL")]
        disabled: Option<bool>,
        /// The user's display name.
        #[arg(long, value_name = "TEXT")]
        display_name: Option<String>,
        /// The user's email address.
        #[arg(long, value_name = "ADDRESS")]
        email: Option<String>,
        /// Maximum size of current versions in each personal folder, or `none` for no limit.
        #[arg(long, value_name = "SIZE", value_parser = amount::size)]
        quota: Option<u64>,
        /// Maximum number of files and folders in each personal folder, or `none` for no limit.
        #[arg(long, value_name = "COUNT", value_parser = amount::count)]
        quota_entries: Option<u64>,
    },
    /// Deletes a user with their grants and tokens; their files are kept.
    Delete {
        #[command(flatten)]
        target: RestTarget,
        /// The user's login.
        login: String,
        #[command(flatten)]
        consent: Consent,
    },
    /// Lists the personal files that deleted users have left; `hand-over` takes their ids.
    OwnerlessHomes {
        #[command(flatten)]
        target: RestTarget,
    },
    /// Mails a link for choosing a password to users who have never signed in, or whose owner left.
    Invite(InviteArguments),
    #[command(flatten)]
    Account(AccountCommand),
}

pub(crate) fn run(arguments: &UserArguments) -> Result<(), CliError> {
    match &arguments.command {
        UserCommand::Account(command) => account::run(command),
        UserCommand::Invite(arguments) => invite::run(arguments),
        UserCommand::List { target } => list(target),
        UserCommand::Create { target, login, password_file, admin, display_name, email } => {
            let password = Password::of(password_file)?;
            let request = CreateUserRequest {
                login: login.clone(),
                password: password.text.to_string(),
                admin: *admin,
                display_name: display_name.clone(),
                email: email.clone(),
            };
            target.node.with_admin(async |admin| {
                admin.ask(async |calls| calls.create_user(request).await).await
            })?;
            password.report(target, &format!("created user {login}"))
        }
        UserCommand::Password { target, login, password_file } => {
            let password = Password::of(password_file)?;
            let request =
                SetPasswordRequest { login: login.clone(), password: password.text.to_string() };
            target.node.with_admin(async |admin| {
                admin.ask(async |calls| calls.set_password(request).await).await
            })?;
            password.report(
                target,
                &format!(
                    "set the password of {login} and revoked their sessions and access tokens"
                ),
            )
        }
        UserCommand::Change {
            target,
            login,
            admin,
            disabled,
            display_name,
            email,
            quota,
            quota_entries,
        } => {
            let request = ChangeUserRequest {
                login: login.clone(),
                admin: *admin,
                disabled: *disabled,
                display_name: display_name.clone(),
                email: email.clone(),
                quota_bytes: *quota,
                quota_entries: *quota_entries,
            };
            target.node.with_admin(async |admin| {
                admin.ask(async |calls| calls.change_user(request).await).await
            })?;
            target.report(&json!({"Success": true}), &format!("updated user {login}"));
            Ok(())
        }
        UserCommand::Delete { target, login, consent } => consent.ask(
            target,
            || deletion::loss(target, login),
            || deletion::delete(target, login),
        ),
        UserCommand::OwnerlessHomes { target } => deletion::list_homes(target),
    }
}

/// Pages through all users.
fn list(target: &RestTarget) -> Result<(), CliError> {
    if target.json {
        let query = json!({"Queries": [{"NodeType": "USER"}]});
        return target.search("/a/user", query, "Users").map(|all| target.report(&json!(all), ""));
    }
    let users = target.node.with_admin(async |admin| {
        let mut users: Vec<User> = Vec::new();
        loop {
            let after = users.last().map(|user| user.login.clone()).unwrap_or_default();
            let page =
                admin.ask(async |calls| calls.list_users(ListUsersRequest { after }).await).await?;
            if page.users.is_empty() {
                return Ok(users);
            }
            users.extend(page.users);
        }
    })?;
    let rows = users.into_iter().map(|user| {
        let kind = if user.admin { "admin" } else { "user" };
        let through = format!("through {}", user.connector);
        let state = match (user.disabled, user.has_password) {
            (true, _) => "disabled",
            (false, true) => "active",
            (false, false) if user.connector.is_empty() => "no password",
            (false, false) => through.as_str(),
        };
        let created = output::moment(user.created_at);
        let quota = match (user.quota_bytes, user.quota_entries) {
            (0, 0) => "none".to_owned(),
            (bytes, 0) => output::bytes(bytes),
            (0, entries) => format!("{entries} entries"),
            (bytes, entries) => format!("{}, {entries} entries", output::bytes(bytes)),
        };
        vec![
            user.login,
            kind.to_owned(),
            state.to_owned(),
            user.display_name,
            user.email,
            quota,
            created,
            user.id,
        ]
    });
    output::table(
        &["login", "kind", "state", "name", "email", "quota", "created", "id"],
        rows.collect(),
        "no user",
    );
    Ok(())
}

/// A password that was read from a file or generated.
struct Password {
    text: Zeroizing<String>,
    generated: bool,
}

impl Password {
    fn of(file: &Option<PathBuf>) -> Result<Self, CliError> {
        Ok(match file {
            Some(path) => Self { text: read_secret(path)?, generated: false },
            None => Self { text: crate::password::generate(), generated: true },
        })
    }

    /// Reports success, with the password if it was generated.
    fn report(&self, target: &RestTarget, done: &str) -> Result<(), CliError> {
        let password = self.text.as_str();
        if self.generated {
            let lines = format!("{done}\npassword: {password} (shown once)");
            target.report(&json!({"Success": true, "Password": password}), &lines);
            output::confirm_secret("set another password with `skep user password`")
        } else {
            target.report(&json!({"Success": true}), done);
            Ok(())
        }
    }
}
