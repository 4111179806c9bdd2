//! Proposes the commands of periodic sweeps. They are idempotent, so they need no session.

use std::sync::Arc;

use skep_metadata::wire::meta::v1::{Command, Done, Outcome, command, outcome};
use tokio::time::Instant;

use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::replica::Replica;

/// Proposes one step of a sweep. Returns `None` if it was rejected or has no outcome.
pub(super) async fn propose(
    context: &Arc<Context>,
    replica: &Replica,
    what: command::What,
) -> Option<Done> {
    let command = Command { what: Some(what), ..Command::default() };
    let deadline = Instant::now() + limits::DEFAULT_DEADLINE;
    match context.propose_without_session(replica.group, command, deadline).await {
        Ok(Outcome { what: Some(outcome::What::Done(done)), .. }) => Some(done),
        Ok(Outcome { what, .. }) => {
            tracing::warn!(group = %replica.group, ?what, "a sweep was refused");
            None
        }
        Err(error) => {
            tracing::debug!(group = %replica.group, %error, "a sweep failed");
            None
        }
    }
}
