//! Waits for a new group to get its voters. It starts with a single one, so the loss of that node
//! would lose whatever the group had acknowledged until then.
//!
//! Invariant: a new datasource gets no caller's command until its leader opens it.

use skep_metadata::wire::meta::v1::NodeState;
use skep_placement::ids::{DatasourceId, GroupId};
use tokio::time::Instant;

use super::voter_count::voters_for_parity;
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::replica::status;
use crate::errors::ProposeError;

/// Waits until a group that this node bootstraps has all its voters. Gives up after a while,
/// because some nodes may be down.
pub(crate) async fn wait(context: &Context, group: GroupId) {
    let deadline = Instant::now() + limits::FIRST_VOTERS_WAIT;
    if let Err(error) = wait_until_open(context, group, deadline).await {
        tracing::warn!(%group, %error, "a new datasource is not open yet");
    }
}

/// Waits until a datasource is open. An unknown one passes.
pub(crate) async fn wait_until_open(
    context: &Context,
    group: GroupId,
    deadline: Instant,
) -> Result<(), ProposeError> {
    loop {
        let record = match context.system(deadline).await {
            Ok(view) => view.datasource(DatasourceId(group.0)).map_err(|error| error.to_string()),
            Err(error) => Err(error.to_string()),
        };
        if !record.map_err(ProposeError::unavailable)?.is_some_and(|it| it.awaits_voters) {
            return Ok(());
        }
        if Instant::now() + 2 * limits::RECONCILER_STEP_PAUSE >= deadline {
            return Err(ProposeError::unavailable("the new datasource is not replicated yet"));
        }
        tokio::time::sleep(limits::RECONCILER_STEP_PAUSE).await;
    }
}

/// Returns true if the local replica of a group knows that it has all its voters.
pub(crate) fn are_complete(context: &Context, group: GroupId) -> bool {
    are_at_least(context, group, |wanted| wanted)
}

/// Like [`are_complete`], for a majority of the voters that the group should have.
pub(crate) fn are_majority(context: &Context, group: GroupId) -> bool {
    are_at_least(context, group, |wanted| wanted / 2 + 1)
}

fn are_at_least(context: &Context, group: GroupId, share: fn(usize) -> usize) -> bool {
    // The directory may not list the new group yet.
    let Some(parity) = context.directory().groups.get(&group).map(|entry| entry.parity) else {
        return false;
    };
    let wanted = voters_for_parity(group, active_nodes(context), parity);
    let status = context.replica(group).map(|replica| status::of(context, &replica));
    status.is_some_and(|it| it.voters.len() >= share(wanted) && !it.joint && !it.unsettled)
}

fn active_nodes(context: &Context) -> usize {
    context.directory().nodes.values().filter(|node| node.state == NodeState::Active).count()
}
