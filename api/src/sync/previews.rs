//! Thumbnails at the addresses of Nextcloud's apps.

use axum::Router;
use axum::extract::{Path, Query, State};
use axum::routing::get;
use http::HeaderMap;
use serde::Deserialize;
use skep_ports::error_code::{ErrorCode, Failure};

use super::by_id;
use crate::app::App;
use crate::exchange::thumbnail::thumbnail_response;
use crate::exchange::wire::{Context, RestResult};
use crate::request::app_call::{PREVIEWS, THUMBNAILS};
use crate::service::content::OpenRequest;
use crate::service::paths::by_id::preference::Preference;
use crate::service::sync_folder::SyncFolder;
use crate::thumbnails::PREVIEW_PIXELS;

/// A file, by its id or its path in the sync folder, and the size in pixels.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase")]
struct Wanted {
    file_id: Option<String>,
    file: String,
    x: f64,
    y: f64,
}

pub(super) fn routes() -> Router<App> {
    let router = Router::new().route(&[THUMBNAILS, "{x}/{y}/{*file}"].concat(), get(by_path));
    PREVIEWS.iter().fold(router, |router, address| router.route(address, get(by_query)))
}

async fn by_path(
    app: State<App>,
    context: Context,
    headers: HeaderMap,
    Path((x, y, file)): Path<(f64, f64, String)>,
) -> RestResult {
    by_query(app, context, headers, Query(Wanted { file_id: None, file, x, y })).await
}

/// Answers with the next larger size that Skep makes. The apps crop and scale it themselves.
async fn by_query(
    State(app): State<App>,
    context: Context,
    headers: HeaderMap,
    Query(wanted): Query<Wanted>,
) -> RestResult {
    let caller = app.caller(&headers, &context).await?;
    let path = match &wanted.file_id {
        Some(id) => by_id::find(&caller, id, Preference::Writable).await?,
        None => SyncFolder::of(&caller).await?.resolve(&wanted.file.parse()?)?,
    };
    let caller = caller.admitted_as("GET", &format!("/a/skep/thumbnail/{path}"))?;
    let is_enough = |pixels: &u32| f64::from(*pixels) >= wanted.x.max(wanted.y);
    let pixels = [256, 1_024].into_iter().find(is_enough).unwrap_or(PREVIEW_PIXELS);
    let made = Box::pin(thumbnail_response(
        &caller,
        &path,
        OpenRequest::default(),
        pixels,
        None,
        &headers,
    ))
    .await;
    Ok(made.map_err(|failure| match failure.code {
        // On this answer, apps show the icon of the file's type.
        ErrorCode::BadRequest | ErrorCode::Conflict | ErrorCode::IsAFolder => {
            Failure { code: ErrorCode::NotFound, ..failure }
        }
        _ => failure,
    })?)
}
