//! The endpoints of the OpenID Connect provider, at the paths that Cells' clients expect.
//!
//! Source: OpenID Connect Core 1.0 and Discovery 1.0; RFC 6749; RFC 7009.

use axum::extract::{Query, RawQuery, Request, State};
use axum::response::{IntoResponse, Redirect, Response};
use http::header::SET_COOKIE;
use http::{HeaderMap, StatusCode};
use serde::Deserialize;
use serde_json::json;
use skep_metadata::wire::meta::v1::TokenKind;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;

use super::SignInForm;
use super::pages::Door;
use crate::app::App;
use crate::app::refusals::Refused;
use crate::auth::credentials::Credentials;
use crate::auth::oauth::{self, Authorization};
use crate::auth::same_site;
use crate::exchange::route_table::{RouteTable, get, post};
use crate::exchange::site::Site;
use crate::exchange::wire::{Context, RestResult, answer, log};
use crate::limits;
use crate::pages::web::{form, form_from_anywhere};
use crate::request::body::read_whole;
use crate::service::sign_in::id_token::user_claims;

pub(super) fn routes() -> RouteTable {
    RouteTable::new()
        .route("/oidc/.well-known/openid-configuration", get(configuration))
        .route("/oidc/.well-known/jwks.json", get(keys))
        .route("/oidc/oauth2/auth", get(authorize).post(authorize_by_form))
        .route("/oidc/oauth2/token", post(token))
        .route("/oidc/oauth2/revoke", post(revoke))
        .route("/oidc/oauth2/sessions/logout", get(confirm_sign_out).post(sign_out))
        .route("/oidc/userinfo", get(user_info).post(user_info))
        .route("/index.php/apps/oauth2/authorize", get(authorize))
        .route("/index.php/apps/oauth2/api/v1/token", post(token))
        .route("/oauth2/oob", get(show_code))
        .route("/auth/callback", get(confirm_code).post(accept_code))
        .route("/auth/logout", get(confirm_sign_out).post(sign_out))
}

async fn configuration(site: Site) -> Response {
    let issuer = site.issuer();
    answer(json!({
        "issuer": issuer,
        "authorization_endpoint": format!("{issuer}/oauth2/auth"),
        "token_endpoint": format!("{issuer}/oauth2/token"),
        "revocation_endpoint": format!("{issuer}/oauth2/revoke"),
        "end_session_endpoint": format!("{issuer}/oauth2/sessions/logout"),
        "userinfo_endpoint": format!("{issuer}/userinfo"),
        "jwks_uri": format!("{issuer}/.well-known/jwks.json"),
        "scopes_supported": oauth::SCOPES,
        "response_types_supported": ["code"],
        "grant_types_supported": ["authorization_code", "refresh_token"],
        "subject_types_supported": ["public"],
        "id_token_signing_alg_values_supported": ["ES256", "RS256"],
        "response_modes_supported": ["query"],
        "request_uri_parameter_supported": false,
        "token_endpoint_auth_methods_supported": ["none"],
        "code_challenge_methods_supported": ["S256"],
    }))
}

async fn keys(State(app): State<App>, context: Context) -> RestResult {
    let key = app.service().signing_key(&context).await?;
    Ok(answer(json!({"keys": key.public()})))
}

async fn authorize(State(app): State<App>, site: Site, RawQuery(query): RawQuery) -> Response {
    let redirect = next_address(&app, &site, &query.unwrap_or_default());
    redirect.unwrap_or_else(|failure| Door::at(&site).dead_end(failure))
}

async fn authorize_by_form(State(app): State<App>, site: Site, request: Request) -> Response {
    let body = read_whole(request.into_body(), limits::AUTHORIZATION_BYTES).await;
    let redirect = body.and_then(|body| next_address(&app, &site, &String::from_utf8_lossy(&body)));
    redirect.unwrap_or_else(|failure| Door::at(&site).dead_end(failure))
}

/// Redirects to the sign-in page, or with an error to the client.
fn next_address(app: &App, site: &Site, query: &str) -> Result<Response, Failure> {
    let challenge = Authorization::challenge_of(query);
    let request = Authorization::of_registered(&challenge, &site.url)?;
    let is_own_page = request.details().redirect_uri.starts_with(&format!("{}/", site.url));
    let url = match request.check(&app.service().metadata().system_stale().sign_in_rules()?) {
        Ok(()) => format!("/login?login_challenge={challenge}"),
        Err(error) if is_own_page => return Err(error.into()),
        Err(error) => request.refusal(error),
    };
    Ok(Redirect::to(&url).into_response())
}

/// Shows an authorization code for pasting into a client. Only real codes are shown, so that nobody
/// can put text of their own on this site.
async fn show_code(
    State(app): State<App>,
    site: Site,
    context: Context,
    Query(sent): Query<SignInForm>,
) -> Response {
    match app.caller_by_ticket(Secret::new(sent.code), &[TokenKind::Code], &context).await {
        Ok((caller, ticket)) => Door::at(&site).code(caller.login(), &ticket.secret),
        Err(failure) => Door::at(&site).dead_end(failure),
    }
}

/// Asks for confirmation before an authorization code signs this browser in. Otherwise an attacker
/// could send a link that silently signs its reader in to the attacker's account.
async fn confirm_code(
    State(app): State<App>,
    site: Site,
    context: Context,
    Query(sent): Query<SignInForm>,
) -> Response {
    match app.caller_by_ticket(Secret::new(sent.code), &[TokenKind::Code], &context).await {
        Ok((caller, ticket)) => Door::at(&site).continue_as(caller.login(), &ticket.secret),
        Err(failure) => Door::at(&site).dead_end(failure),
    }
}

async fn accept_code(
    State(app): State<App>,
    site: Site,
    context: Context,
    request: Request,
) -> Response {
    let opened = async {
        let secret = Secret::new(form::<SignInForm>(request).await?.code);
        let (context, lifetime) = (context.continued(), limits::BROWSER_SESSION_LIFETIME);
        let (caller, code) = app.caller_by_ticket(secret, &[TokenKind::Code], &context).await?;
        app.service().open_session_by_code(caller.own()?, &code, "", lifetime, &context).await
    };
    match opened.await {
        Ok(session) => {
            ([(SET_COOKIE, site.cookie(Some(&session.secret)))], Redirect::to("/")).into_response()
        }
        Err(failure) => Door::at(&site).dead_end(failure),
    }
}

#[derive(Default, Deserialize)]
#[serde(default)]
struct TokenForm {
    grant_type: String,
    client_id: String,
    code: String,
    code_verifier: String,
    redirect_uri: String,
    refresh_token: String,
    token: String,
}

async fn token(
    State(app): State<App>,
    site: Site,
    context: Context,
    request: Request,
) -> Result<Response, OauthFailure> {
    // Some libraries send the client's id as HTTP Basic, with an empty secret.
    let basic = Credentials::from_headers(request.headers()).unwrap_or(Credentials::None);
    let sent: TokenForm = form_from_anywhere(request).await?;
    let client = if sent.client_id.is_empty() { basic.login() } else { &sent.client_id };
    let (kind, secret) = match sent.grant_type.as_str() {
        "authorization_code" => (TokenKind::Code, Secret::new(sent.code)),
        "refresh_token" => (TokenKind::Refresh, Secret::new(sent.refresh_token)),
        _ => {
            let why = "grant_type must be authorization_code or refresh_token";
            return Err(Failure::new(ErrorCode::Unsupported, why).into());
        }
    };
    let context = context.continued();
    let found = app.caller_by_ticket(secret.clone(), &[kind], &context).await;
    if found.as_ref().is_err_and(|failure| failure.code == ErrorCode::Unauthorized) {
        // If this code or refresh token was used before, it must have been stolen, so end its
        // session.
        app.service().revoke_session(&secret, &context).await?;
    }
    let (caller, ticket) = found?;
    let details = ticket.details();
    let fits = kind == TokenKind::Refresh
        || (details.redirect_uri == sent.redirect_uri
            && oauth::verifier_fits(&details, &sent.code_verifier));
    if !fits || ticket.record.client != client {
        let why = "client_id, redirect_uri or code_verifier does not match the authorization";
        return Err(Failure::new(ErrorCode::Unauthorized, why).into());
    }
    let tokens = app
        .service()
        .exchange(caller.own()?, caller.view(), &ticket, &site.issuer(), &context)
        .await?;
    let mut body = json!({
        "access_token": tokens.access.expose(),
        "token_type": "bearer",
        "expires_in": limits::ACCESS_LIFETIME.as_secs(),
        "id_token": tokens.id_token,
        "scope": details.oauth_scope,
    });
    if let Some(refresh) = tokens.refresh {
        body["refresh_token"] = json!(refresh.expose());
    }
    Ok(answer(body))
}

async fn revoke(
    State(app): State<App>,
    context: Context,
    request: Request,
) -> Result<Response, OauthFailure> {
    let sent: TokenForm = form_from_anywhere(request).await?;
    let secret = Secret::new(sent.token);
    app.service().revoke_session(&secret, &context.continued()).await?;
    app.service().check_revoked(&secret, &context.continued()).await?;
    Ok(answer(json!({})))
}

async fn user_info(State(app): State<App>, context: Context, headers: HeaderMap) -> RestResult {
    let caller = app.caller(&headers, &context).await?;
    Ok(answer(user_claims(&caller.own()?, caller.view())?))
}

async fn confirm_sign_out(site: Site) -> Response {
    Door::at(&site).sign_out()
}

async fn sign_out(
    State(app): State<App>,
    site: Site,
    context: Context,
    headers: HeaderMap,
) -> Response {
    let ended = match (same_site::check(&headers), site.session(&headers)) {
        (Ok(()), Credentials::Bearer(session)) => {
            app.service().revoke_session(&session, &context).await
        }
        (checked, _) => checked,
    };
    match ended {
        Ok(()) => ([(SET_COOKIE, site.cookie(None))], Redirect::to("/login")).into_response(),
        Err(failure) => Door::at(&site).dead_end(failure),
    }
}

/// A failure in the form of OAuth. It repeats the status in the body, where Cells' clients read it.
struct OauthFailure(Failure);

impl From<Failure> for OauthFailure {
    fn from(failure: Failure) -> Self {
        Self(failure)
    }
}

impl IntoResponse for OauthFailure {
    fn into_response(self) -> Response {
        log(&self.0);
        let status = self.0.code.rest_status();
        let (status, error) = match self.0.code {
            ErrorCode::Unauthorized => (StatusCode::BAD_REQUEST, "invalid_grant"),
            ErrorCode::Unsupported => (status, "unsupported_grant_type"),
            ErrorCode::Forbidden => (status, "access_denied"),
            // Clients discard their refresh token after `invalid_request`.
            _ if status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS => {
                (status, "temporarily_unavailable")
            }
            _ => (status, "invalid_request"),
        };
        let body = json!({
            "error": error, "error_description": self.0.detail, "status_code": status.as_u16(),
        });
        let mut response = (status, answer(body)).into_response();
        response.extensions_mut().insert(Refused(self.0));
        response
    }
}
