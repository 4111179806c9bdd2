//! PUT, which uploads a file as a stream.

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use http::header::ETAG;
use http::request::Parts;
use http::{HeaderValue, StatusCode};

use super::refuse_root;
use crate::app::Caller;
use crate::error_code::{ErrorCode, Failure};
use crate::exchange::put_headers::{DescribedUpload, MTIME};
use crate::service::paths::user_path::UserPath;

/// Creates a file, or a new version of an existing file.
pub(super) async fn put(
    caller: &Caller,
    path: &UserPath,
    parts: &Parts,
    body: Body,
) -> Result<Response, Failure> {
    refuse_root(path)?;
    if parts.uri.path().ends_with('/') {
        return Err(Failure::new(
            ErrorCode::IsAFolder,
            format!("{path}/: a path that ends in a slash names a folder"),
        ));
    }
    let upload = DescribedUpload::of(&parts.headers)?;
    let has_mtime = upload.request.mtime != 0;
    let put = upload.store(caller, path, body).await?;
    let status = if put.created { StatusCode::CREATED } else { StatusCode::NO_CONTENT };
    let mut response = status.into_response();
    let headers = response.headers_mut();
    if let Ok(etag) = HeaderValue::from_str(&format!("\"{}\"", put.entry.etag)) {
        headers.insert(ETAG, etag);
    }
    if has_mtime {
        headers.insert(MTIME, HeaderValue::from_static("accepted"));
    }
    Ok(response)
}
