//! Tickets: secrets that are exchanged for tokens, but never authenticate a request.
//!
//! Invariant: a ticket is stored under a different hash than a token with the same text. If it is
//! sent as a Bearer token, it is not even found.

use base64::Engine;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use bytes::Bytes;
use ring::digest::{SHA256, digest};
use skep_metadata::wire::meta::v1::{TicketDetails, TokenKind, TokenRecord};
use skep_placement::ids::RecordId;
use skep_ports::Random;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use super::token;

/// The kinds of tickets that arrive by mail.
pub(crate) const MAILED_KINDS: &[TokenKind] = &[TokenKind::Reset, TokenKind::Invitation];

/// A ticket that was valid when it was looked up.
#[derive(Clone, Debug)]
pub(crate) struct Ticket {
    pub(crate) secret: Secret,
    pub(crate) record: TokenRecord,
}

impl Ticket {
    pub(crate) fn details(&self) -> TicketDetails {
        self.record.ticket.clone().unwrap_or_default()
    }
}

/// Returns the hash under which a ticket is stored.
pub(crate) fn hash(ticket: &Secret) -> [u8; 32] {
    token::hash(&Secret::new(format!("ticket:{}", ticket.expose())))
}

/// Returns the failure for an unusable ticket. It is the same whatever the reason.
pub(crate) fn ended() -> Failure {
    Failure::new(ErrorCode::Unauthorized, "this has expired or was already used; start again")
}

/// Says how to get a new link, if the failure is that of a mailed ticket that has ended.
pub(crate) fn explain_link(failure: Failure) -> Failure {
    if failure.code != ErrorCode::Unauthorized {
        return failure;
    }
    let why = "This link was already used, or has expired. Sign in, or choose \"Forgot password?\" \
               to get a new one. If no mail arrives, ask the person who gave you the account for a \
               new invitation.";
    Failure { detail: why.to_owned(), ..failure }
}

/// The first half of an authorization code and of all refresh tokens that descend from it.
///
/// It contains the user's id and a secret from which the session's id is derived. An old refresh
/// token therefore still identifies its session, even after the token's own record has been
/// deleted.
pub(crate) struct Lineage([u8; 32]);

impl Lineage {
    pub(crate) fn draw(user: RecordId, random: &dyn Random) -> Self {
        let mut bytes = [0; 32];
        let (id, secret) = bytes.split_at_mut(user.0.len());
        id.copy_from_slice(&user.0);
        random.fill(secret);
        Self(bytes)
    }

    pub(crate) fn of(ticket: &Secret) -> Option<Self> {
        let (first, _) = ticket.expose().split_once('.')?;
        URL_SAFE_NO_PAD.decode(first).ok()?.try_into().ok().map(Self)
    }

    pub(crate) fn user(&self) -> RecordId {
        RecordId::try_from(&self.0[..16]).unwrap_or_default()
    }

    pub(crate) fn family(&self) -> Bytes {
        Bytes::copy_from_slice(&digest(&SHA256, &self.0).as_ref()[..16])
    }

    /// Generates a new ticket of this lineage.
    pub(crate) fn descendant(&self, random: &dyn Random) -> Secret {
        let mut second = [0; 32];
        random.fill(&mut second);
        Secret::new([self.0, second].map(|half| URL_SAFE_NO_PAD.encode(half)).join("."))
    }
}
