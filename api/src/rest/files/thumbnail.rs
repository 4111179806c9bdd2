//! `/a/skep/thumbnail`: small versions of images.

use std::num::NonZeroU32;

use axum::extract::{Path, RawQuery, State};
use http::HeaderMap;
use skep_ports::error_code::{ErrorCode, Failure};

use crate::app::App;
use crate::exchange::conditions::version_id;
use crate::exchange::rest_error::RestError;
use crate::exchange::thumbnail::thumbnail_response;
use crate::exchange::wire::{Context, RestResult};
use crate::service::content::OpenRequest;
use crate::thumbnails::PREVIEW_PIXELS;

/// Returns a thumbnail of a picture, a PDF or a video.
#[utoipa::path(
    get,
    path = "/a/skep/thumbnail/{path}",
    tag = "tree",
    params(
        ("path" = String, Path, description = "slug/dir/file"),
        ("size" = Option<u32>, Query, description = "the longer side in pixels: 256, 1024 or 2048"),
        ("page" = Option<u32>, Query, description = "a page of a TIFF file, counted from 1"),
        ("versionId" = Option<String>, Query, description = "an older version of the file")
    ),
    responses(
        (
            status = 200, description = "the image", content(("image/jpeg"), ("image/png")),
            headers(("X-Page-Count" = u32, description = "for a page of a TIFF file"))
        ),
        (status = 304, description = "the client's copy is current"),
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
    let parameter = |start: &str| query.split('&').find_map(|pair| pair.strip_prefix(start));
    let pixels = match parameter("size=") {
        None | Some("256") => 256,
        Some("1024") => 1_024,
        Some("2048") => PREVIEW_PIXELS,
        Some(_) => {
            return Err(Failure::new(ErrorCode::BadRequest, "size: use 256, 1024 or 2048").into());
        }
    };
    let page =
        parameter("page=").map(str::parse::<NonZeroU32>).transpose().map_err(|_malformed| {
            Failure::new(ErrorCode::BadRequest, "page: use a whole number, starting at 1")
        })?;
    let page = page.map(NonZeroU32::get);
    let path = path.parse()?;
    let version = parameter("versionId=").map(version_id).transpose()?;
    let request = OpenRequest { version, ..OpenRequest::default() };
    Ok(thumbnail_response(&caller, &path, request, pixels, page, &headers).await?)
}
