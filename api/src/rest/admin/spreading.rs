//! `/a/skep/spread`: moves existing homes between the parts of a datasource, for administrators.

use crate::exchange::rest_error::RestError;
use crate::exchange::wire::{RestRequest, RestResult, answer};
use crate::spreading::{self, HomeMoveRequest, HomeMoveState, SpreadPlan, SpreadRequest};

/// Lists the homes that must move to make the parts of a datasource equal, for administrators.
#[utoipa::path(
    post, path = "/a/skep/spread/plan", tag = "config", operation_id = "plan_spreading",
    request_body = SpreadRequest,
    responses((status = 200, body = SpreadPlan), (status = 409, body = RestError))
)]
pub(crate) async fn plan(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    Ok(answer(Box::pin(spreading::plan(&caller, request.json()?)).await?))
}

/// Moves a home to another part, and waits a moment for its job, for administrators.
#[utoipa::path(
    post, path = "/a/skep/spread/move", tag = "config", operation_id = "move_home",
    request_body = HomeMoveRequest,
    responses((status = 200, body = HomeMoveState), (status = 409, body = RestError))
)]
pub(crate) async fn move_home(request: RestRequest) -> RestResult {
    let caller = request.caller().await?;
    Ok(answer(Box::pin(spreading::move_home(&caller, request.json()?)).await?))
}
