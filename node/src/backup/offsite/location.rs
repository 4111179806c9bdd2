//! The place of a target: a folder, or a prefix in an S3 bucket.

use std::fmt;
use std::path::PathBuf;
use std::str::FromStr;
use std::sync::Arc;

use object_store::ObjectStore;
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::prefix::PrefixStore;

use super::bounded_http::BoundedConnector;
use super::credentials::BucketCredentials;
use super::errors::OffsiteError;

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
    /// Returns a store whose writes are atomic and durable.
    pub(super) fn connect(
        &self,
        credentials: &BucketCredentials,
    ) -> Result<Arc<dyn ObjectStore>, OffsiteError> {
        let failed = |error| self.failure("open", "", error);
        match self {
            Self::Folder(folder)
                if matches!(folder.try_exists(), Ok(false)) || folder.is_file() =>
            {
                Err(OffsiteError::NoTarget(self.to_string()))
            }
            Self::Folder(folder) => {
                let store = LocalFileSystem::new_with_prefix(folder).map_err(failed)?;
                Ok(Arc::new(store.with_fsync(true)))
            }
            Self::Bucket { name, prefix } => {
                #[expect(deprecated, reason = "all TLS uses ring")]
                let _already_there = rustls::crypto::ring::default_provider().install_default();
                let builder = credentials.builder()?.with_http_connector(BoundedConnector);
                let store = builder.with_bucket_name(name.clone()).build();
                Ok(Arc::new(PrefixStore::new(store.map_err(failed)?, prefix.clone())))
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
