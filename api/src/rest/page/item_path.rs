//! `GET /a/skep/path/{Uuid}`: names the entries that grants and security rules refer to by id.

use axum::extract::Path;
use serde::Serialize;
use utoipa::ToSchema;

use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::service::paths::by_id::place_of_text;

/// The path of an entry, starting with the slug of a workspace.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct ItemPath {
    path: String,
}

/// Returns the path of an entry that the caller can open. For administrators only.
#[utoipa::path(
    get, path = "/a/skep/path/{Uuid}", tag = "page",
    params(("Uuid" = String, Path, description = "the id of a file or folder")),
    responses((status = 200, body = ItemPath), (status = 404, body = RestError))
)]
pub(crate) async fn item_path(Path(uuid): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let _proof = caller.administer()?;
    let place = place_of_text(&caller, &uuid).await?;
    Ok(answer(ItemPath { path: place.path().to_string() }))
}
