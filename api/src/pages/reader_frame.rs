//! The empty frame in which the web page draws an office document.
//!
//! Invariant: the frame has an origin of its own, and loads nothing but the page's scripts. A
//! document that fools its reader therefore gets neither the session nor another file.

use axum::extract::Path;
use axum::response::{IntoResponse, Response};
use http::StatusCode;
use maud::{DOCTYPE, html};

const POLICY: &str = "sandbox allow-scripts allow-popups allow-popups-to-escape-sandbox; \
    default-src 'none'; script-src 'self'; style-src 'unsafe-inline'; img-src blob: data:; \
    font-src blob: data:; form-action 'none'; base-uri 'none'; frame-ancestors 'self'";

/// Serves a frame that runs one of the page's assets.
pub(super) async fn frame(Path(script): Path<String>) -> Response {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
    if !script.strip_suffix(".js").is_some_and(|stem| stem.bytes().all(is_plain)) {
        return StatusCode::NOT_FOUND.into_response();
    }
    let headers = [
        ("content-type", "text/html; charset=utf-8"),
        ("cache-control", "no-cache"),
        ("content-security-policy", POLICY),
        ("referrer-policy", "no-referrer"),
    ];
    let address = format!("/_/a/{script}");
    let page = html! { (DOCTYPE) html { body { script src=(address) {} } } };
    (headers, page.into_string()).into_response()
}
