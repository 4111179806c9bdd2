//! The messages for sessions, tokens, users and rights.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

use crate::exchange::wire::number;

/// A request to sign in or out.
#[derive(Clone, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
#[schema(as = restFrontSessionRequest)]
pub(crate) struct SessionRequest {
    /// The `type` and its fields: `credentials` with `login` and `password`; `step` with `ticket`
    /// and a `code` or new `password`; or `refresh`, which uses the browser's cookie. With the
    /// `challenge` of an OAuth client, the answer is `RedirectTo` instead of a token.
    pub auth_info: BTreeMap<String, String>,
    /// Ignored.
    #[serde(deserialize_with = "number")]
    pub client_time: i64,
    /// Closes the session whose token authenticates this request.
    pub logout: bool,
}

/// A new session. All fields are absent after signing out.
#[derive(Clone, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restFrontSessionResponse)]
pub(crate) struct SessionResponse {
    /// The opaque access token.
    #[serde(rename = "JWT", skip_serializing_if = "String::is_empty")]
    pub jwt: String,
    /// The expiry time, in seconds since the Unix epoch.
    #[serde(skip_serializing_if = "is_zero")]
    pub expire_time: i32,
    /// The same token and expiry time, as an object.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub token: Option<AuthToken>,
    /// The token's lifetime in seconds, for clients whose clock is wrong.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub expires_in: Option<u64>,
    /// The user's login.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub login: String,
    /// The address that delivers an authorization code to the OAuth client.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub redirect_to: String,
    /// The step that is still needed: `code`, `new_password`, `enrol` or `recovery_codes`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub trigger: Option<&'static str>,
    /// The `ticket` for that step, and the `secret` or the `recovery_codes` to show.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub trigger_info: BTreeMap<&'static str, String>,
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "serde passes a reference")]
fn is_zero(number: &i32) -> bool {
    *number == 0
}

/// An access token with its expiry time.
#[derive(Clone, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = authToken)]
pub(crate) struct AuthToken {
    /// The opaque access token.
    pub access_token: String,
    /// The expiry time, in seconds since the Unix epoch.
    pub expires_at: String,
}

/// The body of `POST /auth/token/personal`.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct PersonalTokenRequest {
    /// A human-readable label.
    pub label: String,
    /// The owner's login, or empty for the caller. Only administrators may name another user.
    pub user_login: String,
    /// The number of seconds for which each use renews the token, or 0 to expire at `ExpiresAt`.
    #[serde(deserialize_with = "number")]
    pub auto_refresh: i64,
    /// The user's id in a list of tokens. Somebody else's is refused without `UserLogin`.
    pub user_uuid: String,
    /// The name of `AutoRefresh` in a list of tokens. It is refused for a token without an end.
    #[serde(deserialize_with = "number")]
    pub auto_refresh_window: i64,
    /// The expiry time in seconds since the Unix epoch, or 0 for never.
    #[serde(deserialize_with = "number")]
    pub expires_at: i64,
    /// The scopes to restrict the token to, each `node:<uuid>:r` or `node:<uuid>:rw`.
    pub scopes: Vec<String>,
}

/// The reply to `POST /auth/token/personal`.
#[derive(Clone, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct PersonalTokenResponse {
    /// The secret, which cannot be retrieved again.
    pub access_token: String,
    /// The token id, which is needed to revoke it.
    pub token_uuid: String,
}

/// The body of `POST /auth/tokens`.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct TokensRequest {
    /// The login whose tokens to list, or empty for the caller.
    pub by_user: String,
}

/// The reply to `POST /auth/tokens`.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct TokensResponse {
    /// The tokens, without their secrets.
    pub tokens: Vec<TokenMessage>,
}

/// A personal access token without its secret.
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct TokenMessage {
    /// The token id.
    pub uuid: String,
    /// Always PERSONAL.
    #[serde(rename = "Type")]
    pub kind: &'static str,
    /// A human-readable label.
    pub label: String,
    /// The access key, if the token is a key pair for S3.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub access_key: String,
    /// The owner's user id.
    pub user_uuid: String,
    /// The owner's login.
    pub user_login: String,
    /// The scopes that the token is restricted to.
    pub scopes: Vec<String>,
    /// The number of seconds for which each use renews the token.
    pub auto_refresh_window: i32,
    /// The expiry time in seconds since the Unix epoch, or 0 for never.
    pub expires_at: String,
    /// The creation time, in seconds since the Unix epoch.
    pub created_at: String,
}

/// A success confirmation (`restRevokeResponse` and `restDeleteResponse` in Cells).
#[derive(Clone, Debug, Default, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct DoneResponse {
    /// Always true, because failures are returned as errors.
    pub success: bool,
    /// A human-readable confirmation.
    pub message: String,
}

/// The body of `PUT /skep/grant`.
#[derive(Clone, Debug, Default, Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase", default)]
pub(crate) struct GrantRequest {
    /// The user's login.
    pub login: String,
    /// The slug of the workspace.
    pub workspace: String,
    /// `r`, `rw`, or empty to revoke the right.
    pub permission: String,
}
