//! Authenticates the holder of an S3 key in two steps, between which the signature is verified.

use std::sync::Arc;

use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::TokenRecord;
use skep_ports::error_code::{ErrorCode, Failure};

use super::{App, Caller};
use crate::auth::authenticator::{SignedIn, by_token_hash};
use crate::auth::signing_keys::SigningKeys;
use crate::auth::token;
use crate::request::context::RequestContext;

/// A valid key pair that a request claims to hold.
pub(crate) struct KeyPair {
    pub(crate) record: Arc<TokenRecord>,
    owner: SignedIn,
    view: SystemView,
}

impl App {
    pub(crate) fn signing_keys(&self) -> &SigningKeys {
        &self.inner.signing_keys
    }

    /// Looks up an access key in a fresh view.
    pub(crate) async fn key_pair(
        &self,
        access_key: &str,
        context: &RequestContext,
    ) -> Result<KeyPair, Failure> {
        context.asked_as("");
        let view = self.service().metadata().system(context.deadline()).await?;
        let hash = token::access_key_hash(access_key);
        let Some(record) = view.shared_token(hash)? else {
            let why = "this access key does not exist, or was revoked or has expired";
            return Err(Failure::new(ErrorCode::Unauthorized, why));
        };
        let owner = by_token_hash(&view, hash, self.authenticator().now_micros(&view)?)?;
        Ok(KeyPair { record, owner, view })
    }

    /// Admits a request whose signature was made with the pair's secret.
    pub(crate) async fn caller_by_key_pair(
        &self,
        pair: KeyPair,
        context: &RequestContext,
    ) -> Result<Caller, Failure> {
        self.caller_extending(pair.owner, pair.view, context).await
    }
}
