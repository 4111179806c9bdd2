//! Refuses the requests of all protocols while the cluster's level is too old to be served.
//!
//! Invariant: no handler for clients runs below `Level::OLDEST_SERVED`, so none tests for an older
//! level. Monitoring and the operator's changes of the cluster pass, because the level can rise
//! only after a dead node has been removed.

use skep_ports::error_code::{ErrorCode, Failure};

use crate::app::App;
use crate::request::context::RequestContext;

use super::health;

/// Checks that a request may be served. `route` is its path, or `None` if it is for S3.
pub(super) fn check(
    app: &App,
    context: &RequestContext,
    route: Option<&str>,
) -> Result<(), Failure> {
    let Some(why) = app.service().metadata().level_refusal() else { return Ok(()) };
    let path = route.unwrap_or_default();
    let is_repair = context.operator.is_some() && path.starts_with("/a/skep/cluster/");
    if is_repair || health::is_check(path) || path == "/metrics" {
        return Ok(());
    }
    Err(Failure::new(ErrorCode::Unavailable, why))
}
