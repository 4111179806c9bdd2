//! Waits for a new group to get its voters. It starts with a single one, so the loss of that node
//! would lose whatever the group had acknowledged until then.

use skep_metadata::wire::meta::v1::NodeState;
use skep_placement::ids::GroupId;
use tokio::time::Instant;

use super::voter_count::voters_for_parity;
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::replica::status;

/// Waits until a group that this node bootstraps has all its voters. Gives up after a while,
/// because some nodes may be down.
pub(crate) async fn wait(context: &Context, group: GroupId) {
    let deadline = Instant::now() + limits::FIRST_VOTERS_WAIT;
    while active_nodes(context) > 1 && !are_complete(context, group) && Instant::now() < deadline {
        tokio::time::sleep(limits::RECONCILER_STEP_PAUSE).await;
    }
}

/// Returns true if the local replica of a group knows that it has all its voters.
pub(crate) fn are_complete(context: &Context, group: GroupId) -> bool {
    // The directory may not list the new group yet.
    let Some(parity) = context.directory().groups.get(&group).map(|entry| entry.parity) else {
        return false;
    };
    let wanted = voters_for_parity(group, active_nodes(context), parity);
    let status = context.replica(group).map(|replica| status::of(context, &replica));
    status.is_some_and(|it| it.voters.len() >= wanted && !it.joint && !it.unsettled)
}

fn active_nodes(context: &Context) -> usize {
    context.directory().nodes.values().filter(|node| node.state == NodeState::Active).count()
}
