//! `/a/skep/public`: whether writing to an item would publish something.

use axum::extract::Path;
use serde::Serialize;
use utoipa::ToSchema;

use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::service::paths::user_path::UserPath;
use crate::service::sharing::exposure;

/// The exposure of an item to people without an account.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
#[schema(as = skepExposure)]
pub(crate) struct ExposureResponse {
    /// True if a public link or bucket covers the item, and the caller may write to it.
    is_public: bool,
}

/// Tells whether a public link covers an item that the caller may write to.
#[utoipa::path(
    get, path = "/a/skep/public/{path}", tag = "page",
    params(("path" = String, Path, description = "a file or folder, as slug/dir/file")),
    responses((status = 200, body = ExposureResponse))
)]
pub(crate) async fn get_exposure(Path(path): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let path: UserPath = path.parse()?;
    Ok(answer(ExposureResponse { is_public: Box::pin(exposure::is_public(&caller, &path)).await? }))
}
