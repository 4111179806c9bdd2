//! Generates and stores the tokens and tickets of a session.
//!
//! These commands carry no idempotency key, for two reasons. Secrets are not stored, so a retry
//! could not be given the original answer. And each guess of a one-time code must be counted, even
//! if it repeats an earlier one.
//!
//! A *ticket* is a secret that cannot authenticate a request, and is only exchanged ("spent") for
//! tokens or further tickets.

use std::time::Duration;

use bytes::Bytes;
use skep_metadata::wire::meta::v1::sign_in_command::What;
use skep_metadata::wire::meta::v1::{
    Actor, Done, IdentityCommand, IssuedToken, PutToken, SignInCommand, SpendTicket, TokenKind,
    TokenRecord, command, identity_command,
};
use skep_placement::ids::{GroupId, Stamp};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use super::AccountProof;
use crate::auth::rights::{Action, Authorized, Subject};
use crate::auth::ticket::{self, Ticket};
use crate::auth::token;
use crate::request::context::RequestContext;
use crate::service::people::identity::record_id;
use crate::service::sign_in::sessions::{NewToken, expiry};
use crate::service::{Service, command_of, id_bytes};

/// A token or ticket that has not been stored yet.
pub(super) struct DrawnToken {
    pub(super) secret: Secret,
    pub(super) record: TokenRecord,
    lifetime: Duration,
}

impl DrawnToken {
    /// Returns the form that commands carry, with the hash in place of the secret.
    pub(super) fn issued(&self) -> IssuedToken {
        let hash = match self.record.kind() {
            TokenKind::Editor => token::editor_hash,
            kind if kind.signs_in() => token::hash,
            _ => ticket::hash,
        };
        let hash = Bytes::copy_from_slice(&hash(&self.secret));
        IssuedToken {
            token: Some(TokenRecord { hash, ..self.record.clone() }),
            lifetime_seconds: self.lifetime.as_secs(),
        }
    }

    pub(super) fn stored_at(self, stamp: Stamp) -> NewToken {
        let expires_at = Some(expiry(stamp, self.lifetime));
        NewToken { id: record_id(&self.record.id), secret: self.secret, expires_at }
    }
}

impl Service {
    /// Generates a token or ticket in the same session as `parent`.
    pub(super) fn draw_in(
        &self,
        parent: &TokenRecord,
        kind: TokenKind,
        lifetime: Duration,
        context: &RequestContext,
    ) -> DrawnToken {
        let record = TokenRecord {
            id: id_bytes(self.draw_id()),
            kind: kind.into(),
            address: context.remote.to_string(),
            user_agent: context.facts.user_agent.clone(),
            ticket: None,
            ..parent.clone()
        };
        DrawnToken { secret: token::draw(self.random()), record, lifetime }
    }

    pub(super) async fn store_token(
        &self,
        proof: &AccountProof,
        drawn: DrawnToken,
        context: &RequestContext,
    ) -> Result<NewToken, Failure> {
        let IssuedToken { token, lifetime_seconds } = drawn.issued();
        let what = Some(identity_command::What::PutToken(PutToken { token, lifetime_seconds }));
        let what = command::What::Identity(IdentityCommand { what });
        let proposed = self.propose(proof, GroupId::SYSTEM, what, &context.once()).await;
        Ok(drawn.stored_at(proposed.map_err(lost_race)?.stamp))
    }

    /// Exchanges a ticket for its successors, and sets the password unless the hash is empty.
    pub(super) async fn spend(
        &self,
        proof: &AccountProof,
        ticket: &Ticket,
        successors: &[&DrawnToken],
        password_phc: String,
        context: &RequestContext,
    ) -> Result<Stamp, Failure> {
        let tokens = successors.iter().map(|drawn| drawn.issued()).collect();
        let spend = SpendTicket { hash: ticket.record.hash.clone(), tokens, password_phc };
        // The time spent on hashing a password must not count against the deadline.
        let context = context.continued();
        self.propose_sign_in(proof, What::SpendTicket(spend), &context).await.map_err(lost_race)
    }

    pub(in crate::service) async fn propose_sign_in<A: Action, S: Subject>(
        &self,
        proof: &Authorized<A, S>,
        what: What,
        context: &RequestContext,
    ) -> Result<Stamp, Failure> {
        let what = sign_in_command(what);
        Ok(self.propose(proof, GroupId::SYSTEM, what, &context.once()).await?.stamp)
    }

    /// Proposes an operation in the cluster's own name.
    pub(in crate::service) async fn propose_for_cluster(
        &self,
        what: What,
        context: &RequestContext,
    ) -> Result<Done, Failure> {
        let context = context.once().continued();
        let command = command_of(Actor::default(), 0, sign_in_command(what), &context);
        Ok(self.metadata().propose(GroupId::SYSTEM, command, context.deadline()).await?.done)
    }
}

/// Wraps an operation as a command for the system group.
pub(super) fn sign_in_command(what: What) -> command::What {
    let what = identity_command::What::SignIn(SignInCommand { what: Some(what) });
    command::What::Identity(IdentityCommand { what: Some(what) })
}

/// Converts the failure for a ticket or session that ended during the request, so that it looks as
/// if it had ended before the request.
fn lost_race(failure: Failure) -> Failure {
    if failure.code == ErrorCode::Conflict { ticket::ended() } else { failure }
}
