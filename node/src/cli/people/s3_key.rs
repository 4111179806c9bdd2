//! `skep s3-key`: the key pairs with which S3 clients sign their requests.

use std::path::PathBuf;
use std::time::Duration;

use clap::{Args, Subcommand};
use serde_json::{Value, json};
use skep_cluster::admin_wire::{KeyPairLimits, KeyPairSetup, ListTokensRequest};

use super::token::{TokenOptions, described, end, find, preview, revoke, row};
use crate::cli::client::TargetNode;
use crate::cli::errors::CliError;
use crate::cli::output;
use crate::cli::setup::init::read_secret;

/// The time for a creation. The first bucket waits for the voters of its datasource.
const CREATE_TIMEOUT: Duration = Duration::from_secs(120);

const AFTER_HELP: &str = "\
An S3 key acts as its user. The endpoint is the address of any node, and each workspace is a bucket.

Examples:
  skep s3-key create alice --label backup --json
  skep s3-key create app --bucket media --access-key app --secret-file secret --config skep.toml
  skep s3-key create viewer --bucket media --prefix reports --read-only --config skep.toml
  skep s3-key list alice
  skep s3-key delete SKEP…";

/// Lists, creates or revokes keys for S3 clients.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct S3KeyArguments {
    #[command(subcommand)]
    command: S3KeyCommand,
}

#[derive(Debug, Subcommand)]
enum S3KeyCommand {
    /// Lists a user's keys, without their secrets.
    List(KeyOwner),
    /// Creates a key; its secret is printed once.
    Create {
        #[command(flatten)]
        owner: KeyOwner,
        #[command(flatten)]
        options: TokenOptions,
        #[command(flatten)]
        setup: SetupOptions,
    },
    /// Revokes a key, and with it the URLs that it has signed.
    Delete {
        #[command(flatten)]
        target: TargetNode,
        /// The access key or its id, as shown by `skep s3-key list`.
        key: String,
        /// Only shows what would be revoked.
        #[arg(long)]
        dry_run: bool,
    },
}

#[derive(Debug, Args)]
struct KeyOwner {
    #[command(flatten)]
    target: TargetNode,
    /// The user's login.
    login: String,
    /// Prints JSON.
    #[arg(long)]
    json: bool,
}

#[derive(Debug, Args)]
struct SetupOptions {
    /// Uses this access key instead of a random one. The command can then be repeated.
    #[arg(long, value_name = "KEY", requires = "secret_file")]
    access_key: Option<String>,
    /// A file whose first line is the secret of that key.
    #[arg(long, value_name = "FILE", requires = "access_key")]
    secret_file: Option<PathBuf>,
    /// Creates this bucket if it is missing, and lets the user write there. The key reaches only
    /// this bucket, and may configure it.
    #[arg(long, value_name = "NAME", conflicts_with = "scope")]
    bucket: Option<String>,
    /// Restricts the key to this folder of the bucket, and creates it. The key configures nothing.
    #[arg(long, value_name = "FOLDER", requires = "bucket", conflicts_with = "scope")]
    prefix: Option<String>,
    /// Lets the key only read and list in the bucket, and gives the user no right to write.
    #[arg(long, requires = "bucket", conflicts_with = "scope")]
    read_only: bool,
}

pub(crate) fn run(arguments: &S3KeyArguments) -> Result<(), CliError> {
    match &arguments.command {
        S3KeyCommand::List(owner) => list(owner),
        S3KeyCommand::Create { owner, options, setup } => create(owner, options, setup),
        S3KeyCommand::Delete { target, key, dry_run: true } => preview(target, key),
        S3KeyCommand::Delete { target, key, dry_run: false } => revoke(target, "key", key),
    }
}

fn list(owner: &KeyOwner) -> Result<(), CliError> {
    let request = ListTokensRequest { login: owner.login.clone(), id: String::new() };
    let tokens = find(&owner.target, request)?;
    let keys = tokens.into_iter().filter(|token| !token.access_key.is_empty());
    if owner.json {
        output::line(keys.map(|key| described(&key)).collect::<Value>().to_string());
    } else {
        let rows = keys.map(|key| [vec![key.access_key.clone()], row(key)].concat()).collect();
        output::table(
            &["access key", "id", "label", "created", "expires", "scopes"],
            rows,
            "no key",
        );
    }
    Ok(())
}

fn create(owner: &KeyOwner, options: &TokenOptions, setup: &SetupOptions) -> Result<(), CliError> {
    let mut request = options.request(&owner.login);
    if setup.access_key.is_some() || setup.bucket.is_some() {
        let secret = setup.secret_file.as_deref().map(read_secret).transpose()?.unwrap_or_default();
        let limits = (setup.prefix.is_some() || setup.read_only).then(|| KeyPairLimits {
            login: std::mem::take(&mut request.login),
            prefix: setup.prefix.clone(),
            is_read_only: setup.read_only,
        });
        request.setup = Some(KeyPairSetup {
            login: std::mem::take(&mut request.login),
            access_key: setup.access_key.clone(),
            // Editors on Windows begin a file with a byte order mark.
            secret: secret.trim_start_matches('\u{feff}').to_owned(),
            bucket: setup.bucket.clone(),
            limits,
        });
    }
    let made = owner.target.with_admin(async |admin| {
        admin
            .call_with_timeout(CREATE_TIMEOUT, async |calls| calls.create_key_pair(request).await)
            .await
    })?;
    let (access, secret, expires) = (made.access_key, made.secret, end(made.expires_at));
    if owner.json {
        let key =
            json!({"access_key": access, "secret_key": secret, "id": made.id, "expires": expires});
        output::line(key.to_string());
    } else if setup.access_key.is_some() {
        output::note(&format!("the key is ready (expires: {expires})"));
        output::line(format!("AWS_ACCESS_KEY_ID={access}"));
    } else {
        output::note(&format!(
            "created a key (expires: {expires}); its secret is shown only once:"
        ));
        output::line(format!("AWS_ACCESS_KEY_ID={access}\nAWS_SECRET_ACCESS_KEY={secret}"));
    }
    output::confirm_secret("revoke this key, and create another")
}
