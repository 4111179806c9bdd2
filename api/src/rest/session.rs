//! `POST /a/frontend/session`: signs in, renews the web page's token, or signs out.

use std::time::Duration;

use axum::extract::State;
use axum::response::IntoResponse;
use http::header::SET_COOKIE;
use skep_metadata::wire::meta::v1::TokenKind;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use super::messages::{AuthToken, SessionRequest, SessionResponse};
use crate::app::App;
use crate::auth::oauth::Authorization;
use crate::auth::same_site;
use crate::auth::steps::SignInStep;
use crate::auth::totp::Seed;
use crate::exchange::rest_error::RestError;
use crate::exchange::site::Site;
use crate::exchange::wire::{RestRequest, RestResult, answer, seconds};
use crate::limits;
use crate::service::sign_in::sessions::NewToken;
use crate::service::sign_in::{SignInFor, SignInProgress, StepInput};

/// Opens or closes a session. The token in `JWT` is opaque. Send it as `Authorization: Bearer`.
#[utoipa::path(
    post, path = "/a/frontend/session", tag = "session", request_body = SessionRequest,
    security((), ("bearer" = [])),
    responses((status = 200, body = SessionResponse), (status = 401, body = RestError))
)]
pub(crate) async fn session(
    State(app): State<App>,
    site: Site,
    request: RestRequest,
) -> RestResult {
    if request.headers.contains_key(super::sharing::links::MINISITE_HEADER) {
        return super::sharing::links::visitor_session(&request).await;
    }
    let message: SessionRequest = request.exact_json()?;
    if message.logout {
        let caller = request.caller().await?;
        caller.service().close_session(caller.own()?, caller.view(), caller.context()).await?;
        let cookie = [(SET_COOKIE, site.cookie(None))];
        return Ok((cookie, answer(SessionResponse::default())).into_response());
    }
    let info = |key: &str| message.auth_info.get(key).cloned().unwrap_or_default();
    let party = match info("challenge").as_str() {
        "" => SignInFor::Script,
        challenge => SignInFor::Client(Authorization::of_challenge(challenge, &site.url)?),
    };
    let (password, context) = (Secret::new(info("password")), &request.context);
    let (progress, login) = match info("type").as_str() {
        "refresh" => return Ok(answer(refresh(&request, &site, &info("seconds")).await?)),
        "authorization_code" => {
            let (secret, lifetime) = (Secret::new(info("code")), limits::SESSION_LIFETIME);
            let (caller, code) = app.caller_by_ticket(secret, &[TokenKind::Code], context).await?;
            let token = app
                .service()
                .open_session_by_code(
                    caller.own()?,
                    &code,
                    &info("code_verifier"),
                    lifetime,
                    context,
                )
                .await?;
            return Ok(answer(token_response(&token, lifetime, caller.login().to_owned())));
        }
        "credentials" => {
            check_sender(&request.headers)?;
            let login = info("login");
            (app.sign_in_by_password(&login, &password, &party, context).await?, login)
        }
        "step" => {
            let (secret, kinds) = (Secret::new(info("ticket")), [TokenKind::SignInStep]);
            let (caller, ticket) = app.caller_by_ticket(secret, &kinds, context).await?;
            let code = Secret::new(info("code"));
            let input = StepInput { ticket: &ticket, code, new_password: password };
            let (proof, passwords) = (caller.own()?, app.authenticator().passwords());
            let progress =
                app.service().continue_sign_in(proof, passwords, input, &party, context).await?;
            (progress, caller.login().to_owned())
        }
        other => {
            let why = format!("AuthInfo.type: {other} is not supported; use credentials");
            return Err(Failure::new(ErrorCode::Unsupported, why).into());
        }
    };
    Ok(answer(match (progress.step, party) {
        (Some(step), _) => step_response(step, &progress),
        (None, SignInFor::Client(client)) => SessionResponse {
            redirect_to: client.redirect(&progress.token.secret),
            ..SessionResponse::default()
        },
        (None, _) => token_response(&progress.token, limits::SESSION_LIFETIME, login),
    }))
}

/// Refuses a password that any web page could have made a browser send. Wrong ones would block the
/// login at that browser's address. Another site can send JSON only if the node has allowed it.
fn check_sender(headers: &http::HeaderMap) -> Result<(), Failure> {
    let kind = headers.get(http::header::CONTENT_TYPE).map(http::HeaderValue::as_bytes);
    if kind.is_some_and(|kind| kind.starts_with(b"application/json")) {
        return Ok(());
    }
    same_site::check(headers)
}

/// Issues an access token for the session in the browser's cookie. `seconds` can shorten its life.
async fn refresh(
    request: &RestRequest,
    site: &Site,
    seconds: &str,
) -> Result<SessionResponse, Failure> {
    same_site::check(&request.headers)?;
    let cookie = site.session(&request.headers);
    let caller = request.app.caller_by(&cookie, &request.context).await?;
    let lifetime = match seconds.parse::<u64>() {
        Ok(wanted @ 1..) => Duration::from_secs(wanted).min(limits::ACCESS_LIFETIME),
        _ if seconds.is_empty() => limits::ACCESS_LIFETIME,
        _ => return Err(Failure::new(ErrorCode::BadRequest, "AuthInfo.seconds: send 1 or more")),
    };
    let (view, context) = (caller.view(), caller.context());
    let token = caller.service().renew_access(caller.own()?, view, lifetime, context).await?;
    Ok(token_response(&token, lifetime, caller.login().to_owned()))
}

fn token_response(token: &NewToken, lifetime: Duration, login: String) -> SessionResponse {
    let ends = seconds(token.expires_at.map_or(0, |stamp| stamp.0));
    let access_token = token.secret.expose().to_owned();
    SessionResponse {
        jwt: access_token.clone(),
        expire_time: i32::try_from(ends).unwrap_or(i32::MAX),
        token: Some(AuthToken { access_token, expires_at: ends.to_string() }),
        expires_in: Some(lifetime.as_secs()),
        login,
        ..SessionResponse::default()
    }
}

fn step_response(step: SignInStep, progress: &SignInProgress) -> SessionResponse {
    let ticket = &progress.token.secret;
    let (trigger, shown) = match step {
        SignInStep::Code => ("code", None),
        SignInStep::NewPassword => ("new_password", None),
        SignInStep::Enrol => ("enrol", Some(("secret", Seed::derive(ticket).base32()))),
        SignInStep::RecoveryCodes => {
            ("recovery_codes", Some(("recovery_codes", progress.recovery_codes.join(" "))))
        }
    };
    let trigger_info = shown.into_iter().chain([("ticket", ticket.expose().to_owned())]).collect();
    SessionResponse { trigger: Some(trigger), trigger_info, ..SessionResponse::default() }
}
