//! Transfers a group's leadership to another voter, when a node is drained, its clock is off or its
//! disk is nearly full.

use skep_placement::ids::NodeId;

use crate::consensus::limits;
use crate::consensus::placement::membership;
use crate::consensus::replica::Replica;
use crate::wire::raft::v1::ElectionReason;

/// A voter that could lead.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Successor {
    /// The node that the voter runs on.
    pub(crate) node: NodeId,
    /// The number of entries by which it lags the leader, or `None` if it has not answered yet.
    pub(crate) behind: Option<u64>,
}

/// The result of a leadership transfer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum HandOver {
    /// Another voter now leads.
    Done,
    /// No voter is fit to lead.
    NoSuccessor,
    /// The chosen voter did not take over in time.
    NotTaken,
}

/// Transfers leadership to the most up-to-date voter that satisfies `fit`.
pub(crate) async fn hand_over(
    replica: &Replica,
    reason: ElectionReason,
    fit: impl Fn(&Successor) -> bool,
) -> HandOver {
    let seen = membership::leader_view(&replica.raft, replica.id.0);
    let successor = |voter: u64| Successor {
        node: seen.membership.get_node(&voter).map_or(NodeId(0), |node| node.node()),
        behind: seen.behind.get(&voter).copied(),
    };
    let voters = seen
        .membership
        .voter_ids()
        .filter(|voter| *voter != replica.id.0 && fit(&successor(*voter)));
    let Some(chosen) = voters.min_by_key(|voter| successor(*voter).behind.unwrap_or(u64::MAX))
    else {
        return HandOver::NoSuccessor;
    };
    replica.timeline.begin_hand_over(reason);
    if replica.raft.trigger().transfer_leader(chosen).await.is_err() {
        return HandOver::NotTaken;
    }
    let led_by_another = |metrics: &openraft::RaftMetrics<crate::types::TypeConfig>| {
        metrics.current_leader.is_some_and(|leader| leader != replica.id.0)
    };
    let waited = replica
        .raft
        .wait(Some(limits::HAND_OVER_DEADLINE))
        .metrics(led_by_another, "leadership is handed over")
        .await;
    if waited.is_ok() { HandOver::Done } else { HandOver::NotTaken }
}
