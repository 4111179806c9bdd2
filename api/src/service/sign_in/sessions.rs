//! Sessions and personal access tokens. The cluster keeps only the hash of each.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use skep_metadata::state::rights::{Facts, Identity, Target, rights_on, workspaces_of};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    DeleteToken, ExtendToken, IdentityCommand, PutToken, TokenKind, TokenRecord, UserRecord,
    command, identity_command,
};
use skep_placement::ids::{DatasourceId, EntryId, GroupId, RecordId, Stamp};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use crate::auth::authenticator::{SignedIn, check_issuers, wants_extension};
use crate::auth::rights::{
    Account, Action, Administer, Authorized, ChangeAccount, Cluster, Subject,
};
use crate::auth::{steps, token};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::people::identity::record_id;
use crate::service::system_turns::CommandLane;
use crate::service::{Service, command_of, id_bytes};

/// The settings of a new token.
#[derive(Clone, Debug, Default)]
pub struct TokenRequest {
    /// A human-readable label.
    pub label: String,
    /// The token's lifetime, or `None` if it never expires.
    pub lifetime: Option<Duration>,
    /// A sliding lifetime, which restarts when the token is used.
    pub sliding: Option<Duration>,
    /// Scopes of the form `node:<uuid>:r` or `node:<uuid>:rw`. If empty, the token has all of the
    /// user's rights.
    pub scopes: Vec<String>,
}

/// A newly created token. Its secret is shown only once.
#[derive(Clone, Debug)]
pub struct NewToken {
    /// The id with which the token can be revoked.
    pub id: RecordId,
    /// The value that the client sends.
    pub secret: Secret,
    /// The expiry time, or `None` if the token never expires.
    pub expires_at: Option<Stamp>,
}

impl Service {
    /// Revokes the session or token that authenticated this request.
    ///
    /// # Errors
    /// [`ErrorCode::BadRequest`] if the request used neither; [`ErrorCode::Unknown`].
    pub async fn close_session(
        &self,
        proof: Authorized<ChangeAccount, Account>,
        view: &SystemView,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let hash = proof.who().token_hash().ok_or_else(|| {
            Failure::new(ErrorCode::BadRequest, "this request was not made with a session")
        })?;
        let Some(record) = view.token_by_hash(&hash)? else { return Ok(()) };
        if let Ok(session) = RecordId::try_from(record.family.as_ref()) {
            return self.end_sessions(proof, view, Some(session), context).await;
        }
        self.delete_record(&proof, record.id, proof.subject().0, context).await
    }

    /// Creates a personal access token for the caller's own account.
    ///
    /// # Errors
    /// [`ErrorCode::LimitReached`], [`ErrorCode::BadRequest`] for a malformed scope;
    /// [`ErrorCode::Unknown`].
    pub async fn create_token(
        &self,
        proof: Authorized<ChangeAccount, Account>,
        view: &SystemView,
        request: TokenRequest,
        context: &RequestContext,
    ) -> Result<NewToken, Failure> {
        let user = proof.subject().0;
        let drawn = self.draw_token(user, TokenKind::Personal);
        self.put_personal(&proof, view, drawn, request, context).await
    }

    /// Creates a personal access token for any user, for administrators.
    ///
    /// # Errors
    /// As [`Service::create_token`].
    pub async fn create_token_for(
        &self,
        proof: Authorized<Administer, Cluster>,
        view: &SystemView,
        user: RecordId,
        request: TokenRequest,
        context: &RequestContext,
    ) -> Result<NewToken, Failure> {
        let drawn = self.draw_token(user, TokenKind::Personal);
        self.put_personal(&proof, view, drawn, request, context).await
    }

    /// Lists an account's personal access tokens. Their secrets are not stored.
    ///
    /// # Errors
    /// [`ErrorCode::Internal`] for a damaged record.
    pub fn tokens(
        &self,
        proof: Authorized<ChangeAccount, Account>,
        view: &SystemView,
    ) -> Result<Vec<TokenRecord>, Failure> {
        personal_tokens(view, proof.subject().0)
    }

    /// Lists anybody's personal access tokens, for administrators.
    ///
    /// # Errors
    /// [`ErrorCode::Internal`] for a damaged record.
    pub fn tokens_for(
        &self,
        _proof: Authorized<Administer, Cluster>,
        view: &SystemView,
        user: RecordId,
    ) -> Result<Vec<TokenRecord>, Failure> {
        personal_tokens(view, user)
    }

    /// Revokes one of the caller's own tokens.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`]; [`ErrorCode::Unknown`].
    pub async fn delete_token(
        &self,
        proof: Authorized<ChangeAccount, Account>,
        token: RecordId,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        self.delete_record(&proof, id_bytes(token.0), proof.subject().0, context).await
    }

    /// Revokes all of the caller's personal tokens at once, so that a thief cannot stay ahead by
    /// replacing one with another.
    pub(crate) async fn delete_own_tokens(
        &self,
        proof: Authorized<ChangeAccount, Account>,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        self.delete_record(&proof, bytes::Bytes::new(), proof.subject().0, context).await
    }

    /// Revokes any user's token, for administrators.
    ///
    /// # Errors
    /// [`ErrorCode::NotFound`]; [`ErrorCode::Unknown`].
    pub async fn delete_any_token(
        &self,
        proof: Authorized<Administer, Cluster>,
        token: RecordId,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let what = identity_command::What::DeleteToken(DeleteToken {
            id: id_bytes(token.0),
            user: bytes::Bytes::new(),
        });
        self.propose_identity(&proof, what, context).await
    }

    /// Extends a sliding token, but only in the second half of its window, so that most uses cost
    /// no write.
    ///
    /// Public: it is part of authenticating the token, which precedes any proof.
    pub(crate) async fn extend_if_sliding(
        &self,
        who: &SignedIn,
        view: &SystemView,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let Some(hash) = who.token_hash() else { return Ok(()) };
        let now = Stamp(view.stamp()?.max(self.now_micros()));
        let is_due = |view: &SystemView| {
            view.shared_token(hash).map(|token| token.is_some_and(|it| wants_extension(&it, now)))
        };
        if !is_due(view)? {
            return Ok(());
        }
        // Without the box, this large future would enlarge that of every request.
        Box::pin(async {
            let extend = ExtendToken { hash: bytes::Bytes::copy_from_slice(&hash) };
            let what = command::What::Identity(IdentityCommand {
                what: Some(identity_command::What::ExtendToken(extend)),
            });
            let command = command_of(who.actor(), view.index()?, what, &context.once());
            let (account, deadline) = (crate::request::account::id(), context.deadline());
            let turn = self.system_turns.wait(account, CommandLane::of(&command), deadline).await?;
            // A parallel request may have extended it meanwhile.
            if is_due(&self.metadata().system_stale())? {
                Box::pin(self.propose_in_turn(turn, command, deadline)).await?;
            }
            Ok::<(), Failure>(())
        })
        .await
    }

    pub(super) async fn put_personal<A: Action, S: Subject>(
        &self,
        proof: &Authorized<A, S>,
        view: &SystemView,
        (secret, record): (Secret, TokenRecord),
        request: TokenRequest,
        context: &RequestContext,
    ) -> Result<NewToken, Failure> {
        let user = record_id(&record.user);
        let account = view.user(user)?.ok_or_else(|| Failure::not_found(&user.to_string()))?;
        self.check_scopes(view, &account, &request.scopes, context).await?;
        if request.sliding.or(request.lifetime).is_some_and(|lifetime| lifetime.as_secs() == 0) {
            return Err(Failure::new(
                ErrorCode::BadRequest,
                "the token would have expired already",
            ));
        }
        let who = proof.who();
        // A session that may not be renewed must not be exchanged for a token that lasts longer.
        if let Some(token) = who.token(view)? {
            steps::check_renewable(view, &token)?;
        }
        let issuer = binding_issuer(view, who)?.unwrap_or_default();
        let lifetime = request.sliding.or_else(|| {
            request.lifetime.into_iter().chain(time_left(&issuer, who.facts().now_micros)).min()
        });
        let maker = who.identity().user;
        let is_impersonation = maker != user && !who.is_operator();
        let record = TokenRecord {
            issuer_hash: issuer.hash,
            impersonator: if is_impersonation { id_bytes(maker.0) } else { bytes::Bytes::new() },
            impersonator_revision: view.user(maker)?.map_or(0, |maker| maker.revision),
            label: request.label,
            scopes: request.scopes,
            auto_refresh_seconds: request.sliding.map_or(0, |sliding| sliding.as_secs()),
            user_revision: account.revision,
            ..record
        };
        let id = record_id(&record.id);
        let put = PutToken {
            token: Some(record),
            lifetime_seconds: lifetime.map_or(0, |lifetime| lifetime.as_secs()),
        };
        let what = command::What::Identity(IdentityCommand {
            what: Some(identity_command::What::PutToken(put)),
        });
        let proposed = self.propose(proof, GroupId::SYSTEM, what, &context.once()).await?;
        Ok(NewToken {
            id,
            secret,
            expires_at: lifetime.map(|lifetime| expiry(proposed.stamp, lifetime)),
        })
    }

    /// Rejects scopes that would grant nothing. Each must name a workspace, folder or file that
    /// the user can reach.
    async fn check_scopes(
        &self,
        view: &SystemView,
        user: &UserRecord,
        scopes: &[String],
        context: &RequestContext,
    ) -> Result<(), Failure> {
        if scopes.len() > limits::TOKEN_SCOPES {
            let why = format!("Scopes: a token has at most {}", limits::TOKEN_SCOPES);
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        let who = Identity::of_user(user)?;
        for scope in scopes {
            skep_admission::fair_share::pause().await;
            if !self.reaches(view, &who, EntryId(node_of(scope)?.0), context).await? {
                let why = format!("Scopes: {scope} names nothing that the user may open");
                return Err(Failure::new(ErrorCode::BadRequest, why));
            }
        }
        Ok(())
    }

    async fn reaches(
        &self,
        view: &SystemView,
        who: &Identity,
        node: EntryId,
        context: &RequestContext,
    ) -> Result<bool, Failure> {
        // The roots of all datasources have the same id, so it cannot name one of them.
        if node == EntryId::ROOT {
            return Ok(false);
        }
        let facts = Facts { request: Arc::clone(&context.facts), now_micros: self.now_micros() };
        let workspaces = workspaces_of(view, who, &facts)?;
        if workspaces.iter().any(|workspace| workspace.id.as_ref() == node.0) {
            return Ok(true);
        }
        let mut datasources = BTreeSet::new();
        for root in workspaces.iter().flat_map(|workspace| &workspace.roots) {
            let part = view.part_of_home(root, who.user)?;
            datasources.insert(part);
            if root.is_top() && !root.folder_per_user {
                datasources.extend(view.parts_of(part)?.iter().map(|it| DatasourceId(it.id)));
            }
        }
        for datasource in datasources {
            let Some((names, mut chain)) = self.locate(datasource, node, context).await? else {
                continue;
            };
            chain.push(node);
            let target = Target { datasource, chain, names };
            for workspace in &workspaces {
                if rights_on(view, who, &facts, workspace, &target)? != 0 {
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    pub(super) fn draw_token(&self, user: RecordId, kind: TokenKind) -> (Secret, TokenRecord) {
        let secret = token::draw(self.random());
        let record = TokenRecord {
            id: id_bytes(self.draw_id()),
            user: id_bytes(user.0),
            hash: bytes::Bytes::copy_from_slice(&token::hash(&secret)),
            kind: kind.into(),
            ..TokenRecord::default()
        };
        (secret, record)
    }

    async fn delete_record<A: Action, S: Subject>(
        &self,
        proof: &Authorized<A, S>,
        id: bytes::Bytes,
        owner: RecordId,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let what = identity_command::What::DeleteToken(DeleteToken { id, user: id_bytes(owner.0) });
        self.propose_identity(proof, what, context).await
    }
}

/// Returns the caller's token, if the personal tokens that it creates must end with it. That is so
/// for a personal token that can end by itself. A session is exempt, because it is how people
/// create their tokens, and so is a user's own permanent token, so that it can be rotated.
fn binding_issuer(view: &SystemView, who: &SignedIn) -> Result<Option<TokenRecord>, Failure> {
    let issuer = who.token(view)?.filter(|token| {
        let is_dependent = !token.impersonator.is_empty() || !token.issuer_hash.is_empty();
        token.kind() == TokenKind::Personal && (token.expires_at != 0 || is_dependent)
    });
    if let Some(issuer) = &issuer
        && check_issuers(view, issuer, who.facts().now_micros)? >= limits::TOKEN_CHAIN
    {
        let why = "this token depends on too many others; sign in to create a token";
        return Err(Failure::new(ErrorCode::LimitReached, why));
    }
    Ok(issuer)
}

/// Returns the time until a token's fixed expiry, in whole seconds and at least one.
fn time_left(token: &TokenRecord, now_micros: u64) -> Option<Duration> {
    let seconds = token.expires_at.saturating_sub(now_micros) / 1_000_000;
    (token.expires_at != 0 && token.auto_refresh_seconds == 0)
        .then(|| Duration::from_secs(seconds.max(1)))
}

fn personal_tokens(view: &SystemView, user: RecordId) -> Result<Vec<TokenRecord>, Failure> {
    Ok(view
        .tokens_of(user)?
        .into_iter()
        .filter(|token| token.kind() == TokenKind::Personal)
        .collect())
}

pub(in crate::service) fn expiry(from: Stamp, lifetime: Duration) -> Stamp {
    Stamp(from.0.saturating_add(u64::try_from(lifetime.as_micros()).unwrap_or(u64::MAX)))
}

/// Parses a scope and returns the UUID that it names.
fn node_of(scope: &str) -> Result<RecordId, Failure> {
    let named = scope
        .strip_prefix("node:")
        .and_then(|rest| rest.rsplit_once(':'))
        .filter(|(_, rights)| matches!(*rights, "r" | "rw"));
    let node = named.and_then(|(node, _)| uuid::Uuid::try_parse(node).ok());
    node.map(|node| RecordId(node.into_bytes())).ok_or_else(|| {
        Failure::new(
            ErrorCode::BadRequest,
            format!("Scopes: {scope} is not of the form node:<uuid>:r or node:<uuid>:rw"),
        )
    })
}

#[cfg(test)]
mod tests {
    use super::node_of;

    #[test]
    fn scopes_name_a_node_and_a_right() {
        assert!(node_of("node:00000000-0000-0000-0000-000000000001:r").is_ok());
        assert!(node_of("node:00000000-0000-0000-0000-000000000001:rw").is_ok());
        for bad in [
            "",
            "node:x:r",
            "node:00000000-0000-0000-0000-000000000001",
            "node:00000000-0000-0000-0000-000000000001:w",
            "all",
        ] {
            assert!(node_of(bad).is_err(), "{bad}");
        }
    }
}
