//! Collects the circumstances of a request, for security policies, logs and the audit.
//!
//! Invariant: the result contains no secret.

use std::borrow::Cow;
use std::net::IpAddr;

use axum::extract::Request;
use http::header::{HOST, HeaderName, USER_AGENT};
use percent_encoding::percent_decode_str;
use skep_metadata::wire::meta::v1::RequestFacts;

use crate::limits;

/// The prefixes of paths whose next component is a secret.
const BEFORE_SECRETS: [&str; 2] = ["/public/", "/user/reset-password/"];

/// Returns the facts of a request from the client at `remote`.
pub(crate) fn facts_of(request: &Request, remote: IpAddr) -> RequestFacts {
    let header = |name: HeaderName| {
        let value = request.headers().get(name);
        value.map(|value| bounded(&String::from_utf8_lossy(value.as_bytes()))).unwrap_or_default()
    };
    let mut path = percent_decode_str(request.uri().path()).decode_utf8_lossy();
    // A run of slashes must not push the part that a rule names beyond the length limit.
    while path.contains("//") {
        path = Cow::Owned(path.replace("//", "/"));
    }
    RequestFacts {
        address: remote.to_canonical().to_string(),
        method: bounded(request.method().as_str()),
        path: bounded(&path_without_secrets(&path)),
        user_agent: header(USER_AGENT),
        host: header(HOST),
        protocol: format!("{:?}", request.version()),
    }
}

/// Replaces the link hash or reset token in a path or URL with `*`.
pub(crate) fn path_without_secrets(text: &str) -> Cow<'_, str> {
    let path = match text.split_once("://").filter(|_| !text.starts_with('/')) {
        Some((_scheme, rest)) => rest.find('/').map_or("", |slash| &rest[slash..]),
        None => text,
    };
    for prefix in BEFORE_SECRETS {
        if let Some(rest) = path.strip_prefix(prefix) {
            let after = rest.find('/').map_or("", |slash| &rest[slash..]);
            return Cow::Owned(format!("{prefix}*{after}"));
        }
    }
    Cow::Borrowed(text)
}

fn bounded(text: &str) -> String {
    text[..text.floor_char_boundary(limits::FACT_BYTES)].to_owned()
}
