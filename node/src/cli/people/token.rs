//! `skep token`: personal access tokens of users.

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use skep_cluster::admin_wire::{
    AccessToken, CreateTokenRequest, DeleteTokenRequest, ListTokensRequest,
};

use crate::cli::client::{Admin, TargetNode};
use crate::cli::errors::CliError;
use crate::cli::output;

const AFTER_HELP: &str = "\
A token lets a script act as its user: `curl -H \"Authorization: Bearer TOKEN\" …`.

Examples:
  skep token create --user alice --label backup --days 90
  skep token list --user alice
  skep token delete 5f0c…";

const HEADER: [&str; 5] = ["id", "label", "created", "expires", "scopes"];

/// Lists, creates or revokes personal access tokens.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct TokenArguments {
    #[command(subcommand)]
    command: TokenCommand,
}

#[derive(Debug, Subcommand)]
enum TokenCommand {
    /// Lists a user's tokens; their secrets are not stored and cannot be shown.
    List {
        #[command(flatten)]
        target: TargetNode,
        /// The user's login.
        #[arg(long, value_name = "LOGIN")]
        user: String,
        /// Prints JSON.
        #[arg(long)]
        json: bool,
    },
    /// Creates a token; its secret is printed once.
    Create {
        #[command(flatten)]
        target: TargetNode,
        /// The user's login.
        #[arg(long, value_name = "LOGIN")]
        user: String,
        #[command(flatten)]
        options: TokenOptions,
        /// Prints JSON.
        #[arg(long)]
        json: bool,
    },
    /// Revokes a token.
    Delete {
        #[command(flatten)]
        target: TargetNode,
        /// Id of the token, as shown by `skep token list`.
        id: String,
        /// Only shows what would be revoked.
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(Debug, Args)]
pub(crate) struct TokenOptions {
    /// Description of the token's purpose.
    #[arg(long, default_value = "", value_name = "TEXT")]
    label: String,
    /// Days until the token expires; with 0 it is valid until revoked.
    #[arg(
        long,
        default_value_t = 0,
        value_name = "DAYS",
        value_parser = clap::value_parser!(u64).range(0..=36_500)
    )]
    days: u64,
    /// Restricts the token to a file or folder: node:UUID:r or node:UUID:rw; can be repeated.
    /// If omitted, the token has all of the user's permissions.
    #[arg(long, value_name = "SCOPE")]
    scope: Vec<String>,
}

impl TokenOptions {
    pub(crate) fn request(&self, login: &str) -> CreateTokenRequest {
        CreateTokenRequest {
            login: login.to_owned(),
            label: self.label.clone(),
            lifetime_seconds: self.days * 24 * 3600,
            scopes: self.scope.clone(),
            setup: None,
        }
    }
}

pub(crate) fn run(arguments: &TokenArguments) -> Result<(), CliError> {
    match &arguments.command {
        TokenCommand::List { target, user, json } => {
            let tokens =
                find(target, ListTokensRequest { login: user.clone(), id: String::new() })?;
            if *json {
                output::line(tokens.iter().map(described).collect::<Value>().to_string());
            } else {
                output::table(&HEADER, tokens.into_iter().map(row).collect(), "no token");
            }
        }
        TokenCommand::Create { target, user, options, json } => {
            let request = options.request(user);
            let made = target.with_admin(async |admin| {
                admin.ask(async |calls| calls.create_token(request).await).await
            })?;
            output::note(&format!(
                "created token {} for {user} (expires: {}); its secret is shown only once:",
                made.id,
                end(made.expires_at)
            ));
            let all =
                json!({"id": made.id, "secret": made.secret, "expires": end(made.expires_at)});
            output::line(if *json { all.to_string() } else { made.secret });
            output::confirm_secret("revoke this token, and create another")?;
        }
        TokenCommand::Delete { target, id, dry_run: true } => preview(target, id)?,
        TokenCommand::Delete { target, id, dry_run: false } => revoke(target, "token", id)?,
    }
    Ok(())
}

pub(super) fn find(
    target: &TargetNode,
    which: ListTokensRequest,
) -> Result<Vec<AccessToken>, CliError> {
    let ask = async |admin: Admin| admin.ask(async |calls| calls.list_tokens(which).await).await;
    Ok(target.with_admin(ask)?.tokens)
}

/// Shows the token with this id or access key.
pub(super) fn preview(target: &TargetNode, id: &str) -> Result<(), CliError> {
    let found = find(target, ListTokensRequest { login: String::new(), id: id.to_owned() })?;
    if found.is_empty() {
        return Err(CliError::not_found(format!("there is no token or key {id}")));
    }
    output::line("dry run: this would be revoked");
    output::table(&HEADER, found.into_iter().map(row).collect(), "");
    Ok(())
}

pub(super) fn revoke(target: &TargetNode, kind: &str, id: &str) -> Result<(), CliError> {
    let request = DeleteTokenRequest { id: id.to_owned() };
    target.with_admin(async |admin| {
        admin.ask(async |calls| calls.delete_token(request).await).await
    })?;
    output::line(format!("revoked {kind} {id}"));
    Ok(())
}

pub(super) fn described(key: &AccessToken) -> Value {
    json!({
        "access_key": key.access_key,
        "id": key.id,
        "label": key.label,
        "created": output::moment(key.created_at),
        "expires": end(key.expires_at),
        "scopes": key.scopes,
        "bucket": key.bucket,
    })
}

pub(crate) fn row(token: AccessToken) -> Vec<String> {
    vec![
        token.id,
        token.label,
        output::moment(token.created_at),
        end(token.expires_at),
        token.scopes.join(" "),
    ]
}

pub(crate) fn end(expires_at: u64) -> String {
    if expires_at == 0 { "never".to_owned() } else { output::moment(expires_at) }
}
