//! `/a/skep/cluster`: the overview that the administrators' page follows, and its actions.

use axum::extract::State;
use http::{HeaderMap, Uri};
use serde::Serialize;
use skep_ports::drain_estimate::DrainEstimate;
use skep_ports::error_code::{ErrorCode, Failure};
use skep_ports::tolerance::Tolerance;
use skep_ports::{
    ActionMode, ClusterAction, ClusterStatus, NodeReplacement, Readiness, WarningCause,
};
use utoipa::ToSchema;

use crate::app::App;
use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{Context, RestRequest, RestResult, answer, seconds};
use crate::rest::compressed::compressed_answer;
use crate::service::cluster;

/// The state of the cluster and of the responding node.
#[derive(Debug, Serialize, ToSchema)]
pub(crate) struct ClusterOverview {
    /// The time of the response, in seconds since the Unix epoch.
    time: u64,
    status: ClusterStatus,
    /// The warnings, grouped as in `skep status --brief`.
    causes: Vec<WarningCause>,
    tolerance: Tolerance,
    readiness: Readiness,
    /// The names of the responding node's background tasks.
    tasks: Vec<String>,
}

/// The result of an action.
#[derive(Serialize, ToSchema)]
pub(crate) struct ClusterActionResult {
    /// A sentence that describes the effect.
    message: String,
    /// The new join token, if the action creates one. It is shown only once.
    join_token: Option<String>,
    /// The expected duration, in a dry run of an action that empties a node or device.
    estimate: Option<DrainEstimate>,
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
    let mut status = node.recent_status().await;
    let causes = node.causes(&status);
    // The idle workers of all nodes would make up most of the answer in a large cluster.
    status.workers.retain(|worker| worker.node == status.answered_by || worker.is_notable());
    status.protocols.clear();
    status.setups.clear();
    let overview = ClusterOverview {
        time: seconds(app.service().now_micros()),
        tolerance: Tolerance::of(&status),
        status,
        causes,
        readiness: node.ready(),
        tasks: node.tasks(),
    };
    Ok(compressed_answer(&headers, overview))
}

/// Changes nodes, devices, datasources or workers, or creates a join token. For administrators
/// only.
#[utoipa::path(
    post, path = "/a/skep/cluster/actions", tag = "cluster", request_body = ClusterAction,
    params(("dry_run" = Option<bool>, Query, description = "only check and describe the action")),
    responses(
        (status = 200, body = ClusterActionResult),
        (status = 403, body = RestError),
        (status = 409, body = RestError, description = "refused, with the reason and advice")
    )
)]
pub(crate) async fn act(uri: Uri, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let proof = caller.administer()?;
    let action: ClusterAction = request.json()?;
    let mode = mode_of(&uri)?;
    let (view, context) = (caller.view(), caller.context());
    let done = caller.service().change_cluster(proof, view, action, mode, context).await?;
    let join_token = done.join_token.map(|token| token.expose().to_owned());
    let estimate = if mode == ActionMode::DryRun && done.drained_bytes > 0 {
        DrainEstimate::of(&caller.service().node().recent_status().await, done.drained_bytes)
    } else {
        None
    };
    Ok(answer(ClusterActionResult { message: done.message, join_token, estimate }))
}

/// Removes a dead node, and keeps the profiles until a successor has joined. For administrators
/// only.
#[utoipa::path(
    post, path = "/a/skep/cluster/replace-node", tag = "cluster", request_body = NodeReplacement,
    params(("dry_run" = Option<bool>, Query, description = "only check and describe the action")),
    responses(
        (status = 200, body = ClusterActionResult),
        (status = 403, body = RestError),
        (status = 409, body = RestError, description = "refused, with the reason and advice")
    )
)]
pub(crate) async fn replace_node(uri: Uri, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let proof = caller.administer()?;
    let wanted: NodeReplacement = request.json()?;
    let mode = mode_of(&uri)?;
    let service = caller.service();
    let message =
        cluster::replace_node(service, proof, caller.view(), wanted, mode, caller.context())
            .await?;
    Ok(answer(ClusterActionResult { message, join_token: None, estimate: None }))
}

/// Starts the scheduled off-site backup now. The overview's `status.backup` shows its progress and
/// its result. For administrators only.
#[utoipa::path(
    post, path = "/a/skep/cluster/back-up", tag = "cluster",
    responses(
        (status = 200, body = ClusterActionResult),
        (status = 403, body = RestError),
        (status = 409, body = RestError, description = "refused, with the reason and advice")
    )
)]
pub(crate) async fn back_up(uri: Uri, request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    let proof = caller.administer()?;
    if mode_of(&uri)? == ActionMode::DryRun {
        return Err(Failure::new(ErrorCode::BadRequest, "a backup has no dry run").into());
    }
    let target =
        cluster::backup::request(caller.service(), proof, caller.view(), caller.context()).await?;
    let message = format!("a backup to {target} is due now");
    Ok(answer(ClusterActionResult { message, join_token: None, estimate: None }))
}

/// Reads `dry_run`, and rejects any other query. If a misspelt parameter were ignored, the action
/// would really be carried out.
fn mode_of(uri: &Uri) -> Result<ActionMode, Failure> {
    match uri.query().unwrap_or_default() {
        "" | "dry_run=false" => Ok(ActionMode::Apply),
        "dry_run=true" => Ok(ActionMode::DryRun),
        _ => {
            let why = "the only parameter is dry_run, which is true or false";
            Err(Failure::new(ErrorCode::BadRequest, why))
        }
    }
}
