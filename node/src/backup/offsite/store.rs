//! The object store of a target, which writes with checksums wherever the server takes them.
//!
//! Amazon demands a checksum under Object Lock, and some other servers refuse its header.

use std::sync::OnceLock;

use object_store::aws::{AmazonS3Builder, AmazonS3ConfigKey, Checksum};
use object_store::local::LocalFileSystem;
use object_store::path::Path;
use object_store::prefix::PrefixStore;
use object_store::{Error, ObjectStore, ObjectStoreExt, PutPayload, RetryConfig};

use super::retrying_http::RetryingConnector;

/// A store whose writes are atomic and durable.
pub(super) struct TargetStore {
    pub(super) objects: Box<dyn ObjectStore>,
    with_checksums: Option<Box<dyn ObjectStore>>,
    /// The first write that succeeds settles this.
    takes_checksums: OnceLock<bool>,
}

impl TargetStore {
    pub(super) fn in_folder(folder: &std::path::Path) -> Result<Self, Error> {
        let objects = Box::new(LocalFileSystem::new_with_prefix(folder)?.with_fsync(true));
        Ok(Self { objects, with_checksums: None, takes_checksums: OnceLock::new() })
    }

    pub(super) fn in_bucket(builder: AmazonS3Builder, prefix: &Path) -> Result<Self, Error> {
        let builder = builder
            // Some servers lack `DeleteObjects`.
            .with_disable_bulk_delete(true)
            .with_http_connector(RetryingConnector::default())
            .with_retry(RetryConfig { max_retries: 0, ..RetryConfig::default() });
        let build = |builder: AmazonS3Builder| -> Result<Box<dyn ObjectStore>, Error> {
            Ok(Box::new(PrefixStore::new(builder.build()?, prefix.clone())))
        };
        let with_checksums = match builder.get_config_value(&AmazonS3ConfigKey::Checksum) {
            Some(_chosen_by_the_operator) => None,
            // The signature needs this hash anyway.
            None => Some(build(builder.clone().with_checksum_algorithm(Checksum::SHA256))?),
        };
        Ok(Self { objects: build(builder)?, with_checksums, takes_checksums: OnceLock::new() })
    }

    pub(super) async fn put(&self, path: &Path, bytes: PutPayload) -> Result<(), Error> {
        let known = self.takes_checksums.get().copied();
        let Some(checked) = self.with_checksums.as_ref().filter(|_| known != Some(false)) else {
            return self.objects.put(path, bytes).await.map(drop);
        };
        let is_taken = match checked.put(path, bytes.clone()).await {
            Ok(_) => true,
            Err(error) if known.is_none() && is_refusal(&error) => {
                self.objects.put(path, bytes).await.or(Err(error))?;
                false
            }
            Err(error) => return Err(error),
        };
        self.takes_checksums.get_or_init(|| is_taken);
        Ok(())
    }
}

/// Returns true if an unknown header may be the cause. Only the error's text has the status.
fn is_refusal(error: &Error) -> bool {
    let text = error.to_string();
    [400, 403, 501].iter().any(|status| text.contains(&format!("status code: {status}")))
}
