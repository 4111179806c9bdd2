//! `DELETE /a/user/{Login}`, and `/a/skep/grant`, which sets a user's rights on a workspace.

use std::time::Duration;

use axum::extract::{Path, State};
use http::HeaderMap;
use serde::Serialize;
use skep_metadata::wire::meta::v1::Permission;
use skep_ports::error_code::{ErrorCode, Failure};
use tokio::time::Instant;
use utoipa::ToSchema;

use super::messages::{DoneResponse, GrantRequest};
use super::sharing::hand_over::report::{ReportedShare, SharesReport};
use super::sharing::ownerless_homes::HomeMessage;
use crate::app::App;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{Context, RestRequest, RestResult, answer};
use crate::service::paths::all_homes;
use crate::service::people::identity::{WorkspaceGrant, by_login, record_id};
use crate::service::people::{groups, users};

/// The time for which a deletion, which has already succeeded, waits for the sizes of the homes.
const SIZES_WAIT: Duration = Duration::from_secs(3);

/// The result of a deletion. Only an administrator's deletion of a user has all fields.
#[derive(Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
struct DeletionResponse {
    #[serde(flatten)]
    done: DoneResponse,
    /// The user's id, by which a hand-over and the operator's restore still find the files.
    #[schema(required = false)]
    uuid: String,
    /// The homes that remain. Absent if they could not be read.
    #[serde(skip_serializing_if = "Option::is_none")]
    homes: Option<Vec<HomeMessage>>,
    /// The shares that go on working for the heir.
    #[schema(required = false)]
    kept: Vec<ReportedShare>,
    /// The shares that do not work afterwards.
    #[schema(required = false)]
    ended: Vec<ReportedShare>,
}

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
    responses((status = 200, body = inline(DeletionResponse)), (status = 403, body = RestError))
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
    let handed = super::sharing::hand_over::before_deletion(&caller, &login, &uri).await?;
    let revision = handed.as_ref().map(|it| it.revision);
    let (proof, context) = (caller.administer()?, caller.context().continued());
    let id = record_id(&by_login(caller.view(), &login)?.id);
    caller.service().delete_user(proof, caller.view(), &login, revision, &context).await?;
    let context = context.until(Instant::now() + SIZES_WAIT);
    let homes = all_homes::left_by(&caller, id, &context).await.ok();
    let mut message = format!("{login} was deleted; the user's files are kept");
    if homes.as_ref().is_none_or(|homes| !homes.is_empty()) {
        message = format!("{message}, and a hand-over finds them by the id {id}");
    }
    let SharesReport { kept, ended } =
        handed.map(|it| SharesReport::of(&it.shares)).unwrap_or_default();
    Ok(answer(DeletionResponse {
        done: DoneResponse { success: true, message },
        uuid: id.to_string(),
        homes: homes.map(|homes| homes.into_iter().map(HomeMessage::from).collect()),
        kept,
        ended,
    }))
}

/// Grants or revokes a user's rights on a workspace. For administrators only.
#[utoipa::path(
    put, path = "/a/skep/grant", tag = "users", request_body = GrantRequest,
    responses((status = 200, body = DoneResponse), (status = 403, body = RestError))
)]
pub(crate) async fn grant(request: RestRequest) -> RestResult {
    let message: GrantRequest = request.exact_json()?;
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
