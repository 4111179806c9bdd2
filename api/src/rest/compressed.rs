//! Compresses large answers that clients poll. Use it only for answers without secrets, because
//! the compressed length depends on the content.

use std::io::{self, Write};

use axum::response::{IntoResponse, Response};
use flate2::Compression;
use flate2::write::GzEncoder;
use http::HeaderMap;
use http::header::{ACCEPT_ENCODING, CACHE_CONTROL, CONTENT_ENCODING, CONTENT_TYPE};
use serde::Serialize;

use crate::exchange::media_type::accepts;
use crate::exchange::wire::answer;

/// Like [`answer`], but uses gzip if the client accepts it.
pub(super) fn compressed_answer(request: &HeaderMap, message: impl Serialize) -> Response {
    if accepts(request, ACCEPT_ENCODING, "gzip")
        && let Ok(body) = gzip(&message)
    {
        let headers = [
            (CACHE_CONTROL, "no-store"),
            (CONTENT_TYPE, "application/json"),
            (CONTENT_ENCODING, "gzip"),
        ];
        return (headers, body).into_response();
    }
    answer(message)
}

fn gzip(message: &impl Serialize) -> io::Result<Vec<u8>> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::new(2));
    encoder.write_all(&serde_json::to_vec(message)?)?;
    encoder.finish()
}
