//! The ways to be authenticated without a password or a token: by a ticket, or as an operator.
//!
//! A *ticket* is a secret that is exchanged for tokens, such as an authorization code or the secret
//! in a password reset link.

use std::net::IpAddr;
use std::sync::Arc;

use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{TokenRecord, UserRecord};
use skep_ports::error_code::Failure;
use tokio::time::Instant;

use super::{Authenticator, IdentityBinding, SignInMethod, SignedIn, identity_of, quota_of};

impl SignedIn {
    /// Returns the holder of a valid ticket, or a person whom a connector has confirmed. As with a
    /// password, the sign-in is valid until the account changes.
    pub(crate) fn by_ticket(user: &UserRecord) -> Result<Self, Failure> {
        Ok(Self {
            identity: identity_of(user, IdentityBinding::ToRevision, Vec::new())?,
            method: SignInMethod::Password,
            facts: Arc::default(),
            quota: quota_of(user),
        })
    }

    /// Returns an operator who acts with the rights of an account.
    pub(crate) fn operator_for(user: &UserRecord) -> Result<Self, Failure> {
        Ok(Self {
            identity: identity_of(user, IdentityBinding::ToUser, Vec::new())?,
            method: SignInMethod::Operator,
            facts: Arc::default(),
            quota: quota_of(user),
        })
    }

    /// Returns the record of the token with which the user authenticated, if any.
    pub(crate) fn token(&self, view: &SystemView) -> Result<Option<TokenRecord>, Failure> {
        Ok(self.token_hash().map(|hash| view.token_by_hash(&hash)).transpose()?.flatten())
    }
}

impl Authenticator {
    /// Limits the requests for password resets from one address, like wrong passwords.
    pub(crate) fn count_reset(&self, remote: IpAddr) -> Result<(), Failure> {
        // No login contains a slash, so this key cannot collide with an account's.
        let counted = self.checks.attempts.begin("/reset", remote, Instant::now());
        let why = "too many requests for links have come from your address; try again later";
        counted.map_err(|failure| Failure { detail: why.to_owned(), ..failure })
    }
}
