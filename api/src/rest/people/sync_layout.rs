//! `/a/skep/user/{Login}/sync-layout`: the top of a user's sync folder, for administrators.

use axum::extract::Path;
use serde::{Deserialize, Serialize};
use skep_ports::error_code::{ErrorCode, Failure};
use utoipa::ToSchema;

use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::service::sync_folder::layout::{SyncTop, switch, top_of};

/// The layout of a user's sync folder.
#[derive(Default, Serialize, Deserialize, ToSchema)]
#[serde(default, rename_all = "PascalCase")]
struct SyncLayoutMessage {
    top: Option<SyncTop>,
}

/// Returns what the top of a user's sync folder is.
#[utoipa::path(
    get, path = "/a/skep/user/{Login}/sync-layout", tag = "users",
    operation_id = "get_sync_layout",
    params(("Login" = String, Path, description = "the user's login")),
    responses((status = 200, body = SyncLayoutMessage), (status = "4XX", body = RestError))
)]
pub(crate) async fn get_sync_layout(Path(login): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    Ok(answer(SyncLayoutMessage { top: Some(top_of(&caller, &login)?) }))
}

/// Gives a user's sync folder another top. The user's sync clients must be disconnected first.
#[utoipa::path(
    put, path = "/a/skep/user/{Login}/sync-layout", tag = "users",
    operation_id = "put_sync_layout",
    request_body = SyncLayoutMessage,
    params(("Login" = String, Path, description = "the user's login")),
    responses((status = 200, body = SyncLayoutMessage), (status = "4XX", body = RestError))
)]
pub(crate) async fn put_sync_layout(Path(login): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let _is_administrator = caller.administer()?;
    let sent: SyncLayoutMessage = request.json()?;
    let missing = || Failure::new(ErrorCode::BadRequest, "Top: send home or workspaces");
    switch(&caller, &login, sent.top.ok_or_else(missing)?).await?;
    Ok(answer(sent))
}
