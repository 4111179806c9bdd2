//! `skep join` and `skep join-token`: add a node to the cluster.

use std::net::IpAddr;
use std::path::PathBuf;

use clap::Args;
use skep_cluster::admin_wire::CreateJoinTokenRequest;
use skep_cluster::config::Config;
use skep_cluster::disks::folder::check_unused;
use skep_cluster::identity::{StoredIdentity, require_member};
use skep_cluster::join::client::{JoinError, join, token_from};
use skep_cluster::join::secret::JoinSecret;
use skep_cluster::join::{JoinToken, lost_key};

use super::init::read_secret;
use crate::backup::lost_data_folder::LostDataFolder;
use crate::cli::client::{TargetNode, begin_lookups};
use crate::cli::errors::CliError;
use crate::cli::{ConfigSource, block_on, output};

const AFTER_HELP: &str = "\
The token contains the cluster's addresses and the fingerprint of its certificate authority, so
no other server can impersonate the cluster. If a join is interrupted, run it again with the
same token. With --seed, a member whose master key file is missing fetches the key again.

Examples:
  skep join --token skep1.eyJhZGR…
  skep join --token-file /run/secrets/join
  skep join --seed n1:7100,n2:7100";

const TOKEN_AFTER_HELP: &str = "\
Examples:
  skep join-token
  skep join-token --minutes 10 > token";

/// Joins this node to an existing cluster; then start it with `skep node`.
#[derive(Debug, Args)]
#[command(after_help = AFTER_HELP)]
pub(crate) struct JoinArguments {
    #[command(flatten)]
    source: ConfigSource,
    /// The token that `skep join-token` printed.
    #[arg(
        long,
        value_name = "TOKEN",
        conflicts_with = "token_file",
        required_unless_present_any = ["token_file", "seed"]
    )]
    token: Option<String>,
    /// Reads the token from the first line of this file, which keeps it out of the process list.
    #[arg(long, value_name = "FILE")]
    token_file: Option<PathBuf>,
    /// Joins with rpc.join_secret_file instead of a token, through these RPC addresses.
    #[arg(
        long,
        value_name = "HOST:PORT",
        value_delimiter = ',',
        conflicts_with_all = ["token", "token_file"]
    )]
    seed: Vec<String>,
}

/// Creates a single-use token that lets one node join the cluster.
#[derive(Debug, Args)]
#[command(after_help = TOKEN_AFTER_HELP)]
pub(crate) struct JoinTokenArguments {
    #[command(flatten)]
    target: TargetNode,
    /// Minutes until the token expires.
    #[arg(
        long,
        default_value_t = 60,
        value_name = "MINUTES",
        value_parser = clap::value_parser!(u64).range(1..=10_080)
    )]
    minutes: u64,
}

pub(crate) fn run(arguments: &JoinArguments) -> Result<(), CliError> {
    let config = arguments.source.load()?;
    LostDataFolder::check(&config).map_err(CliError::failed)?;
    if let Ok(own) = require_member(&config.node.data_dir)
        && matches!(config.node.master_key_file.try_exists(), Ok(false))
    {
        return fetch_key(&config, own, &arguments.seed);
    }
    let text = match (&arguments.token, &arguments.token_file) {
        (Some(token), _) => token.clone().into(),
        (None, Some(path)) => read_secret(path)?,
        (None, None) => derive_token(&config, &arguments.seed)?.to_text(),
    };
    let token: JoinToken =
        text.parse().map_err(|error: skep_cluster::join::token::InvalidToken| {
            CliError::usage(error.to_string())
        })?;
    // Check the device folders before joining, so that a folder that cannot be used, such as a
    // copied disk, does not waste the single-use token.
    if require_member(&config.node.data_dir).is_err() {
        for device in &config.devices {
            check_unused(&device.path).map_err(|refusal| CliError::failed(refusal.to_string()))?;
        }
    }
    let identity = block_on(async {
        begin_lookups(&token.addresses).await;
        join(&config, &token).await.map_err(failure)
    })?;
    super::config_file::note_file_systems(&config);
    output::line(format!("joined as {identity}"));
    output::line(format!("start the node with: skep node --config {}", config.file.display()));
    Ok(())
}

pub(crate) fn load_secret(config: &Config) -> Result<Option<JoinSecret>, CliError> {
    JoinSecret::load(config.rpc.join_secret_file.as_deref())
        .map_err(|error| CliError::usage(error.to_string()))
}

fn fetch_key(config: &Config, own: StoredIdentity, seeds: &[String]) -> Result<(), CliError> {
    let file = config.node.master_key_file.display();
    let advice = format!(
        "the master key file {file} is missing. Fetch it from a running node with --seed and the \
         join secret, or run `skep key import --sheet FILE`"
    );
    let Some(secret) = load_secret(config)?.filter(|_secret| !seeds.is_empty()) else {
        return Err(CliError::failed(advice));
    };
    block_on(async {
        begin_lookups(seeds).await;
        let fetched = lost_key::fetch(config, own, &secret, seeds).await;
        fetched.map_err(|error| failure(error).with_detail(&advice))
    })?;
    output::line(format!("fetched the lost master key into {file}"));
    Ok(())
}

fn derive_token(config: &Config, seeds: &[String]) -> Result<JoinToken, CliError> {
    let secret = load_secret(config)?;
    let secret = secret.ok_or_else(|| CliError::usage("--seed needs rpc.join_secret_file"))?;
    block_on(async {
        begin_lookups(seeds).await;
        token_from(&secret, seeds).await.map_err(failure)
    })
}

fn failure(error: JoinError) -> CliError {
    match error {
        JoinError::NoneAnswered(_) => CliError::unreachable(error.to_string()),
        error => CliError::failed(error.to_string()),
    }
}

pub(crate) fn run_token(arguments: &JoinTokenArguments) -> Result<(), CliError> {
    let request = CreateJoinTokenRequest { lifetime_seconds: 60 * arguments.minutes };
    let made = arguments.target.with_admin(async |admin| {
        admin.ask(async |calls| calls.create_join_token(request).await).await
    })?;
    let token: Option<JoinToken> = made.token.parse().ok();
    if let Some(warning) = token.and_then(|token| loopback_warning(&token.addresses)) {
        output::note(&warning);
    }
    // Only the token goes to standard output, so that it can be piped.
    output::note(&format!(
        "valid for one node until {}; on the new machine, run: skep join --config FILE --token \
         TOKEN",
        output::moment(made.expires_at)
    ));
    output::line(made.token);
    output::confirm_secret("create another token")?;
    Ok(())
}

/// Returns a warning if the token has only loopback addresses, which other machines cannot use.
fn loopback_warning(addresses: &[String]) -> Option<String> {
    let is_loopback = |address: &String| {
        let host = address.rsplit_once(':').map_or(address.as_str(), |(host, _port)| host);
        let host = host.trim_start_matches('[').trim_end_matches(']');
        host == "localhost" || host.parse().is_ok_and(|ip: IpAddr| ip.to_canonical().is_loopback())
    };
    let all = addresses.join(", ");
    addresses.iter().all(is_loopback).then(|| {
        format!(
            "the token contains only loopback addresses ({all}), which no other machine can \
             reach. To join other machines, set rpc.listen to a network address of this machine \
             and restart the node"
        )
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn warns_about_loopback_only_tokens() {
        let warns = |addresses: &[&str]| {
            loopback_warning(&addresses.iter().map(ToString::to_string).collect::<Vec<_>>())
                .is_some()
        };
        assert!(
            warns(&["127.0.0.1:7100"])
                && warns(&["localhost:7100", "[::1]:7100"])
                && warns(&["[::ffff:127.0.0.1]:7100"])
        );
        assert!(
            !warns(&["10.0.0.1:7100"])
                && !warns(&["127.0.0.1:7100", "n2.example.org:7100"])
                && !warns(&["[fd00::1]:7100"])
        );
    }
}
