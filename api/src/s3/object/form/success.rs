//! Answers a form whose file has been stored, in the way that its fields ask for.

use axum::response::Response;
use http::StatusCode;
use http::header::{ETAG, LOCATION};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use reqwest::Url;

use super::fields::FormFields;
use crate::exchange::site::url_of;
use crate::s3::call::{Call, header, set_header};
use crate::s3::xml;

const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
const ESCAPED_IN_PATH: &AsciiSet = &ESCAPED.remove(b'/');

/// Turns the answer of `PutObject` into that of a form.
pub(super) fn answer(call: &Call, fields: &FormFields, mut response: Response) -> Response {
    let etag = header(response.headers(), ETAG.as_str()).unwrap_or_default().to_owned();
    let key = fields.get("key").unwrap_or_default();
    let stored = [("Bucket", call.address.bucket.as_str()), ("Key", key), ("ETag", etag.as_str())];
    if let Some(mut url) = redirect_in(fields) {
        let added = stored.map(|(name, value)| {
            format!("{}={}", name.to_ascii_lowercase(), utf8_percent_encode(value, ESCAPED))
        });
        let own = url.query().filter(|query| !query.is_empty()).map(str::to_owned);
        url.set_query(Some(&own.into_iter().chain(added).collect::<Vec<_>>().join("&")));
        set_header(response.headers_mut(), LOCATION, url.as_str());
        *response.status_mut() = StatusCode::SEE_OTHER;
        return response;
    }
    let bucket = url_of(&call.headers, call.is_https) + call.uri.path().trim_end_matches('/');
    let location = format!("{bucket}/{}", utf8_percent_encode(&call.address.key, ESCAPED_IN_PATH));
    set_header(response.headers_mut(), LOCATION, &location);
    *response.status_mut() = match fields.get("success_action_status") {
        Some("200") => StatusCode::OK,
        Some("201") => StatusCode::CREATED,
        _ => StatusCode::NO_CONTENT,
    };
    if response.status() == StatusCode::CREATED {
        let described = xml::written(|out| {
            out.element("PostResponse", |out| {
                out.content("Location", &location)?;
                stored.iter().try_for_each(|(name, value)| out.content(name, value))
            })
        });
        let (head, body) = described.into_parts();
        response.headers_mut().extend(head.headers);
        *response.body_mut() = body;
    }
    response
}

/// Ignores all but web addresses. A long one becomes a link on a page, which must run no script.
fn redirect_in(fields: &FormFields) -> Option<Url> {
    let sent = fields.get("success_action_redirect").or_else(|| fields.get("redirect"))?;
    Url::parse(sent).ok().filter(|url| matches!(url.scheme(), "http" | "https"))
}
