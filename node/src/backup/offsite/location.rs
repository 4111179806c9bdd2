//! The place of a target: a folder, or a prefix in an S3 bucket.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;
use std::time::Duration;

use object_store::path::Path;

use super::credentials::BucketCredentials;
use super::errors::OffsiteError;
use super::limits::{BUCKET_PACKS_IN_FLIGHT, RETRIED_ANSWER_DEADLINE};
use super::store::TargetStore;

/// The place of a target. Its text parses to the same place in any working directory.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum TargetLocation {
    Folder(PathBuf),
    Bucket { name: String, prefix: Path },
}

/// The error for a text that names no place.
#[derive(Debug, thiserror::Error)]
#[error("a target is a folder or s3://BUCKET/PREFIX; AWS_ENDPOINT_URL names the S3 server")]
pub(crate) struct InvalidLocation;

impl FromStr for TargetLocation {
    type Err = InvalidLocation;

    fn from_str(text: &str) -> Result<Self, InvalidLocation> {
        if let Some(rest) = text.strip_prefix("s3://") {
            let (name, prefix) = rest.split_once('/').unwrap_or((rest, ""));
            let is_name = name.starts_with(|it: char| it.is_ascii_alphanumeric())
                && name.chars().all(|it| it.is_ascii_alphanumeric() || "-_.".contains(it));
            let prefix = Path::parse(prefix).ok().filter(|_| is_name).ok_or(InvalidLocation)?;
            return Ok(Self::Bucket { name: name.to_owned(), prefix });
        }
        // A mistyped URL or a `host:path` must not quietly become a folder on this machine.
        let text = text.strip_prefix("file://").unwrap_or(text);
        if text.split('/').next().is_some_and(|first| first.contains(':')) {
            return Err(InvalidLocation);
        }
        let folder = std::path::absolute(text).map_err(|_empty| InvalidLocation)?;
        Ok(Self::Folder(folder.components().collect()))
    }
}

impl fmt::Display for TargetLocation {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Folder(folder) => write!(f, "{}", folder.display()),
            Self::Bucket { name, prefix } if prefix.is_root() => write!(f, "s3://{name}"),
            Self::Bucket { name, prefix } => write!(f, "s3://{name}/{prefix}"),
        }
    }
}

impl TargetLocation {
    /// Returns the number of packs to move at once. A single disk would only seek between them.
    pub(crate) fn packs_in_flight(&self) -> usize {
        match self {
            Self::Folder(_) => 1,
            Self::Bucket { .. } => BUCKET_PACKS_IN_FLIGHT,
        }
    }

    /// Returns the time for a small request. That of a bucket includes an outage.
    pub(super) fn answer_deadline(&self, in_folder: Duration) -> Duration {
        match self {
            Self::Folder(_) => in_folder,
            Self::Bucket { .. } => RETRIED_ANSWER_DEADLINE,
        }
    }

    pub(super) fn connect(
        &self,
        credentials: &BucketCredentials,
    ) -> Result<TargetStore, OffsiteError> {
        let failed = |error| self.failure("open", "", error);
        match self {
            Self::Folder(folder)
                if matches!(folder.try_exists(), Ok(false)) || folder.is_file() =>
            {
                Err(OffsiteError::NoTarget(self.to_string()))
            }
            Self::Folder(folder) => TargetStore::in_folder(folder).map_err(failed),
            Self::Bucket { name, prefix } => {
                let _already_there = (*skep_cluster::tls::provider()).clone().install_default();
                let builder = credentials.builder()?.with_bucket_name(name.clone());
                TargetStore::in_bucket(builder, prefix).map_err(failed)
            }
        }
    }

    pub(super) fn failure(
        &self,
        action: &'static str,
        object: &str,
        source: object_store::Error,
    ) -> OffsiteError {
        OffsiteError::Store { action, place: format!("{self}/{object}"), source: Box::new(source) }
    }
}
