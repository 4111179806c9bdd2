//! The visitors of public buckets, who have neither an account nor a session.

use std::sync::Arc;

use skep_metadata::state::rights::Identity;
use skep_metadata::system_view::SystemView;
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::{SignInMethod, SignedIn};

impl SignedIn {
    /// Returns a visitor who asks for one key, or with an empty key for the bucket itself.
    pub(crate) fn of_public_bucket(bucket: RecordId, key: &str) -> Self {
        Self {
            identity: Identity::of_link(bucket, 0),
            method: SignInMethod::PublicBucket { key: key.trim_start_matches('/').into() },
            facts: Arc::default(),
            quota: (0, 0),
        }
    }

    /// Ends a running download once the policy no longer names its key.
    pub(super) fn still_public(&self, view: &SystemView, key: &str) -> Result<Self, Failure> {
        let bucket = view.shared_workspace(self.identity.user)?.unwrap_or_default();
        if bucket.public_reading.as_ref().is_some_and(|it| key.is_empty() || it.opens(key)) {
            return Ok(self.clone());
        }
        Err(Failure::new(ErrorCode::Forbidden, "this is no longer public"))
    }
}
