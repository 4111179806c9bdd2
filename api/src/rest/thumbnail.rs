//! `/a/skep/thumbnail`: small versions of images.

use axum::extract::{Path, RawQuery, State};
use axum::response::IntoResponse;
use http::header::{CACHE_CONTROL, CONTENT_TYPE, ETAG, IF_NONE_MATCH};
use http::{HeaderMap, StatusCode};

use crate::app::App;
use crate::auth::rights::PreviewContent;
use crate::error_code::{ErrorCode, Failure};
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{Context, RestResult};
use crate::service::content::OpenRequest;
use crate::thumbnails::etag;

/// Returns a thumbnail of a JPEG, PNG, GIF or WebP image.
#[utoipa::path(
    get,
    path = "/a/skep/thumbnail/{path}",
    tag = "tree",
    params(
        ("path" = String, Path, description = "slug/dir/file"),
        ("size" = Option<u32>, Query, description = "the longer side in pixels: 256 or 1024")
    ),
    responses(
        (status = 200, description = "a JPEG or PNG image"),
        (status = 400, body = RestError),
        (status = 404, body = RestError)
    )
)]
pub(crate) async fn thumbnail(
    State(app): State<App>,
    context: Context,
    headers: HeaderMap,
    Path(path): Path<String>,
    RawQuery(query): RawQuery,
) -> RestResult {
    let caller = app.caller(&headers, &context).await?;
    let query = query.unwrap_or_default();
    let pixels = match query.split('&').find_map(|pair| pair.strip_prefix("size=")) {
        None | Some("256") => 256,
        Some("1024") => 1_024,
        Some(_) => return Err(Failure::new(ErrorCode::BadRequest, "size: use 256 or 1024").into()),
    };
    let proof = caller.at::<PreviewContent>(&path.parse()?)?;
    let file = caller.service().open_file(proof, OpenRequest::default(), caller.context()).await?;
    let etag = etag(&file, pixels);
    // A browser may keep the thumbnail, but must ask again, so that lost rights take effect.
    let caching = [(ETAG, etag.as_str()), (CACHE_CONTROL, "private, no-cache")];
    if headers.get(IF_NONE_MATCH).is_some_and(|known| known == etag.as_str()) {
        return Ok((StatusCode::NOT_MODIFIED, caching).into_response());
    }
    let made = app.thumbnails().of(file, pixels, caller.context()).await?;
    Ok((caching, [(CONTENT_TYPE, made.media_type)], made.bytes).into_response())
}
