//! The pages for signing in, which work without scripts, and the OpenID Connect provider.
//!
//! Invariant: an OAuth client gets an authorization code only after the user has signed in
//! specifically to authorize that client. The browser's own session is never used for
//! that, so no link can authorize a client silently.

mod oidc;
mod pages;
mod provider;
mod reset;

use axum::extract::{Query, Request, State};
use axum::response::{IntoResponse, Redirect, Response};
use http::header::{CACHE_CONTROL, CONTENT_TYPE, SET_COOKIE};
use serde::Deserialize;
use skep_metadata::wire::meta::v1::TokenKind;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use self::pages::{Door, StepForm};
use crate::app::App;
use crate::auth::oauth::{Authorization, client_name};
use crate::auth::steps;
use crate::exchange::route_table::{RouteTable, get};
use crate::exchange::site::Site;
use crate::exchange::wire::Context;
use crate::pages::language::text;
use crate::pages::web::form;
use crate::request::context::RequestContext;
use crate::service::sign_in::device::DeviceRequest;
use crate::service::sign_in::{SignInFor, SignInProgress, StepInput};

const ASSETS: [(&str, &str, &str); 3] = [
    ("/login/style.css", "text/css; charset=utf-8", include_str!("sign_in/style.css")),
    ("/login/comb.svg", "image/svg+xml", include_str!("sign_in/comb.svg")),
    ("/login/comb-honey.svg", "image/svg+xml", include_str!("sign_in/comb-honey.svg")),
];

pub(crate) fn routes() -> RouteTable {
    let router = RouteTable::new()
        .route("/login", get(show).post(submit))
        // The former address, for bookmarks and scripts.
        .route("/web/login", get(show).post(submit))
        .route("/login/step", get(show).post(submit))
        .route("/login/with/{name}", get(provider::begin).post(provider::begin_for_client))
        .route("/login/with/{name}/callback", get(provider::callback))
        .route("/login/forgot", get(reset::show_request).post(reset::request))
        .route("/user/reset-password/{ticket}", get(reset::show).post(reset::set_password))
        .merge(oidc::routes());
    ASSETS.into_iter().fold(router, |router, (path, kind, text)| {
        let asset = move || async move {
            ([(CONTENT_TYPE, kind), (CACHE_CONTROL, "public, max-age=3600")], text)
        };
        router.route(path, get(asset))
    })
}

/// The fields of all sign-in forms.
#[derive(Default, Deserialize)]
#[serde(default)]
struct SignInForm {
    next: String,
    login_challenge: String,
    login: String,
    password: String,
    ticket: String,
    code: String,
}

impl SignInForm {
    /// Returns the login without the spaces that phone keyboards add, unless an account has them.
    fn trimmed_login(&self, app: &App) -> String {
        let view = app.service().metadata().system_stale();
        let is_exact = view.user_by_login(&self.login).is_ok_and(|user| user.is_some());
        if is_exact { self.login.clone() } else { self.login.trim().to_owned() }
    }

    /// Validates the destination of the sign-in, and notes it in the forms that follow.
    fn party(&self, app: &App, site: &Site, door: &mut Door) -> Result<SignInFor, Failure> {
        if self.login_challenge.is_empty() {
            door.next.clone_from(&self.next);
            return Ok(SignInFor::Browser);
        }
        door.challenge.clone_from(&self.login_challenge);
        if let Some(request) = DeviceRequest::of_challenge(app.service(), &self.login_challenge)? {
            door.device = Some(request.label.clone());
            return Ok(SignInFor::Device(request));
        }
        let request = Authorization::of_challenge(&self.login_challenge, &site.url)?;
        door.client = client_name(request.client());
        Ok(SignInFor::Client(request))
    }
}

/// Renders the sign-in form in place of a page that needs a session.
pub(crate) fn first_page(failure: Option<Failure>) -> Response {
    Door::default().password("", failure)
}

async fn show(State(app): State<App>, site: Site, Query(sent): Query<SignInForm>) -> Response {
    let mut door = Door::at(&site);
    match sent.party(&app, &site, &mut door) {
        Ok(_) => door.password("", None),
        Err(failure) => door.dead_end(failure),
    }
}

async fn submit(
    State(app): State<App>,
    site: Site,
    context: Context,
    request: Request,
) -> Response {
    let mut door = Door::at(&site);
    let loses_cookies = site.loses_cookies(request.headers());
    let parsed = form::<SignInForm>(request).await;
    let (party, sent) =
        match parsed.and_then(|sent| Ok((sent.party(&app, &site, &mut door)?, sent))) {
            Ok(parsed) => parsed,
            Err(failure) => return door.dead_end(failure),
        };
    if loses_cookies && matches!(party, SignInFor::Browser) {
        let why = "signing in needs HTTPS; open this site at its https:// address";
        return door.password(&sent.login, Some(Failure::new(ErrorCode::BadRequest, why)));
    }
    let attempt = SignInAttempt { app, site, door, party, context: context.continued() };
    let login = sent.login.clone();
    let answered = if sent.ticket.is_empty() {
        attempt.with_password(sent).await
    } else {
        attempt.with_ticket(sent).await
    };
    answered.unwrap_or_else(|failure| attempt.door.password(&login, Some(failure)))
}

/// One submitted sign-in form.
struct SignInAttempt {
    app: App,
    site: Site,
    door: Door,
    party: SignInFor,
    context: RequestContext,
}

impl SignInAttempt {
    async fn with_password(&self, sent: SignInForm) -> Result<Response, Failure> {
        let login = sent.trimmed_login(&self.app);
        let password = Secret::new(sent.password);
        match self.app.sign_in_by_password(&login, &password, &self.party, &self.context).await {
            Ok(progress) => Ok(self.proceed(&login, &progress)),
            Err(failure) if failure.code == ErrorCode::Unauthorized => {
                Err(Failure { detail: "incorrect username or password".to_owned(), ..failure })
            }
            Err(failure) => Err(failure),
        }
    }

    /// Completes a step. After wrong input it shows the same step again.
    async fn with_ticket(&self, sent: SignInForm) -> Result<Response, Failure> {
        let (secret, kinds) = (Secret::new(sent.ticket), [TokenKind::SignInStep]);
        let (caller, ticket) = self.app.caller_by_ticket(secret, &kinds, &self.context).await?;
        let (code, new_password) = (Secret::new(sent.code), Secret::new(sent.password));
        let input = StepInput { ticket: &ticket, code, new_password };
        let passwords = self.app.authenticator().passwords();
        let continued = caller
            .service()
            .continue_sign_in(caller.own()?, passwords, input, &self.party, caller.context())
            .await;
        let user = steps::account(caller.view(), caller.user())?;
        match (continued, steps::pending(caller.view(), &user, ticket.record.second_factor_at)?) {
            (Ok(progress), _) => Ok(self.proceed(&user.login, &progress)),
            (Err(failure), Some(step)) if failure.code != ErrorCode::Unauthorized => {
                let form =
                    StepForm { login: &user.login, ticket: &ticket.secret, recovery_codes: &[] };
                Ok(self.door.step(step, &form, Some(failure)))
            }
            (Err(failure), _) => Err(failure),
        }
    }

    fn proceed(&self, login: &str, progress: &SignInProgress) -> Response {
        let secret = &progress.token.secret;
        match (progress.step, &self.party) {
            (Some(step), _) => {
                let form =
                    StepForm { login, ticket: secret, recovery_codes: &progress.recovery_codes };
                self.door.step(step, &form, None)
            }
            (None, SignInFor::Client(request)) => {
                Redirect::to(&request.redirect(secret)).into_response()
            }
            (None, SignInFor::Device(_)) => self
                .door
                .notice(text("Your device is connected"), text("You can close this window.")),
            (None, SignInFor::Browser | SignInFor::Script) => {
                let cookie = [(SET_COOKIE, self.site.cookie(Some(secret)))];
                (cookie, Redirect::to(local_path(&self.door.next))).into_response()
            }
        }
    }
}

/// Returns `next` if every browser reads it as a path on this site, and otherwise the start page.
fn local_path(next: &str) -> &str {
    let is_plain = next.bytes().all(|byte| byte.is_ascii_graphic() && byte != b'\\');
    if is_plain && next.starts_with('/') && !next.starts_with("//") { next } else { "/" }
}
