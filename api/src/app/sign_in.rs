//! The callers that have no token: people in the middle of signing in, and operators.

use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{TokenKind, UserRecord};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use super::features::{PasswordUse, WithConnectors};
use super::{App, Caller};
use crate::auth::authenticator::{SignInContext, SignedIn};
use crate::auth::rights::{Administer, Authorized, Cluster};
use crate::auth::ticket::{self, Ticket};
use crate::auth::{steps, time_bounds};
use crate::limits;
use crate::request::context::{OperatorCall, RequestContext};
use crate::service::people::identity::{by_login, record_id};
use crate::service::sign_in::{SignInFor, SignInProgress};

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

    /// Checks a password here or at a directory. The account may be new, so this also returns a
    /// view that contains it.
    pub(crate) async fn check_password(
        &self,
        view: SystemView,
        login: &str,
        password: &Secret,
        purpose: PasswordUse,
        context: &RequestContext,
    ) -> Result<(SignedIn, SystemView), Failure> {
        if let Some(check) = self.ask_directory(&view, login, password, purpose, context)? {
            let (user, newer) = check.await?;
            return Ok((SignedIn::by_ticket(&user)?, newer));
        }
        let asking = SignInContext { view: &view, remote: context.remote };
        let who = self.authenticator().by_password(login, password, asking).await?;
        Ok((who, view))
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
        let now = time_bounds::latest(self.service(), &view)?;
        if !kinds.contains(&record.kind()) || !record.is_valid_ticket(&user, now) {
            return Err(ticket::ended());
        }
        time_bounds::check_confirmed(&view, &user, now)?;
        let caller = self.caller_for(SignedIn::by_ticket(&user)?, view, context).await?;
        Ok((caller, Ticket { secret, record }))
    }

    pub(super) async fn operator_caller(
        &self,
        call: &OperatorCall,
        context: &RequestContext,
    ) -> Result<Caller, Failure> {
        let view = self.service().metadata().system(context.deadline()).await?;
        let user = match call.login.as_str() {
            "" => first_administrator(&view)?,
            login => by_login(&view, login)?,
        };
        self.caller_for(SignedIn::operator_for(&user)?, view, context).await
    }

    /// Returns a caller for the holder of a proof. An operator has no account to decide by, and so
    /// borrows an administrator's.
    pub(crate) async fn administrator_of(
        &self,
        proof: &Authorized<Administer, Cluster>,
        context: &RequestContext,
    ) -> Result<Caller, Failure> {
        if proof.who().is_operator() {
            return self.operator_caller(&OperatorCall::default(), context).await;
        }
        let view = self.service().metadata().system(context.deadline()).await?;
        self.caller_for(SignedIn::clone(proof.who()), view, context).await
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
