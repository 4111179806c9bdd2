//! `skep token`: personal access tokens of users.

use clap::{Args, Subcommand};
use skep_cluster::admin_wire::{
    AccessToken, CreateTokenRequest, DeleteTokenRequest, ListTokensRequest,
};

use crate::cli::client::TargetNode;
use crate::cli::errors::CliError;
use crate::cli::output;

const AFTER_HELP: &str = "\
A token lets a script act as its user: `curl -H \"Authorization: Bearer TOKEN\" …`.

Examples:
  skep token create --user alice --label backup --days 90 --config /etc/skep/skep.toml
  skep token list --user alice --config /etc/skep/skep.toml
  skep token delete 5f0c… --config /etc/skep/skep.toml";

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
    },
    /// Revokes a token.
    Delete {
        #[command(flatten)]
        target: TargetNode,
        /// Id of the token, as shown by `skep token list`.
        id: String,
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
        TokenCommand::List { target, user } => {
            let request = ListTokensRequest { login: user.clone() };
            let reply = target.with_admin(async |admin| {
                admin.ask(async |calls| calls.list_tokens(request).await).await
            })?;
            output::table(
                &["id", "label", "created", "expires", "scopes"],
                reply.tokens.into_iter().map(row).collect(),
                "no token",
            );
        }
        TokenCommand::Create { target, user, options } => {
            let request = options.request(user);
            let made = target.with_admin(async |admin| {
                admin.ask(async |calls| calls.create_token(request).await).await
            })?;
            output::note(&format!(
                "created token {} for {user} (expires: {}); its secret is shown only once:",
                made.id,
                end(made.expires_at)
            ));
            output::line(made.secret);
            output::confirm_secret("revoke this token, and create another")?;
        }
        TokenCommand::Delete { target, id } => {
            let request = DeleteTokenRequest { id: id.clone() };
            target.with_admin(async |admin| {
                admin.ask(async |calls| calls.delete_token(request).await).await
            })?;
            output::line(format!("revoked token {id}"));
        }
    }
    Ok(())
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
