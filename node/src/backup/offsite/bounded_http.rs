//! Bounds the answers of an S3 server, which `object_store` collects whatever their size.
//!
//! A scheduled run shares its node's memory, so the kernel might end both for an endless answer.

use std::io;

use bytes::Bytes;
use futures_util::TryStreamExt;
use http::Response;
use http::header::{CONTENT_LENGTH, RANGE};
use object_store::client::{HttpClient, HttpError, HttpErrorKind, HttpRequest};
use tokio::time::error::Elapsed;
use tokio::time::timeout;

use super::limits::{ANSWER_DEADLINE, OBJECT_BYTES_MAX, REPLY_BYTES_MAX, TRANSFER_DEADLINE};
use super::s3_answer::ExpectedAnswer;

/// The size up to which the time for sending a request is negligible.
const SMALL_REQUEST_BYTES: usize = 64 << 10;

/// Sends a request once, and reads the whole answer. One that is not from S3 is an error.
pub(super) async fn exchange(
    client: &HttpClient,
    request: HttpRequest,
) -> Result<Response<Bytes>, HttpError> {
    let expected = if let Some(length) = range_length(&request) {
        length.clamp(REPLY_BYTES_MAX, OBJECT_BYTES_MAX)
    } else if request.method() == http::Method::GET && request.uri().query().is_none() {
        OBJECT_BYTES_MAX
    } else {
        REPLY_BYTES_MAX
    };
    let kind = ExpectedAnswer::of(&request);
    let is_small = request.body().content_length() <= SMALL_REQUEST_BYTES;
    let wait = if is_small { ANSWER_DEADLINE } else { TRANSFER_DEADLINE };
    let (head, body) = timeout(wait, client.execute(request)).await.map_err(silent)??.into_parts();
    let bytes_max = if head.status.is_success() { expected } else { REPLY_BYTES_MAX };
    let announced = head.headers.get(CONTENT_LENGTH);
    let announced = announced.and_then(|it| it.to_str().ok()?.parse::<usize>().ok()).unwrap_or(0);
    if announced > bytes_max {
        return Err(too_large());
    }
    let mut bytes = Vec::with_capacity(announced);
    let mut pieces = body.bytes_stream();
    while let Some(piece) = timeout(ANSWER_DEADLINE, pieces.try_next()).await.map_err(silent)?? {
        if bytes.len() + piece.len() > bytes_max {
            return Err(too_large());
        }
        bytes.extend_from_slice(&piece);
    }
    let response = Response::from_parts(head, Bytes::from(bytes));
    kind.check(&response).map_err(|foreign| HttpError::new(HttpErrorKind::Decode, foreign))?;
    Ok(response)
}

fn range_length(request: &HttpRequest) -> Option<usize> {
    let range = request.headers().get(RANGE)?.to_str().ok()?;
    let (first, last) = range.strip_prefix("bytes=")?.split_once('-')?;
    last.parse::<usize>().ok()?.checked_sub(first.parse().ok()?)?.checked_add(1)
}

fn silent(_: Elapsed) -> HttpError {
    HttpError::new(HttpErrorKind::Timeout, io::Error::other("the server does not answer"))
}

/// An error of this kind is never retried.
fn too_large() -> HttpError {
    let cause = io::Error::other("the server's answer is too large");
    HttpError::new(HttpErrorKind::InvalidRequest, cause)
}
