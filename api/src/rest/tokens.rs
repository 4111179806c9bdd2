//! `/a/auth/token…`: personal access tokens.

use std::time::Duration;

use axum::extract::{Path, State};
use http::HeaderMap;
use skep_metadata::wire::meta::v1::TokenRecord;
use skep_placement::ids::RecordId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::messages::{
    DoneResponse, PersonalTokenRequest, PersonalTokenResponse, TokenMessage, TokensRequest,
    TokensResponse,
};
use crate::app::{App, Caller};
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{Context, RestRequest, RestResult, answer, seconds};
use crate::request::field_names::{check_parameters, unknown_field};
use crate::service::people::identity::{by_login, record_id};
use crate::service::sign_in::key_pairs::KeyPairOwner;
use crate::service::sign_in::sessions::TokenRequest;

/// Creates a personal access token. Its secret is returned only in this response.
#[utoipa::path(
    post, path = "/a/auth/token/personal", tag = "tokens", request_body = PersonalTokenRequest,
    operation_id = "create_token",
    responses((status = 200, body = PersonalTokenResponse), (status = 401, body = RestError))
)]
pub(crate) async fn create(request: RestRequest) -> RestResult {
    let message: PersonalTokenRequest = request.exact_json()?;
    let caller = request.caller().await?;
    let wanted = token_request(&message, &caller)?;
    let own = message.user_login.is_empty() || message.user_login == caller.login();
    let token = if own {
        caller
            .service()
            .create_token(caller.own()?, caller.view(), wanted, caller.context())
            .await?
    } else {
        let proof = caller.administer()?;
        let user = record_id(&by_login(caller.view(), &message.user_login)?.id);
        caller
            .service()
            .create_token_for(proof, caller.view(), user, wanted, caller.context())
            .await?
    };
    Ok(answer(PersonalTokenResponse {
        access_token: token.secret.expose().to_owned(),
        token_uuid: token.id.to_string(),
    }))
}

/// A new key pair for S3 clients.
#[derive(serde::Serialize, utoipa::ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct KeyPairResponse {
    /// The token id, which is needed to revoke it.
    uuid: String,
    /// The public half.
    access_key: String,
    /// The secret, which cannot be retrieved again.
    secret_key: String,
}

/// Creates a key pair for S3 clients. It is listed and revoked like a personal access token.
#[utoipa::path(
    post, path = "/a/auth/token/s3", tag = "tokens", request_body = PersonalTokenRequest,
    responses((status = 200, body = KeyPairResponse), (status = 401, body = RestError))
)]
pub(crate) async fn create_key_pair(request: RestRequest) -> RestResult {
    let message: PersonalTokenRequest = request.exact_json()?;
    let caller = request.caller().await?;
    let (service, view, context) = (caller.service(), caller.view(), caller.context());
    let wanted = token_request(&message, &caller)?;
    let owner = if ["", caller.login()].contains(&message.user_login.as_str()) {
        KeyPairOwner::Caller(caller.own()?)
    } else {
        let proof = caller.administer()?;
        KeyPairOwner::User(proof, record_id(&by_login(view, &message.user_login)?.id))
    };
    let (access_key, token) = service.create_key_pair(owner, view, wanted, context).await?;
    let secret_key = token.secret.expose().to_owned();
    Ok(answer(KeyPairResponse { uuid: token.id.to_string(), access_key, secret_key }))
}

/// Creates a personal access token for `UserLogin`, for administrators.
#[utoipa::path(
    post, path = "/a/auth/token/impersonate", tag = "tokens", request_body = PersonalTokenRequest,
    responses((status = 200, body = PersonalTokenResponse), (status = 403, body = RestError))
)]
pub(crate) async fn impersonate(request: RestRequest) -> RestResult {
    let _may_administer = request.caller().await?.administer()?;
    if request.exact_json::<PersonalTokenRequest>()?.user_login.is_empty() {
        return Err(Failure::new(ErrorCode::BadRequest, "UserLogin: name a user").into());
    }
    create(request).await
}

/// Lists personal access tokens without their secrets, which the server does not store.
#[utoipa::path(
    post, path = "/a/auth/tokens", tag = "tokens", request_body = TokensRequest,
    operation_id = "list_tokens",
    responses((status = 200, body = TokensResponse))
)]
pub(crate) async fn list(request: RestRequest) -> RestResult {
    let message: TokensRequest = request.json()?;
    let caller = request.caller().await?;
    let own = message.by_user.is_empty() || message.by_user == caller.login();
    let (login, records) = if own {
        (caller.login().to_owned(), caller.service().tokens(caller.own()?, caller.view())?)
    } else {
        let proof = caller.administer()?;
        let user = by_login(caller.view(), &message.by_user)?;
        (user.login, caller.service().tokens_for(proof, caller.view(), record_id(&user.id))?)
    };
    Ok(answer(TokensResponse {
        tokens: records.iter().map(|record| token_message(record, &login)).collect(),
    }))
}

/// Revokes a token.
#[utoipa::path(
    delete,
    path = "/a/auth/tokens/{TokenId}",
    tag = "tokens",
    operation_id = "delete_token",
    params(("TokenId" = String, Path, description = "the token id")),
    responses((status = 200, body = DoneResponse), (status = 404, body = RestError))
)]
pub(crate) async fn delete(
    State(app): State<App>,
    context: Context,
    headers: HeaderMap,
    Path(id): Path<String>,
) -> RestResult {
    let caller = app.caller(&headers, &context).await?;
    let token: RecordId = id.parse().map_err(|_no_uuid| {
        Failure::new(ErrorCode::BadRequest, format!("TokenId: {id} is not a UUID"))
    })?;
    if caller.is_admin() {
        caller.service().delete_any_token(caller.administer()?, token, caller.context()).await?;
    } else {
        caller.service().delete_token(caller.own()?, token, caller.context()).await?;
    }
    Ok(answer(DoneResponse { success: true, message: "the token was revoked".to_owned() }))
}

/// Revokes all of the caller's personal tokens, including those that are being created with them.
#[utoipa::path(
    delete, path = "/a/auth/tokens", tag = "tokens", operation_id = "delete_own_tokens",
    responses((status = 200, body = DoneResponse))
)]
pub(crate) async fn delete_all(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let proof = caller.own()?;
    check_parameters(request.uri.query(), &[])?;
    request.check_no_body()?;
    caller.service().delete_own_tokens(proof, caller.context()).await?;
    Ok(answer(DoneResponse { success: true, message: "all your tokens were revoked".to_owned() }))
}

fn token_request(message: &PersonalTokenRequest, caller: &Caller) -> Result<TokenRequest, Failure> {
    if message.auto_refresh_window != 0 && message.auto_refresh == 0 && message.expires_at == 0 {
        return Err(unknown_field("AutoRefreshWindow", &["AutoRefresh"]));
    }
    // An administrator who means somebody else must not get a token of their own.
    if !message.user_uuid.is_empty() && message.user_login.is_empty() {
        let own = record_id(&by_login(caller.view(), caller.login())?.id);
        if message.user_uuid != own.to_string() {
            return Err(unknown_field("UserUuid", &["UserLogin"]));
        }
    }
    let now = caller.app().authenticator().now_micros(caller.view())? / 1_000_000;
    Ok(TokenRequest {
        label: message.label.clone(),
        lifetime: lifetime(message.expires_at, now)?,
        sliding: positive(message.auto_refresh, "AutoRefresh")?,
        scopes: message.scopes.clone(),
    })
}

fn token_message(record: &TokenRecord, login: &str) -> TokenMessage {
    TokenMessage {
        uuid: record_id(&record.id).to_string(),
        kind: "PERSONAL",
        access_key: record.s3_access_key.clone(),
        label: record.label.clone(),
        user_uuid: record_id(&record.user).to_string(),
        user_login: login.to_owned(),
        scopes: record.scopes.clone(),
        auto_refresh_window: i32::try_from(record.auto_refresh_seconds).unwrap_or(i32::MAX),
        expires_at: seconds(record.expires_at).to_string(),
        created_at: seconds(record.created_at).to_string(),
    }
}

fn positive(sent: i64, field: &str) -> Result<Option<Duration>, Failure> {
    let sent = u64::try_from(sent).map_err(|_negative| {
        Failure::new(ErrorCode::BadRequest, format!("{field}: must not be negative"))
    })?;
    Ok((sent > 0).then(|| Duration::from_secs(sent)))
}

/// Converts an expiry time in Unix seconds to a lifetime. Returns `None` for 0, which means that
/// the token never expires.
fn lifetime(expires_at: i64, now: u64) -> Result<Option<Duration>, Failure> {
    let Some(ends) = positive(expires_at, "ExpiresAt")? else { return Ok(None) };
    super::sharing::stamp_of("ExpiresAt", Some(expires_at))?;
    let left = ends.checked_sub(Duration::from_secs(now)).filter(|left| !left.is_zero());
    left.map(Some)
        .ok_or_else(|| Failure::new(ErrorCode::BadRequest, "ExpiresAt: must be in the future"))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::lifetime;

    #[test]
    fn lifetime_is_the_time_until_expiry() {
        assert_eq!(lifetime(0, 100), Ok(None));
        assert_eq!(lifetime(160, 100), Ok(Some(Duration::from_secs(60))));
        assert!(lifetime(100, 100).is_err());
        assert!(lifetime(1_800_000_000_000, 100).is_err(), "these are milliseconds");
        assert!(lifetime(-1, 100).expect_err("refused").detail.starts_with("ExpiresAt"));
    }
}
