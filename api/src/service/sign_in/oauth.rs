//! Exchanges authorization codes and refresh tokens, and revokes them.
//!
//! Source: RFC 6749, sections 4.1.3 and 6; RFC 7009; RFC 9700, section 4.14.

use std::time::Duration;

use skep_metadata::state::rights::Identity;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::sign_in_command::What;
use skep_metadata::wire::meta::v1::{Actor, EndSessions, TicketDetails, TokenKind};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use super::issue::sign_in_command;
use super::{AccountProof, id_token};
use crate::auth::oauth::{WEB_CLIENT, verifier_fits};
use crate::auth::ticket::{self, Lineage, Ticket};
use crate::auth::{steps, token};
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::people::identity::record_id;
use crate::service::sign_in::sessions::NewToken;
use crate::service::system_turns::CommandLane;
use crate::service::{Service, command_of};

/// The tokens that an OAuth client gets.
pub(crate) struct ClientTokens {
    pub(crate) access: Secret,
    /// The refresh token, if the client asked for offline access.
    pub(crate) refresh: Option<Secret>,
    pub(crate) id_token: String,
}

impl Service {
    /// Spends an authorization code or a refresh token.
    pub(crate) async fn exchange(
        &self,
        proof: AccountProof,
        view: &SystemView,
        ticket: &Ticket,
        issuer: &str,
        context: &RequestContext,
    ) -> Result<ClientTokens, Failure> {
        steps::check_renewable(view, &ticket.record)?;
        // Sign the ID token before using up the ticket, so that the client can retry if signing
        // fails.
        let claims = id_token::claims(&proof, view, ticket, issuer)?;
        let id_token = self.signing_key(context).await?.sign(&claims)?;
        let (parent, oauth_scope) = (&ticket.record, ticket.details().oauth_scope);
        let lineage = Lineage::of(&ticket.secret).ok_or_else(ticket::ended)?;
        let access = self.draw_in(parent, TokenKind::Access, limits::ACCESS_LIFETIME, context);
        let refresh = oauth_scope.contains("offline").then(|| {
            let mut refresh =
                self.draw_in(parent, TokenKind::Refresh, limits::REFRESH_LIFETIME, context);
            refresh.secret = lineage.descendant(self.random());
            refresh.record.ticket = Some(TicketDetails { oauth_scope, ..TicketDetails::default() });
            refresh
        });
        let successors: Vec<_> = refresh.iter().chain([&access]).collect();
        self.spend(&proof, ticket, &successors, String::new(), context).await?;
        let refresh = refresh.map(|drawn| drawn.secret);
        Ok(ClientTokens { access: access.secret, refresh, id_token })
    }

    /// Spends an authorization code of the web page's client, and opens a session.
    pub(crate) async fn open_session_by_code(
        &self,
        proof: AccountProof,
        code: &Ticket,
        verifier: &str,
        lifetime: Duration,
        context: &RequestContext,
    ) -> Result<NewToken, Failure> {
        if code.record.client != WEB_CLIENT || !verifier_fits(&code.details(), verifier) {
            let why = "the code is for another application, or its code_verifier is wrong";
            return Err(Failure::new(ErrorCode::Unauthorized, why));
        }
        steps::check_renewable(&self.metadata().system(context.deadline()).await?, &code.record)?;
        let session = self.draw_in(&code.record, TokenKind::Session, lifetime, context);
        let stamp = self.spend(&proof, code, &[&session], String::new(), context).await?;
        Ok(session.stored_at(stamp))
    }

    /// Ends the session of a token, or of a code or refresh token of any age. Does nothing if there
    /// is no such session.
    ///
    /// Public: knowing the secret is sufficient authorization, and this call can only take rights
    /// away.
    pub(crate) async fn revoke_session(
        &self,
        secret: &Secret,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        skep_admission::fair_share::pause_as_stranger().await;
        let deadline = context.continued().deadline();
        let view = self.metadata().system(deadline).await?;
        let member = match (view.token_by_hash(&token::hash(secret))?, Lineage::of(secret)) {
            (Some(token), _) => token.scopes.is_empty().then_some(token),
            (None, Some(lineage)) => {
                let family = lineage.family();
                view.tokens_of(lineage.user())?.into_iter().find(|token| token.family == family)
            }
            (None, None) => None,
        };
        let Some(member) = member.filter(|token| !token.family.is_empty()) else { return Ok(()) };
        let user = steps::account(&view, record_id(&member.user))?;
        let account = view.account_of(&Identity::of_user(&user)?)?;
        drop(view);
        let end = EndSessions { user: member.user, family: member.family, ..Default::default() };
        let actor = Actor { user: user.id, login: user.login };
        let command =
            command_of(actor, 0, sign_in_command(What::EndSessions(end)), &context.once());
        let lane = CommandLane::of(&command);
        let turn = self.system_turns.wait(account, lane, deadline).await?;
        let ended = self.propose_in_turn(turn, command, deadline).await;
        match ended.map_err(Failure::from) {
            Err(failure) if failure.code != ErrorCode::NotFound => Err(failure),
            _ => Ok(()),
        }
    }

    /// Fails for a token that is not part of a session, and so has survived its revocation.
    ///
    /// Public: it only tells the holder of a secret that it exists.
    pub(crate) async fn check_revoked(
        &self,
        secret: &Secret,
        context: &RequestContext,
    ) -> Result<(), Failure> {
        let view = self.metadata().system(context.deadline()).await?;
        if view.token_by_hash(&token::hash(secret))?.is_some() {
            let why = "this token belongs to no session; revoke it with /a/auth/token/revoke";
            return Err(Failure::new(ErrorCode::BadRequest, why));
        }
        Ok(())
    }
}
