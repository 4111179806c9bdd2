//! The monitoring endpoints `/healthz`, `/readyz` and `/metrics`, and the same probes at the
//! addresses where tools for `MinIO` look for them.
//!
//! They reveal no secrets and need no authentication, unless the metrics are configured as private.

use std::net::IpAddr;

use axum::extract::State;
use axum::response::{IntoResponse, Response};
use axum::routing::get;
use axum::{Json, Router};
use http::header::{CACHE_CONTROL, CONTENT_TYPE};
use http::{HeaderMap, StatusCode, Uri};
use skep_ports::Readiness;

use crate::app::App;
use crate::exchange::wire::RestFailure;
use crate::request::context::RequestContext;

pub(crate) fn routes() -> Router<App> {
    Router::new()
        .route("/healthz", get(healthz))
        .route("/readyz", get(readyz))
        .route("/minio/health/live", get(healthz))
        .route("/minio/health/ready", get(readyz))
        .route("/minio/health/cluster", get(cluster))
        .route("/minio/health/cluster/read", get(cluster))
        .route("/metrics", get(metrics))
}

/// Returns true for a health check that `client` has sent itself, not through a proxy. It must not
/// queue behind other strangers, or a load balancer would take a working node out of service. A
/// flood of them is still slowed down, by the pacing of its connections.
pub(crate) fn is_probe(path: &str, peer: Option<IpAddr>, client: IpAddr) -> bool {
    is_check(path) && peer.is_some_and(|peer| peer.to_canonical() == client.to_canonical())
}

/// Returns true for the path of a health check.
pub(super) fn is_check(path: &str) -> bool {
    let alias = path.strip_prefix("/minio/health/");
    matches!(path, "/healthz" | "/readyz")
        || matches!(alias, Some("live" | "ready" | "cluster" | "cluster/read"))
}

/// Reports that the process is alive.
async fn healthz() -> impl IntoResponse {
    ([(CACHE_CONTROL, "no-store")], "ok\n")
}

/// Reports whether a load balancer should send requests here. If not, returns 503 with the reasons.
async fn readyz(State(app): State<App>) -> Response {
    let mut readiness: Readiness = app.service().node().ready();
    if app.draining().is_cancelled() {
        readiness.ready = false;
        readiness.reasons.push("this node is stopping".to_owned());
    }
    let status = if readiness.ready { StatusCode::OK } else { StatusCode::SERVICE_UNAVAILABLE };
    (status, [(CACHE_CONTROL, "no-store")], Json(readiness)).into_response()
}

/// Like [`readyz`]. With `maintenance=true`, success would mean that this node may be stopped,
/// which readiness does not show.
async fn cluster(app: State<App>, uri: Uri) -> Response {
    if uri.query().is_some_and(|query| query.split('&').any(|it| it == "maintenance=true")) {
        return (StatusCode::PRECONDITION_FAILED, "ask `skep node ok-to-stop`\n").into_response();
    }
    readyz(app).await
}

async fn metrics(
    State(app): State<App>,
    context: axum::Extension<RequestContext>,
    headers: HeaderMap,
) -> Result<Response, RestFailure> {
    if !app.options().metrics_public {
        let caller = app.caller(&headers, &context).await?;
        let _proof = caller.administer()?;
    }
    let text = app.metrics();
    Ok((
        [(CONTENT_TYPE, "text/plain; version=0.0.4; charset=utf-8"), (CACHE_CONTROL, "no-store")],
        text,
    )
        .into_response())
}
