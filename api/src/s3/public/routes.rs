//! Recognises the requests for buckets that carry no sign of S3, such as a browser's.
//!
//! Invariant: on Skep's own hosts, a route always wins over a bucket.

use axum::extract::Request;
use http::header::{AUTHORIZATION, HOST};
use http::{Method, Uri};
use skep_metadata::system_view::SystemView;

use crate::app::App;
use crate::exchange::route_names::is_route_name;
use crate::s3::call::header;
use crate::service::objects::buckets::is_bucket;

/// Returns true if the request is for a bucket. The node's own replica is enough, because
/// the request is then judged by a fresh view.
pub(in crate::s3) fn is_for_bucket<'a>(
    app: &App,
    request: &'a Request,
    bucket_in_host: impl FnOnce() -> Option<&'a str>,
    is_route: impl FnOnce(&Uri) -> bool,
) -> bool {
    let methods = [Method::GET, Method::HEAD, Method::OPTIONS, Method::PUT, Method::DELETE];
    if !methods.contains(request.method()) || request.headers().contains_key(AUTHORIZATION) {
        return false;
    }
    let in_host = bucket_in_host();
    let first = request.uri().path().split('/').nth(1).unwrap_or_default();
    let name = in_host.unwrap_or(first);
    if is_route_name(name) {
        return false;
    }
    let view = app.service().metadata().system_stale();
    let found = view.shared_workspace_by_slug(name).ok().flatten();
    let Some(bucket) = found.filter(|workspace| is_bucket(workspace)) else { return false };
    if !is_route_name(first) && !is_route(request.uri()) {
        return true;
    }
    // On the host of a public bucket, `/` is its listing, and `public/a.png` is a key.
    in_host.is_some() && bucket.public_reading.is_some() && !is_own_host(&view, request)
}

/// Returns true if people or probes may expect Skep itself at this host below the public one.
fn is_own_host(view: &SystemView, request: &Request) -> bool {
    let name = |address: &str| address.split(':').next().unwrap_or_default().to_ascii_lowercase();
    let host = name(header(request.headers(), HOST.as_str()).unwrap_or_default());
    let Ok(nodes) = view.nodes() else { return true };
    host.starts_with("www.") || nodes.iter().any(|node| name(&node.api_address) == host)
}
