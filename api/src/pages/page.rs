//! Serves the web page that is built from `api/ui`. Release builds embed it, and debug builds read
//! it from disk. A build without it falls back to the basic pages of [`crate::pages::web`].
//!
//! Invariant: a missing asset is answered with 404, never with the page's HTML.

use std::borrow::Cow;

use axum::Router;
use axum::extract::State;
use axum::response::{IntoResponse, Redirect, Response};
use axum::routing::get;
use bytes::Bytes;
use http::header::{ACCEPT, ACCEPT_ENCODING, CONTENT_ENCODING};
use http::{HeaderMap, StatusCode, Uri};

use crate::app::App;
use crate::app::peer_assets::HASHED;
use crate::exchange::media_type::accepts;
use crate::exchange::peers;
use crate::exchange::route_names::SCREENS;
use crate::exchange::wire::Context;
use crate::office::discovery;

/// The frame in which the page's readers show a file to the visitor of a link.
pub(super) const VISITOR_FRAME: &str = "/_/visitor";
const INDEX: &str = "index.html";

// The build script declares `BuiltPage`, because it chooses the folder to embed.
include!(concat!(env!("OUT_DIR"), "/built_page.rs"));

pub(crate) fn routes() -> Router<App> {
    let assets =
        Router::new().route("/_/a/{name}", get(asset)).route("/service-worker.js", get(asset));
    let assets = assets.route("/_/frame/{script}", get(super::reader_frame::frame));
    let assets = assets.route(VISITOR_FRAME, get(visitor_frame));
    let assets = assets.route("/_/office/{id}", get(office_page));
    SCREENS.iter().fold(assets, |router, screen| {
        router
            .route(&format!("/{screen}"), get(index))
            .route(&format!("/{screen}/"), get(index))
            .route(&format!("/{screen}/{{*rest}}"), get(index))
    })
}

/// Returns true if this build contains the page.
#[must_use]
pub fn is_built() -> bool {
    read(INDEX).is_some()
}

/// Returns true if the request comes from a browser and there is a page to show it.
pub(crate) fn is_offered_to(request: &HeaderMap) -> bool {
    accepts(request, ACCEPT, "text/html") && is_built()
}

async fn index(State(app): State<App>) -> Response {
    let Some(file) = read(INDEX) else { return Redirect::to("/web").into_response() };
    document(file, &security_policy(&peers::origins(&app), "'none'", "'self'"))
}

async fn visitor_frame() -> Response {
    let Some(file) = read(INDEX) else { return StatusCode::NOT_FOUND.into_response() };
    document(file, &security_policy(&[], "'self'", "'self'"))
}

/// Serves the only page that may frame the office editor, and post a form to it.
async fn office_page(State(app): State<App>) -> Response {
    let Some(file) = read(INDEX) else { return StatusCode::NOT_FOUND.into_response() };
    let targets = format!("'self' {}", discovery::origin(&app).await.unwrap_or_default());
    document(file, &security_policy(&peers::origins(&app), "'none'", &targets))
}

fn document(file: Cow<'static, [u8]>, policy: &str) -> Response {
    let headers = [
        ("content-type", "text/html; charset=utf-8"),
        ("cache-control", "no-cache"),
        ("content-security-policy", policy),
        ("referrer-policy", "same-origin"),
        ("cross-origin-opener-policy", "same-origin"),
        ("permissions-policy", "camera=(), microphone=(), geolocation=(), payment=(), usb=()"),
    ];
    (headers, file).into_response()
}

fn security_policy(peers: &[String], ancestors: &str, targets: &str) -> String {
    let sockets: Vec<String> = peers.iter().map(|peer| peer.replacen("http", "ws", 1)).collect();
    let (peers, sockets) = (peers.join(" "), sockets.join(" "));
    format!(
        "default-src 'none'; script-src 'self'; style-src 'self'; \
         img-src 'self' blob: data: {peers}; media-src 'self' blob: {peers}; \
         connect-src 'self' {peers} {sockets}; worker-src 'self'; form-action {targets}; \
         base-uri 'none'; frame-ancestors {ancestors}; require-trusted-types-for 'script'; \
         frame-src {targets}; trusted-types svelte-trusted-html dompurify skep-worker"
    )
}

async fn asset(State(app): State<App>, context: Context, uri: Uri, request: HeaderMap) -> Response {
    let path = uri.path().trim_start_matches('/');
    let found = match smallest_accepted(path, &request) {
        Some((encoding, bytes)) => Some((encoding, Bytes::from_owner(bytes))),
        None => {
            let fetched = app.peer_assets().get(app.service(), path, context.remote).await;
            fetched.map(|bytes| (None, bytes))
        }
    };
    let Some((encoding, bytes)) = found else {
        return (StatusCode::NOT_FOUND, [("cache-control", "no-store")]).into_response();
    };
    let caching =
        if path.starts_with(HASHED) { "public, max-age=31536000, immutable" } else { "no-cache" };
    let media_type = mime_guess::from_path(path).first_raw().unwrap_or("application/octet-stream");
    let headers = [
        ("content-type", media_type),
        ("cache-control", caching),
        ("vary", "accept-encoding"),
        // A web worker obeys the content security policy of its own script, not that of the page.
        // The PDF reader's worker decodes scanned pages with WebAssembly.
        ("content-security-policy", "default-src 'self' 'wasm-unsafe-eval'"),
    ];
    (headers, encoding.map(|encoding| [(CONTENT_ENCODING, encoding)]), bytes).into_response()
}

/// Returns an uncompressed file of this build, or no bytes if there is none at this path.
pub(crate) fn own_asset(path: &str) -> Bytes {
    let found = smallest_accepted(path, &HeaderMap::new());
    found.map(|(_, bytes)| Bytes::from_owner(bytes)).unwrap_or_default()
}

/// Returns a stored variant of a file, with its content encoding.
fn smallest_accepted(
    path: &str,
    request: &HeaderMap,
) -> Option<(Option<&'static str>, Cow<'static, [u8]>)> {
    if path.contains("..") {
        return None;
    }
    [(Some("br"), ".br"), (Some("gzip"), ".gz"), (None, "")]
        .into_iter()
        .filter(|(encoding, _)| encoding.is_none_or(|name| accepts(request, ACCEPT_ENCODING, name)))
        .find_map(|(encoding, suffix)| Some((encoding, read(&format!("{path}{suffix}"))?)))
}

/// Reads a file of the page. Tests give a debug build another release of the page by naming its
/// folder in `TEST_PAGE_FOLDER`.
fn read(path: &str) -> Option<Cow<'static, [u8]>> {
    #[cfg(debug_assertions)]
    if let Ok(folder) = std::env::var("TEST_PAGE_FOLDER") {
        return std::fs::read(format!("{folder}/{path}")).ok().map(Cow::Owned);
    }
    BuiltPage::get(path).map(|file| file.data)
}
