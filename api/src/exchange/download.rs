//! Serves a file over HTTP, with conditional requests, a single byte range, and headers that stop
//! browsers from executing uploaded content.

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use http::header::{
    ACCEPT_RANGES, CACHE_CONTROL, CONTENT_DISPOSITION, CONTENT_LENGTH, CONTENT_RANGE,
    CONTENT_SECURITY_POLICY, CONTENT_TYPE, ETAG, LAST_MODIFIED,
};
use http::{HeaderMap, HeaderName, HeaderValue, StatusCode};
use percent_encoding::{NON_ALPHANUMERIC, utf8_percent_encode};
use skep_ports::error_code::{ErrorCode, Failure};

use crate::exchange::conditions::{ReadDecision, Validators, for_read, if_range_matches};
use crate::exchange::http_date;
use crate::exchange::media_type::media_type;
use crate::exchange::range::{ResolvedRange, parse_range, resolve_range};
use crate::exchange::wire::seconds;
use crate::request::context::RequestContext;
use crate::service::content::{Destination, OpenFile};

/// The number of headers of a download, including those that all responses get.
pub(crate) const DOWNLOAD_HEADERS_USUAL: usize = 12;

/// Distinguishes a GET response from a HEAD response.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum DownloadMode {
    Body,
    HeadOnly,
}

impl DownloadMode {
    pub(crate) fn of(method: &http::Method) -> Self {
        if method == http::Method::HEAD { Self::HeadOnly } else { Self::Body }
    }
}

/// How a browser should handle a file.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Disposition {
    /// Display it inline, unless it could contain scripts.
    InlineIfSafe,
    /// Always save it as a download.
    Attachment,
}

/// Builds the response for a file or a range of it.
pub(crate) async fn file_response(
    mut file: Box<OpenFile>,
    request: &HeaderMap,
    mode: DownloadMode,
    disposition: Disposition,
    context: &RequestContext,
) -> Result<Response, Failure> {
    let (etag, modified, size) = (file.etag(), seconds(file.mtime()), file.size());
    let current = Validators { etag: &etag, modified, arrived_at: None };
    let mut headers = response_headers(&file, &etag, disposition);
    match for_read(request, current)? {
        ReadDecision::Proceed => {}
        ReadDecision::NotModified => return Ok((StatusCode::NOT_MODIFIED, headers).into_response()),
        ReadDecision::Failed => {
            return Err(Failure::new(
                ErrorCode::PreconditionFailed,
                format!("{}: it has changed; its ETag is \"{etag}\" now", file.place().path()),
            ));
        }
    }
    let range = if if_range_matches(request, current) { parse_range(request) } else { None };
    let (status, offset, length) = match resolve_range(range, size) {
        ResolvedRange::Whole => (StatusCode::OK, 0, size),
        ResolvedRange::Part { offset, length } => {
            insert(
                &mut headers,
                CONTENT_RANGE,
                &format!("bytes {offset}-{}/{size}", offset + length - 1),
            );
            (StatusCode::PARTIAL_CONTENT, offset, length)
        }
        ResolvedRange::Unsatisfiable => {
            insert(&mut headers, CONTENT_RANGE, &format!("bytes */{size}"));
            headers.insert(CONTENT_TYPE, HeaderValue::from_static("text/plain; charset=utf-8"));
            let why = format!("the file has {size} bytes; the requested range is outside it\n");
            return Ok((StatusCode::RANGE_NOT_SATISFIABLE, headers, why).into_response());
        }
    };
    headers.insert(CONTENT_LENGTH, HeaderValue::from(length));
    let body = match mode {
        DownloadMode::HeadOnly => Body::empty(),
        DownloadMode::Body => {
            file.prepare_download(offset, length, context).await?;
            Body::from_stream(file.into_stream(offset, length, Destination::Client, context))
        }
    };
    Ok(response_of(status, headers, body))
}

/// Builds a response without inserting its headers again.
pub(crate) fn response_of(status: StatusCode, headers: HeaderMap, body: Body) -> Response {
    let mut response = Response::new(body);
    (*response.status_mut(), *response.headers_mut()) = (status, headers);
    response
}

fn response_headers(file: &OpenFile, etag: &str, disposition: Disposition) -> HeaderMap {
    let mut headers = HeaderMap::with_capacity(DOWNLOAD_HEADERS_USUAL);
    let name = file.place().name().unwrap_or_default();
    let kind = media_type(&file.version.media_type, name);
    insert(&mut headers, CONTENT_TYPE, &kind);
    insert(&mut headers, ETAG, &["\"", etag, "\""].concat());
    if let Some(date) = http_date::format(seconds(file.mtime())) {
        insert(&mut headers, LAST_MODIFIED, &date);
    }
    headers.insert(ACCEPT_RANGES, HeaderValue::from_static("bytes"));
    headers.insert(CACHE_CONTROL, HeaderValue::from_static("private, no-cache"));
    headers
        .insert(CONTENT_SECURITY_POLICY, HeaderValue::from_static("sandbox; default-src 'none'"));
    if disposition == Disposition::Attachment || may_run_scripts(&kind) {
        insert(&mut headers, CONTENT_DISPOSITION, &attachment(name));
    }
    headers
}

/// Returns true if a browser might run scripts from this media type under this server's origin.
fn may_run_scripts(media_type: &str) -> bool {
    let essence = media_type.split(';').next().unwrap_or_default().trim().to_ascii_lowercase();
    let runs = [
        "text/html",
        "image/svg+xml",
        "text/xml",
        "text/xsl",
        "multipart/x-mixed-replace",
        "application/xml",
        "application/pdf",
        "text/javascript",
        "application/javascript",
    ];
    // Of a list of types, a browser takes the last.
    media_type.contains(',') || runs.contains(&essence.as_str()) || essence.ends_with("+xml")
}

/// Formats a `Content-Disposition` value. Source: RFC 6266, with the encoding of RFC 8187.
pub(crate) fn attachment(name: &str) -> String {
    format!("attachment; filename*=UTF-8''{}", utf8_percent_encode(name, NON_ALPHANUMERIC))
}

/// Sets a header, or omits it if the value is invalid, as a client-supplied media type can be.
fn insert(headers: &mut HeaderMap, name: HeaderName, value: &str) {
    match HeaderValue::from_bytes(value.as_bytes()) {
        Ok(value) => {
            headers.insert(name, value);
        }
        Err(error) => tracing::debug!(%name, %error, "omitted an invalid response header"),
    }
}

#[cfg(test)]
mod tests {
    use super::{attachment, may_run_scripts};

    #[test]
    fn scriptable_media_types_are_detected() {
        for kind in
            ["text/html", "text/HTML; charset=utf-8", "image/svg+xml", "application/xhtml+xml"]
        {
            assert!(may_run_scripts(kind), "{kind}");
        }
        assert!(may_run_scripts("image/png; a=b, text/html"));
        for kind in ["image/png", "text/plain", "video/mp4"] {
            assert!(!may_run_scripts(kind), "{kind}");
        }
    }

    #[test]
    fn file_names_cannot_inject_headers() {
        assert_eq!(attachment("a\"\r\nb.txt"), "attachment; filename*=UTF-8''a%22%0D%0Ab%2Etxt");
    }
}
