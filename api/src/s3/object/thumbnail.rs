//! Serves thumbnails where Cells' clients look for them: `io/pydio-thumbstore/<id>-<pixels>.jpg`.

use axum::response::IntoResponse;
use http::header::{CACHE_CONTROL, CONTENT_LENGTH, CONTENT_TYPE, ETAG};
use skep_ports::error_code::Failure;

use crate::auth::rights::PreviewContent;
use crate::s3::call::Call;
use crate::s3::failure::{S3Failure, S3Result};
use crate::service::content::OpenRequest;
use crate::service::paths::by_id::place_of_text;
use crate::thumbnails::etag;

const FOLDER: &str = "pydio-thumbstore/";

/// Returns true if a call names a thumbnail.
pub(in crate::s3) fn is_wanted(call: &Call) -> bool {
    call.address.is_joint() && call.address.key.starts_with(FOLDER)
}

/// Answers with the nearest size that Skep makes, under the rights of the picture itself.
pub(in crate::s3) async fn get(call: &Call) -> S3Result {
    let (caller, key) = (&call.caller, &call.address.key);
    let made = async {
        let (id, wanted) = parse(key).ok_or_else(|| Failure::not_found(key))?;
        let pixels = if wanted <= 256 { 256 } else { 1_024 };
        let proof = caller.at::<PreviewContent>(place_of_text(caller, id).await?.path())?;
        let (request, context) = (OpenRequest::default(), caller.context());
        let file = caller.service().open_file(proof, request, context).await?;
        let etag = etag(&file, pixels);
        Ok::<_, Failure>((etag, caller.app().thumbnails().of(file, pixels, context).await?))
    };
    let (etag, made) = made.await.map_err(S3Failure::of_lookup)?;
    let kind = [(CONTENT_TYPE, made.media_type), (CACHE_CONTROL, "private, no-cache")];
    let facts = [(ETAG, etag), (CONTENT_LENGTH, made.bytes.len().to_string())];
    Ok((kind, facts, made.bytes).into_response())
}

fn parse(key: &str) -> Option<(&str, u32)> {
    let (id, pixels) = key.strip_prefix(FOLDER)?.strip_suffix(".jpg")?.rsplit_once('-')?;
    Some((id, pixels.parse().ok()?))
}
