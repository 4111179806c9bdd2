//! Fetches the master key for a member that has lost its key file.
//!
//! The member shows the join secret, because an encrypted one cannot open its own TLS key.
//!
//! Invariant: **a fetched key is stored only if it fits the data folder, and replaces no file.**

use std::path::Path;

use super::client::{JoinError, ask, token_from};
use super::secret::JoinSecret;
use super::wire::JoinRequest;
use crate::config::Config;
use crate::encryption::fingerprint;
use crate::identity::{StoredIdentity, read_key_fingerprint};
use crate::master_key::MasterKey;
use crate::tls::{NodeCredentials, authority_file};

/// Stores the key from the first seed that sends the right one. A seed of an older release refuses.
pub async fn fetch(
    config: &Config,
    own: StoredIdentity,
    secret: &JoinSecret,
    seeds: &[String],
) -> Result<(), JoinError> {
    let mut reasons = Vec::new();
    let mut refusal = None;
    for seed in seeds.chunks(1) {
        match fetch_from(config, own, secret, seed).await {
            Ok(key) => return Ok(key.store(&config.node.master_key_file)?),
            Err(JoinError::NoneAnswered(more)) => reasons.extend(more),
            Err(error) => refusal = Some(error),
        }
    }
    Err(refusal.unwrap_or(JoinError::NoneAnswered(reasons)))
}

async fn fetch_from(
    config: &Config,
    own: StoredIdentity,
    secret: &JoinSecret,
    seed: &[String],
) -> Result<MasterKey, JoinError> {
    let token = token_from(secret, seed).await?;
    if token.cluster != own.cluster {
        return Err(JoinError::Refused("this node belongs to another cluster".to_owned()));
    }
    // Without a name, no older release can mistake this request for that of a new node.
    let request = JoinRequest {
        secret: token.secret.to_vec().into(),
        key_for_node: own.node.0,
        ..JoinRequest::default()
    };
    let key = MasterKey::from_bytes(own.cluster, &ask(&token, &request).await?.master_key)?;
    if !fits(&config.node.data_dir, &key)? {
        return Err(JoinError::Refused("its key does not fit this data folder".to_owned()));
    }
    Ok(key)
}

/// A plain folder has no fingerprint, but holds a secret that only its master key opens.
fn fits(folder: &Path, key: &MasterKey) -> Result<bool, JoinError> {
    if let Some(expected) = read_key_fingerprint(folder)? {
        return Ok(fingerprint(&key.disk_key()) == expected);
    }
    let credentials = NodeCredentials::load(folder, None)?;
    Ok(authority_file::open(folder, &credentials.authority, key).is_some())
}
