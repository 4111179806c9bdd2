//! Lists and ends sessions, and derives short-lived tokens from them. A session is a *family* of
//! tokens and tickets (secrets that are exchanged for tokens), all of which descend from one
//! sign-in.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use std::time::Duration;

use bytes::Bytes;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::sign_in_command::What;
use skep_metadata::wire::meta::v1::{EndSessions, TokenKind, TokenRecord};
use skep_placement::ids::RecordId;
use skep_ports::error_code::Failure;

use super::AccountProof;
use crate::auth::authenticator::keeps_session_open;
use crate::auth::{steps, ticket};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::sign_in::sessions::NewToken;
use crate::service::{Service, id_bytes};

impl Service {
    /// Returns the latest token of each session, newest first, with the expiry of the session.
    pub(crate) fn sessions(
        &self,
        proof: AccountProof,
        view: &SystemView,
    ) -> Result<Vec<TokenRecord>, Failure> {
        let revision = steps::account(view, proof.subject().0)?.revision;
        let now = proof.who().facts().now_micros;
        let mut tokens = view.tokens_of(proof.subject().0)?;
        tokens.retain(|token| {
            let is_valid = token.user_revision == revision && keeps_session_open(token, now);
            is_valid && !token.family.is_empty()
        });
        tokens.sort_by_key(|token| Reverse((token.created_at, token.expires_at)));
        let mut latest = BTreeMap::new();
        for token in tokens {
            let expires_at = token.expires_at;
            let session = latest.entry(token.family.clone()).or_insert(token);
            session.expires_at = session.expires_at.max(expires_at);
        }
        let mut sessions: Vec<_> = latest.into_values().collect();
        sessions.sort_by_key(|session| Reverse(session.created_at));
        Ok(sessions)
    }

    /// Ends one session of an account or, with `None`, all except the caller's current one.
    pub(crate) async fn end_sessions(
        &self,
        proof: AccountProof,
        view: &SystemView,
        session: Option<RecordId>,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let (family, except) = match session {
            Some(session) => (id_bytes(session.0), Bytes::new()),
            None => (Bytes::new(), proof.who().token(view)?.unwrap_or_default().family),
        };
        let user = id_bytes(proof.subject().0.0);
        let end = EndSessions { user, family, except, revokes_tokens: false };
        self.propose_sign_in(&proof, What::EndSessions(end), context).await.map(drop)
    }

    /// Issues an access token for the browser session that authenticated the request.
    pub(crate) async fn renew_access(
        &self,
        proof: AccountProof,
        view: &SystemView,
        lifetime: Duration,
        context: &RequestContext,
    ) -> Result<NewToken, Failure> {
        // An access token must not be able to renew itself.
        let session = proof.who().token(view)?.filter(|token| token.kind() == TokenKind::Session);
        let session = session.ok_or_else(ticket::ended)?;
        steps::check_renewable(view, &session)?;
        let access = self.draw_in(&session, TokenKind::Access, lifetime, context);
        self.store_token(&proof, access, context).await
    }

    /// Issues a sliding token with one scope, for an editor. It ends with the caller's session or
    /// personal token. If the caller sent a password instead, the token does not slide.
    pub(crate) async fn create_document_token(
        &self,
        proof: AccountProof,
        view: &SystemView,
        scope: String,
        context: &RequestContext,
    ) -> Result<NewToken, Failure> {
        let user = steps::account(view, proof.subject().0)?;
        let used = match proof.who().token_hash() {
            Some(_) => proof.who().token(view)?.ok_or_else(ticket::ended)?,
            None => TokenRecord::default(),
        };
        if proof.who().token_hash().is_some() {
            steps::check_renewable(view, &used)?;
        }
        let is_personal = used.kind() == TokenKind::Personal;
        let sliding = proof.who().token_hash().map(|_| limits::DOCUMENT_LIFETIME);
        let parent = TokenRecord {
            issuer_hash: if is_personal { used.hash.clone() } else { Bytes::new() },
            user: user.id,
            user_revision: user.revision,
            label: scope.clone(),
            scopes: vec![scope],
            auto_refresh_seconds: sliding.unwrap_or_default().as_secs(),
            ..used
        };
        let token = self.draw_in(&parent, TokenKind::Document, limits::DOCUMENT_LIFETIME, context);
        self.store_token(&proof, token, context).await
    }
}
