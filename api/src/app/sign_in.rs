//! The callers that have no token: people in the middle of signing in, and operators.

use axum::body::{Body, to_bytes};
use bytes::Bytes;
use http::{Request, Response};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{TokenKind, UserRecord};
use tower::ServiceExt;

use super::{App, Caller};
use crate::auth::authenticator::SignedIn;
use crate::auth::rights::{Administer, Authorized, Cluster};
use crate::auth::secret::Secret;
use crate::auth::steps;
use crate::auth::ticket::{self, Ticket};
use crate::error_code::{ErrorCode, Failure};
use crate::limits;
use crate::request_context::RequestContext;
use crate::service::identity::{by_login, record_id};
use crate::service::sign_in::{SignInFor, SignInProgress};

/// A request extension that marks a call as an operator's, and names the account whose rights it
/// uses. No client can send an extension, and only this file can create one.
#[derive(Clone, Debug)]
pub(crate) struct OperatorCall(String);

impl App {
    /// Checks a password, and returns the login's first step or its session.
    pub(crate) async fn sign_in_by_password(
        &self,
        login: &str,
        password: &Secret,
        party: &SignInFor,
        context: &RequestContext,
    ) -> Result<SignInProgress, Failure> {
        if !(1..=limits::NAME_BYTES).contains(&login.len())
            || password.expose().len() > limits::PASSWORD_BYTES
        {
            return Err(Failure::new(ErrorCode::Unauthorized, "a login and a password are needed"));
        }
        let caller = self.caller_by_password(login, password, context).await?;
        self.service().begin_sign_in(caller.own()?, party, caller.context()).await
    }

    /// Authenticates a ticket (a secret that is exchanged for tokens) of one of these kinds. The
    /// returned caller may be used only for that exchange.
    pub(crate) async fn caller_by_ticket(
        &self,
        secret: Secret,
        kinds: &[TokenKind],
        context: &RequestContext,
    ) -> Result<(Caller, Ticket), Failure> {
        let view = self.service().metadata().system(context.deadline()).await?;
        let record = view.token_by_hash(&ticket::hash(&secret))?.ok_or_else(ticket::ended)?;
        let user = steps::account(&view, record_id(&record.user))?;
        let now = self.authenticator().now_micros(&view)?;
        if !kinds.contains(&record.kind()) || !record.is_valid_ticket(&user, now) {
            return Err(ticket::ended());
        }
        let caller = self.caller_for(SignedIn::by_ticket(&user)?, view, context).await?;
        Ok((caller, Ticket { secret, record }))
    }

    /// Answers a REST call from the command line, with the rights of the account `login` or, if
    /// that is empty, of an administrator. Security policies on calls and sign-ins do not apply,
    /// and the audit log names the operator.
    ///
    /// # Errors
    /// [`ErrorCode::Forbidden`] unless the proof is an operator's; [`ErrorCode::TooLarge`] if the
    /// answer is too long or breaks off. Other failures are part of the response.
    pub async fn call_as_operator(
        &self,
        proof: Authorized<Administer, Cluster>,
        login: String,
        request: Request<Bytes>,
    ) -> Result<Response<Bytes>, Failure> {
        if !proof.who().is_operator() {
            return Err(Failure::new(ErrorCode::Forbidden, "only operators can act for others"));
        }
        let mut request = request.map(Body::from);
        request.extensions_mut().insert(OperatorCall(login));
        let Ok(response) = crate::server::routes(self.clone()).oneshot(request).await;
        let (parts, body) = response.into_parts();
        let body = to_bytes(body, limits::OPERATOR_ANSWER_BYTES).await.map_err(|error| {
            Failure::new(ErrorCode::TooLarge, format!("the answer is incomplete: {error}"))
        })?;
        Ok(Response::from_parts(parts, body))
    }

    pub(super) async fn operator_caller(
        &self,
        call: &OperatorCall,
        context: &RequestContext,
    ) -> Result<Caller, Failure> {
        let view = self.service().metadata().system(context.deadline()).await?;
        let user = match call.0.as_str() {
            "" => first_administrator(&view)?,
            login => by_login(&view, login)?,
        };
        self.caller_for(SignedIn::operator_for(&user)?, view, context).await
    }
}

/// Returns an enabled administrator. The system group guarantees that there is one.
fn first_administrator(view: &SystemView) -> Result<UserRecord, Failure> {
    let mut after = String::new();
    loop {
        let page = view.users(&after, limits::USERS_LISTED)?;
        after.clone_from(&page.last().ok_or_else(|| Failure::not_found("an administrator"))?.login);
        if let Some(user) = page.into_iter().find(|user| user.admin && !user.disabled) {
            return Ok(user);
        }
    }
}
