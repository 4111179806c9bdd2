//! Serves the thumbnail of a file.

use axum::response::{IntoResponse, Response};
use http::header::{CACHE_CONTROL, CONTENT_TYPE, ETAG, IF_NONE_MATCH};
use http::{HeaderMap, StatusCode};
use skep_ports::error_code::Failure;

use crate::app::Caller;
use crate::auth::rights::{PreviewContent, ViewContent};
use crate::service::content::OpenRequest;
use crate::service::paths::user_path::UserPath;
use crate::thumbnails::etag;

/// The header with the number of a file's pages.
pub(crate) const PAGE_COUNT: &str = "x-page-count";

/// Answers with a thumbnail whose longer side has at most `pixels`. Naming a version, an instant
/// or a page after the first needs the right to download it.
pub(crate) async fn thumbnail_response(
    caller: &Caller,
    path: &UserPath,
    request: OpenRequest,
    pixels: u32,
    page: Option<u32>,
    headers: &HeaderMap,
) -> Result<Response, Failure> {
    let is_past = caller.place(path.clone())?.instant() != 0;
    let is_later_page = page.is_some_and(|page| page > 1);
    let proof = if is_past || request.version.is_some() || is_later_page {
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
    let made = caller.app().thumbnails().of_page(file, pixels, page, caller.context()).await?;
    let pages = made.pages.map(|pages| [(PAGE_COUNT, pages.to_string())]);
    Ok((caching, pages, [(CONTENT_TYPE, made.media_type)], made.bytes).into_response())
}
