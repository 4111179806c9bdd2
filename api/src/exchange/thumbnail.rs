//! Serves the thumbnail of a file.

use axum::response::{IntoResponse, Response};
use http::header::{CACHE_CONTROL, CONTENT_TYPE, ETAG, IF_NONE_MATCH};
use http::{HeaderMap, StatusCode};

use crate::app::Caller;
use crate::auth::rights::{PreviewContent, ViewContent};
use crate::error_code::Failure;
use crate::service::content::OpenRequest;
use crate::service::paths::user_path::UserPath;
use crate::thumbnails::etag;

/// Answers with a thumbnail whose longer side has at most `pixels`. Naming a version or an instant
/// needs the right to download it.
pub(crate) async fn thumbnail_response(
    caller: &Caller,
    path: &UserPath,
    request: OpenRequest,
    pixels: u32,
    headers: &HeaderMap,
) -> Result<Response, Failure> {
    let is_past = caller.place(path.clone())?.instant() != 0;
    let proof = if is_past || request.version.is_some() {
        caller.at::<ViewContent>(path)?.into_reading()
    } else {
        caller.at::<PreviewContent>(path)?
    };
    let file = caller.service().open_file(proof, request, caller.context()).await?;
    let etag = etag(&file, pixels);
    // A browser may keep the thumbnail, but must ask again, so that lost rights take effect.
    let caching = [(ETAG, etag.as_str()), (CACHE_CONTROL, "private, no-cache")];
    if headers.get(IF_NONE_MATCH).is_some_and(|known| known == etag.as_str()) {
        return Ok((StatusCode::NOT_MODIFIED, caching).into_response());
    }
    let made = caller.app().thumbnails().of(file, pixels, caller.context()).await?;
    Ok((caching, [(CONTENT_TYPE, made.media_type)], made.bytes).into_response())
}
