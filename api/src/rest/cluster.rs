//! `/a/skep/cluster`: the overview that the administrators' page follows, and its actions.

use axum::extract::State;
use http::HeaderMap;
use serde::Serialize;
use utoipa::ToSchema;

use super::messages::RestError;
use super::wire::{Context, RestRequest, RestResult, answer, seconds};
use crate::app::App;
use crate::ports::{ClusterAction, ClusterStatus, Readiness};
use crate::tolerance::Tolerance;

/// The state of the cluster and of the responding node.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ClusterOverview {
    /// The time of the response, in seconds since the Unix epoch.
    time: u64,
    status: ClusterStatus,
    tolerance: Tolerance,
    readiness: Readiness,
    /// The names of the responding node's background tasks.
    tasks: Vec<String>,
}

/// The result of an action.
#[derive(Serialize, ToSchema)]
pub(crate) struct ClusterActionResult {
    /// The new join token, if the action creates one. It is shown only once.
    join_token: Option<String>,
}

/// Returns the state of the cluster and the failures that it can still survive. Clients may ask
/// every second, because they share the work of collecting it. For administrators only.
#[utoipa::path(
    get, path = "/a/skep/cluster", tag = "cluster",
    responses((status = 200, body = ClusterOverview), (status = 403, body = RestError))
)]
pub(crate) async fn overview(
    State(app): State<App>,
    context: Context,
    headers: HeaderMap,
) -> RestResult {
    let caller = app.caller(&headers, &context).await?;
    let _proof = caller.administer()?;
    let node = app.service().node();
    let status = node.recent_status().await;
    Ok(answer(ClusterOverview {
        time: seconds(app.service().now_micros()),
        tolerance: Tolerance::of(&status),
        status,
        readiness: node.ready(),
        tasks: node.tasks(),
    }))
}

/// Creates a join token or a datasource, or declares a node or device lost. For administrators
/// only.
#[utoipa::path(
    post, path = "/a/skep/cluster/actions", tag = "cluster", request_body = ClusterAction,
    responses(
        (status = 200, body = ClusterActionResult),
        (status = 403, body = RestError),
        (status = 409, body = RestError, description = "the node or device still responds")
    )
)]
pub(crate) async fn act(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let proof = caller.administer()?;
    let action: ClusterAction = request.json()?;
    let token =
        caller.service().change_cluster(proof, caller.view(), action, caller.context()).await?;
    Ok(answer(ClusterActionResult { join_token: token.map(|token| token.expose().to_owned()) }))
}
