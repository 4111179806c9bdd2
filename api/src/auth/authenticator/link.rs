//! The sessions and passwords of link visitors, who have no account.
//!
//! A session is encrypted and given to the visitor instead of being stored, so anonymous clients
//! cannot fill the system group. The session contains the link's revision, so changing the link's
//! password ends the session on every node.

use std::sync::Arc;

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use skep_metadata::state::rights::Identity;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::LinkRecord;
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;
use tokio::time::Instant;

use super::{Authenticator, SignInContext, SignInMethod, SignedIn};
use crate::auth::password_checks::{PasswordAttempt, PasswordVerdict};
use crate::auth::remembered::StoredPassword;
use crate::auth::time_bounds;
use crate::limits;
use crate::service::Service;

const TOKEN_PREFIX: &str = "link.";
const PURPOSE: &str = "link session";

/// One visitor's session on one public link.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct LinkSession {
    pub(crate) link: RecordId,
    /// Tells visitors apart, so that each one's download is counted once.
    pub(crate) visitor: [u8; 16],
    pub(crate) revision: u64,
    /// The stamp after which the token is refused. A running download may outlast it.
    pub(crate) expires_at: u64,
    /// The named recipient through whose address the visitor came.
    pub(crate) recipient: Option<RecordId>,
}

impl LinkSession {
    /// Seals the session into a token for a cookie or a Bearer header.
    pub(crate) fn token(&self, service: &Service) -> Secret {
        let (revision, expires_at) = (self.revision.to_be_bytes(), self.expires_at.to_be_bytes());
        let mut plain = [&self.link.0[..], &self.visitor, &revision, &expires_at].concat();
        plain.extend(self.recipient.iter().flat_map(|recipient| recipient.0));
        let sealed = URL_SAFE_NO_PAD.encode(service.seal(PURPOSE, &plain));
        Secret::new(format!("{TOKEN_PREFIX}{sealed}"))
    }

    /// Returns the session of a token, if it is a visitor's token and still valid.
    pub(crate) fn of_token(
        token: &str,
        service: &Service,
        view: &SystemView,
    ) -> Result<Option<Self>, Failure> {
        let Some(session) = Self::unseal(token, service) else { return Ok(None) };
        let Some(share) = view.workspace(session.link)? else { return Ok(None) };
        let is_valid = share.link.as_ref().is_some_and(|link| link.revision == session.revision)
            && share.access_start <= service.now_micros()
            && time_bounds::latest(service, view)? < session.expires_at;
        Ok(is_valid.then_some(session))
    }

    fn unseal(token: &str, service: &Service) -> Option<Self> {
        let sealed = URL_SAFE_NO_PAD.decode(token.strip_prefix(TOKEN_PREFIX)?).ok()?;
        let plain = service.unseal(PURPOSE, &sealed)?;
        let (link, rest) = plain.split_first_chunk()?;
        let (visitor, rest) = rest.split_first_chunk()?;
        let (revision, rest) = rest.split_first_chunk()?;
        let (expires_at, recipient) = rest.split_first_chunk()?;
        Some(Self {
            link: RecordId(*link),
            visitor: *visitor,
            revision: u64::from_be_bytes(*revision),
            expires_at: u64::from_be_bytes(*expires_at),
            recipient: RecordId::try_from(recipient).ok(),
        })
    }
}

impl SignedIn {
    /// Returns a visitor, who acts as the link itself.
    pub(crate) fn of_link(session: LinkSession) -> Self {
        Self {
            identity: Identity::of_link(session.link, session.revision),
            method: SignInMethod::Link(session),
            facts: Arc::default(),
            quota: (0, 0),
        }
    }

    /// Returns the session of a link visitor, or `None` for a user.
    pub(crate) fn link_session(&self) -> Option<&LinkSession> {
        match &self.method {
            SignInMethod::Link(session) => Some(session),
            _ => None,
        }
    }
}

impl Authenticator {
    /// Checks the password of a link. Attempts are limited as for an account, so failures close
    /// the link only for the address that they came from.
    pub(crate) async fn check_link_password(
        &self,
        id: RecordId,
        link: &LinkRecord,
        password: &Secret,
        context: SignInContext<'_>,
    ) -> Result<(), Failure> {
        // No login contains a slash, so this key cannot collide with an account's.
        let login = format!("link/{id}");
        let stored = Some(StoredPassword {
            phc: &link.password_phc,
            revision: link.revision,
            payer: context.view.account_of(&Identity::of_link(id, link.revision))?,
        });
        let (remote, deadline) = (context.remote, Instant::now() + limits::SIGN_IN_WAIT);
        let attempt = PasswordAttempt { login: &login, stored, password, remote, deadline };
        if self.checks.check(attempt).await? == PasswordVerdict::Wrong {
            return Err(Failure::new(ErrorCode::Unauthorized, "The password is wrong."));
        }
        Ok(())
    }
}
