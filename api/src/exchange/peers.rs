//! Lets pages of other origins use this node: the web page of the cluster's other nodes, and the
//! applications that the operator has listed.
//!
//! Invariant: no other origin may read responses, and none may do so with cookies.
//!
//! Source: WHATWG Fetch, "CORS protocol".

use axum::extract::Request;
use axum::response::{IntoResponse, Response};
use http::header::{
    ACCESS_CONTROL_ALLOW_HEADERS, ACCESS_CONTROL_ALLOW_METHODS, ACCESS_CONTROL_ALLOW_ORIGIN,
    ACCESS_CONTROL_EXPOSE_HEADERS, ACCESS_CONTROL_MAX_AGE, ACCESS_CONTROL_REQUEST_METHOD, ORIGIN,
    VARY,
};
use http::{HeaderValue, Method, StatusCode};
use skep_metadata::wire::meta::v1::NodeState;

use crate::app::App;

/// The paths that a listed origin may use. None of them is a page.
const OPEN_PATHS: [&str; 6] = ["a", "n", "dav", "remote.php", "ocs", "status.php"];
const METHODS: &str = "GET, HEAD, POST, PUT, PATCH, DELETE, OPTIONS, \
                       COPY, MOVE, MKCOL, PROPFIND, PROPPATCH, LOCK, UNLOCK";

/// Returns the origins of all nodes. With a public URL there are none: the load balancer behind it
/// chooses the node, and the nodes' own addresses stay private.
pub(crate) fn origins(app: &App) -> Vec<String> {
    if app.options().public_url.is_some() {
        return Vec::new();
    }
    // A stale list is enough, and it is also available without a quorum.
    let nodes = app.service().metadata().system_stale().nodes().unwrap_or_default();
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b".-:".contains(&byte);
    nodes
        .iter()
        .filter(|node| node.state() != NodeState::Removed && node.api_address.bytes().all(is_plain))
        .map(|node| {
            let (scheme, port) =
                if node.api_scheme == "https" { ("https", ":443") } else { ("http", ":80") };
            format!("{scheme}://{}", node.api_address.trim_end_matches(port))
        })
        .collect()
}

/// Answers the preflight requests of the allowed origins, and lets them read responses.
pub(crate) async fn allow_peers<F: Future<Output = Response>>(
    app: &App,
    request: Request,
    answer: impl FnOnce(Request) -> F,
) -> Response {
    let origin = listed_origin(app, &request).or_else(|| peer_origin(app, &request));
    let is_preflight = origin.is_some()
        && request.method() == Method::OPTIONS
        && request.headers().contains_key(ACCESS_CONTROL_REQUEST_METHOD);
    let mut response = if is_preflight {
        let allowed = [
            (ACCESS_CONTROL_ALLOW_METHODS, METHODS),
            (ACCESS_CONTROL_ALLOW_HEADERS, "authorization, *"),
            (ACCESS_CONTROL_MAX_AGE, "600"),
        ];
        (StatusCode::NO_CONTENT, allowed).into_response()
    } else {
        answer(request).await
    };
    let headers = response.headers_mut();
    if origin.is_some() || !app.options().cors_origins.is_empty() {
        headers.append(VARY, HeaderValue::from_static("origin"));
    }
    let Some(origin) = origin else { return response };
    headers.insert(ACCESS_CONTROL_ALLOW_ORIGIN, origin);
    headers.insert(ACCESS_CONTROL_EXPOSE_HEADERS, HeaderValue::from_static("*"));
    response
}

fn listed_origin(app: &App, request: &Request) -> Option<HeaderValue> {
    let origin = request.headers().get(ORIGIN)?;
    let first = request.uri().path().split('/').find(|name| !name.is_empty())?;
    let is_listed = app.options().cors_origins.iter().any(|listed| origin == listed.as_str());
    (is_listed && OPEN_PATHS.contains(&first)).then(|| origin.clone())
}

fn peer_origin(app: &App, request: &Request) -> Option<HeaderValue> {
    let origin = request.headers().get(ORIGIN)?;
    let is_rest = ["/a/", "/n/"].iter().any(|prefix| request.uri().path().starts_with(prefix));
    let sent = origin.to_str().ok()?;
    let numeric = sent.replace("://localhost:", "://127.0.0.1:");
    (is_rest && origins(app).iter().any(|peer| peer == sent || *peer == numeric))
        .then(|| origin.clone())
}
