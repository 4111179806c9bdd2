//! The credentials and other settings for a bucket, under the names of AWS's variables.
//!
//! Invariant: no service is asked for credentials unless the operator has requested that.

use std::collections::BTreeMap;
use std::path::Path;

use bytes::Bytes;
use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey};
use object_store::{Certificate, ClientOptions};
use serde::{Deserialize, Serialize};
use skep_devices::durable_file::FileError;

use super::errors::OffsiteError;
use super::key::BackupKey;
use super::limits::TRANSFER_DEADLINE;

/// The prefix of all variables.
pub(super) const PREFIX: &str = "AWS_";
const AUTHORITIES: &str = "AWS_CA_BUNDLE";
const SEAL_NAME: &[u8] = b"credentials";

/// The settings for a bucket. They hold secrets, and so have no `Debug`.
#[derive(Default, Serialize, Deserialize)]
pub(crate) struct BucketCredentials {
    pub(super) variables: BTreeMap<String, String>,
    /// True if the role of the machine or container may stand in for missing keys.
    pub(crate) from_instance: bool,
}

impl BucketCredentials {
    pub(crate) fn from_environment() -> Self {
        let variables = std::env::vars_os()
            .filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()))
            .filter(|(name, value)| is_known(name) && !value.trim().is_empty())
            .map(|(name, value)| (name, value.trim().to_owned()));
        Self { variables: variables.collect(), from_instance: false }
    }

    /// Parses `NAME=VALUE` lines, as in an environment file or one profile of AWS's own file.
    pub(crate) fn parse(text: &str) -> Result<Self, OffsiteError> {
        let mut variables = BTreeMap::new();
        for (line, text) in (1..).zip(text.trim_start_matches('\u{feff}').lines()) {
            let fault = |why| OffsiteError::CredentialsLine { line, why };
            let text = text.trim();
            if text.is_empty() || text.starts_with(['#', ';', '[']) {
                continue;
            }
            let pair = text.trim_start_matches("export ").split_once('=');
            let (name, value) = pair.ok_or_else(|| fault("is not of the form NAME=VALUE"))?;
            let name = format!("{PREFIX}{}", name.trim().to_uppercase().trim_start_matches(PREFIX));
            if !is_known(&name) {
                return Err(fault("names no S3 setting, such as AWS_ACCESS_KEY_ID"));
            }
            let value = value.trim().trim_matches(['"', '\'']).to_owned();
            if !value.is_empty() && variables.insert(name, value).is_some() {
                return Err(fault("repeats a setting; the file must hold only one profile"));
            }
        }
        Ok(Self { variables, from_instance: false })
    }

    pub(crate) fn seal(&self, key: &BackupKey) -> Bytes {
        key.seal(SEAL_NAME, &serde_json::to_vec(self).expect("plain fields always serialize"))
    }

    pub(super) fn unseal(key: &BackupKey, sealed: Bytes) -> Option<Self> {
        serde_json::from_slice(&key.open(SEAL_NAME, sealed)?).ok()
    }

    /// Returns a builder with these settings. It makes no request.
    pub(super) fn builder(&self) -> Result<AmazonS3Builder, OffsiteError> {
        let has = |name: &str| self.variables.contains_key(name);
        if !(self.from_instance || (has("AWS_ACCESS_KEY_ID") && has("AWS_SECRET_ACCESS_KEY"))) {
            return Err(OffsiteError::NoCredentials);
        }
        let mut builder = AmazonS3Builder::new().with_client_options(self.client_options()?);
        for (name, value) in &self.variables {
            check(name, value).map_err(|why| OffsiteError::Setting { name: name.clone(), why })?;
            if let Some(key) = config_key(name) {
                builder = builder.with_config(key, value.clone());
            }
        }
        Ok(builder)
    }

    fn client_options(&self) -> Result<ClientOptions, OffsiteError> {
        // Plain HTTP is used only for an endpoint that the operator has written with `http://`.
        let options = ClientOptions::new().with_timeout(TRANSFER_DEADLINE).with_allow_http(true);
        let Some(path) = self.variables.get(AUTHORITIES) else { return Ok(options) };
        let pem = std::fs::read(path).map_err(FileError::at("read", Path::new(path)))?;
        let authorities = Certificate::from_pem_bundle(&pem).unwrap_or_default();
        if authorities.is_empty() {
            let why = "names a file without PEM certificates";
            return Err(OffsiteError::Setting { name: AUTHORITIES.to_owned(), why });
        }
        Ok(authorities.into_iter().fold(options, ClientOptions::with_root_certificate))
    }
}

fn config_key(name: &str) -> Option<AmazonS3ConfigKey> {
    name.to_lowercase().parse().ok()
}

fn is_known(name: &str) -> bool {
    name == AUTHORITIES || (name.starts_with(PREFIX) && config_key(name).is_some())
}

/// Refuses the values that cannot be a part of a request.
fn check(name: &str, value: &str) -> Result<(), &'static str> {
    let is_url = |url: http::Uri| {
        let has_no_port = url.authority().map(http::uri::Authority::as_str) == url.host();
        matches!(url.scheme_str(), Some("http" | "https"))
            && url.host().is_some_and(|host| !host.is_empty())
            && (has_no_port || url.port_u16().is_some())
    };
    let is_word = value.chars().all(|it| it.is_ascii_alphanumeric() || "-_.".contains(it));
    if value.contains(char::is_control) {
        Err("contains a control character")
    } else if name.starts_with("AWS_ENDPOINT") && !value.parse::<http::Uri>().is_ok_and(is_url) {
        Err("is not a URL such as https://s3.example.org")
    } else if name.ends_with("_REGION") && !is_word {
        Err("is not a region such as eu-west-1")
    } else {
        Ok(())
    }
}
