//! `/a/skep/sessions`: lists and ends sessions. Also issues and revokes the tokens of a session.

use axum::extract::Path;
use http::Uri;
use serde::{Deserialize, Serialize};
use skep_metadata::wire::meta::v1::{EntryKind, TokenKind};
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::secret::Secret;
use utoipa::ToSchema;

use super::{AccountQuery, account, done, other_login, uuid_of};
use crate::auth::oauth::client_name;
use crate::auth::rights::{ReadTree, WriteContent};
use crate::auth::token;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer, seconds};
use crate::rest::messages::{DoneResponse, PersonalTokenResponse};
use crate::service::files::tree::StatRequest;
use crate::service::people::help_desk;
use crate::service::people::identity::record_id;

/// The open sessions of an account, most recently renewed first.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
struct SessionList {
    sessions: Vec<SessionMessage>,
}

/// One sign-in. Times are in seconds since the Unix epoch.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
struct SessionMessage {
    uuid: String,
    /// The name of the application.
    client: &'static str,
    address: String,
    user_agent: String,
    signed_in_at: String,
    /// The time at which the session last got a token.
    last_seen_at: String,
    expires_at: String,
    /// True for the session that made this request.
    current: bool,
}

/// Lists the open sessions of an account.
#[utoipa::path(
    get, path = "/a/skep/sessions", tag = "session", operation_id = "list_sessions",
    params(AccountQuery), responses((status = 200, body = SessionList))
)]
pub(crate) async fn list(uri: Uri, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let current = caller.who().token(caller.view())?.unwrap_or_default().family;
    let sessions = caller.service().sessions(account(&caller, &uri)?, caller.view())?;
    let sessions = sessions.into_iter().map(|session| SessionMessage {
        uuid: record_id(&session.family).to_string(),
        client: client_name(&session.client).unwrap_or("Program"),
        address: session.address,
        user_agent: session.user_agent,
        signed_in_at: seconds(session.signed_in_at).to_string(),
        last_seen_at: seconds(session.created_at).to_string(),
        expires_at: seconds(session.expires_at).to_string(),
        current: session.family == current,
    });
    Ok(answer(SessionList { sessions: sessions.collect() }))
}

/// Ends a session with all its tokens.
#[utoipa::path(
    delete, path = "/a/skep/sessions/{Uuid}", tag = "session", operation_id = "end_session",
    params(("Uuid" = String, Path, description = "the session id"), AccountQuery),
    responses((status = 200, body = DoneResponse), (status = 404, body = RestError))
)]
pub(crate) async fn end(Path(id): Path<String>, uri: Uri, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let (proof, session) = (account(&caller, &uri)?, Some(uuid_of(&id)?));
    caller.service().end_sessions(proof, caller.view(), session, caller.context()).await?;
    Ok(done("the session has ended"))
}

/// Ends the caller's other sessions. An administrator or a help desk may name somebody else, whose
/// personal tokens then end too, except the keys for S3.
#[utoipa::path(
    delete, path = "/a/skep/sessions", tag = "session", operation_id = "end_other_sessions",
    params(AccountQuery), responses((status = 200, body = DoneResponse))
)]
pub(crate) async fn end_others(uri: Uri, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    if let Some(login) = other_login(&caller, &uri)? {
        help_desk::sign_out(&caller, &login).await?;
        return Ok(done("the sessions and personal tokens have ended; keys for S3 stay"));
    }
    let proof = caller.own()?;
    request.check_no_body()?;
    caller.service().end_sessions(proof, caller.view(), None, caller.context()).await?;
    Ok(done("the sessions have ended"))
}

/// A request for a token that opens one file.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restDocumentAccessTokenRequest)]
struct DocumentTokenRequest {
    /// The file's path, starting with a workspace slug.
    path: String,
}

/// Issues a token for one file. It expires after 30 minutes without use.
#[utoipa::path(
    post, path = "/a/auth/token/document", tag = "tokens", request_body = DocumentTokenRequest,
    responses((status = 200, body = PersonalTokenResponse), (status = 404, body = RestError))
)]
pub(crate) async fn document_token(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let (service, proof) = (caller.service(), caller.own()?);
    let path = request.exact_json::<DocumentTokenRequest>()?.path.parse()?;
    let file = caller.at::<ReadTree>(&path)?;
    let file = service.stat(file, StatRequest::default(), caller.context()).await?;
    if file.kind() != EntryKind::File {
        return Err(Failure::new(ErrorCode::IsAFolder, "Path: a document must be a file").into());
    }
    let rights = if caller.may::<WriteContent>(&caller.place(path.clone())?) { "rw" } else { "r" };
    let scope = format!("node:{}:{rights}", record_id(&file.entry));
    let token =
        service.create_document_token(proof, caller.view(), scope, caller.context()).await?;
    Ok(answer(PersonalTokenResponse {
        access_token: token.secret.expose().to_owned(),
        token_uuid: token.id.to_string(),
    }))
}

/// A request to revoke one of the caller's tokens.
#[derive(Deserialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = restRevokeRequest)]
struct RevokeRequest {
    /// The token's id, or the token itself. If empty, the request's own token or session ends.
    #[serde(default)]
    token_id: String,
}

/// Revokes one of the caller's tokens.
#[utoipa::path(
    post, path = "/a/auth/token/revoke", tag = "tokens", request_body = RevokeRequest,
    responses((status = 200, body = DoneResponse), (status = 404, body = RestError))
)]
pub(crate) async fn revoke(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let proof = caller.own()?;
    let sent = Secret::new(request.exact_json::<RevokeRequest>()?.token_id);
    if sent.expose().is_empty() {
        caller.service().close_session(proof, caller.view(), caller.context()).await?;
        return Ok(done("the token was revoked"));
    }
    let (service, view, context) = (caller.service(), caller.view(), caller.context());
    match view.token_by_hash(&token::hash(&sent)).map_err(Failure::from)? {
        Some(record) if !record.family.is_empty() && record.kind() != TokenKind::Document => {
            service.end_sessions(proof, view, Some(record_id(&record.family)), context).await?;
        }
        Some(record) => service.delete_token(proof, record_id(&record.id), context).await?,
        None => {
            let id = sent.expose().parse().unwrap_or_default();
            service.delete_token(proof, id, context).await?;
        }
    }
    Ok(done("the token was revoked"))
}
