//! `DELETE /a/user/{Login}`, and `/a/skep/grant`, which sets a user's rights on a workspace.

use axum::extract::{Path, State};
use http::HeaderMap;
use skep_metadata::wire::meta::v1::Permission;

use super::messages::{DoneResponse, GrantRequest};
use crate::app::App;
use crate::error_code::{ErrorCode, Failure};
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{Context, RestRequest, RestResult, answer};
use crate::service::people::identity::WorkspaceGrant;
use crate::service::people::{groups, users};

/// Deletes a user, or an empty user group if its path ends with a slash.
///
/// Anybody but an administrator can delete only their own external users who never signed in.
/// A user who owns shares is deleted only with `?heir=<login>` or `?shares=end`.
#[utoipa::path(
    delete,
    path = "/a/user/{Login}",
    tag = "users",
    operation_id = "delete_user",
    params(("Login" = String, Path, description = "the user's login")),
    responses((status = 200, body = DoneResponse), (status = 403, body = RestError))
)]
pub(crate) async fn delete(
    State(app): State<App>,
    context: Context,
    headers: HeaderMap,
    uri: http::Uri,
    Path(login): Path<String>,
) -> RestResult {
    let caller = app.caller(&headers, &context).await?;
    if login.ends_with('/') || !caller.is_admin() {
        match login.strip_suffix('/') {
            Some(group) => groups::delete(&caller, group).await?,
            None => users::withdraw(&caller, &login).await?,
        }
        return Ok(answer(DoneResponse { success: true, message: format!("{login} was deleted") }));
    }
    let revision = super::sharing::hand_over::before_deletion(&caller, &login, &uri).await?;
    let (proof, context) = (caller.administer()?, caller.context().continued());
    caller.service().delete_user(proof, caller.view(), &login, revision, &context).await?;
    Ok(answer(DoneResponse {
        success: true,
        message: format!("{login} was deleted; the user's files are kept"),
    }))
}

/// Grants or revokes a user's rights on a workspace. For administrators only.
#[utoipa::path(
    put, path = "/a/skep/grant", tag = "users", request_body = GrantRequest,
    responses((status = 200, body = DoneResponse), (status = 403, body = RestError))
)]
pub(crate) async fn grant(State(_app): State<App>, request: RestRequest) -> RestResult {
    let message: GrantRequest = request.json()?;
    let caller = request.caller().await?;
    let permission = match message.permission.as_str() {
        "" => None,
        "r" => Some(Permission::Read),
        "rw" => Some(Permission::ReadWrite),
        other => {
            return Err(Failure::new(
                ErrorCode::BadRequest,
                format!("Permission: {other} is not r, rw or empty"),
            )
            .into());
        }
    };
    let wanted = WorkspaceGrant { login: &message.login, slug: &message.workspace, permission };
    caller.service().grant(caller.administer()?, caller.view(), wanted, caller.context()).await?;
    Ok(answer(DoneResponse { success: true, message: "the permission was updated".to_owned() }))
}
