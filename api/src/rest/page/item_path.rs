//! `GET /a/skep/path/{Uuid}`: finds the entries that links, grants and rules refer to by id.

use axum::extract::Path;
use serde::Serialize;
use skep_ports::error_code::Failure;
use utoipa::ToSchema;

use crate::app::Caller;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::service::paths::by_id::place_of_lineage;
use crate::service::paths::by_id::preference::Preference;
use crate::service::paths::place::Place;
use crate::service::sync_folder::file_id::FileId;

/// The path of an entry, starting with the slug of a workspace.
#[derive(Debug, Serialize, ToSchema)]
#[serde(rename_all = "PascalCase")]
pub(crate) struct ItemPath {
    path: String,
    /// For administrators: the path that starts with the name of the datasource.
    datasource_path: Option<String>,
}

/// Returns the path of an entry that the caller can open.
#[utoipa::path(
    get, path = "/a/skep/path/{Uuid}", tag = "page",
    params(("Uuid" = String, Path, description = "the id of a file or folder, or its oc:fileid")),
    responses((status = 200, body = ItemPath), (status = 404, body = RestError))
)]
pub(crate) async fn item_path(Path(uuid): Path<String>, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let place = match uuid.parse::<FileId>().ok().filter(|_| uuid::Uuid::parse_str(&uuid).is_err())
    {
        Some(number) => number.find(&caller, Preference::Writable).await?,
        None => place_of_lineage(&caller, &uuid).await?,
    };
    let datasource_path = datasource_path(&caller, &place).await?;
    Ok(answer(ItemPath { path: place.path().to_string(), datasource_path }))
}

async fn datasource_path(caller: &Caller, place: &Place) -> Result<Option<String>, Failure> {
    if caller.administer().is_err() || place.is_top_level() {
        return Ok(None);
    }
    let Some(root) = place.root_id() else { return Ok(None) };
    let located = caller.service().locate(place.datasource(), root, caller.context()).await?;
    let name = caller.view().whole_datasource(place.datasource())?.unwrap_or_default().name;
    Ok(located.map(|(above, _)| [vec![name], above, place.entry().names].concat().join("/")))
}
