//! PUT, which uploads a file as a stream.

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use http::header::ETAG;
use http::request::Parts;
use http::{HeaderValue, StatusCode};

use super::{context, refuse_root};
use crate::app::Caller;
use crate::auth::rights::WriteContent;
use crate::error_code::{ErrorCode, Failure};
use crate::exchange::put_headers::{MTIME, request_of};
use crate::limits;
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
    let request = request_of(&parts.headers)?;
    let has_mtime = request.mtime != 0;
    let proof = caller.at::<WriteContent>(path)?;
    let (body, leftover) = caller
        .app()
        .upload_buffers()
        .open(body, caller.context().remote, limits::UPLOAD_BUFFER_BYTES)
        .await?;
    let context = context(caller).continued();
    let put = match caller.service().put_file(proof, request, body, &context).await {
        Ok(put) => put,
        Err(failure) => {
            leftover.discard().await;
            return Err(failure);
        }
    };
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
