//! Transfers a group's leadership to another voter.

use openraft::async_runtime::watch::WatchReceiver;
use skep_placement::ids::NodeId;

use crate::consensus::limits;
use crate::consensus::placement::membership;
use crate::consensus::replica::Replica;
use crate::wire::raft::v1::ElectionReason;

/// A voter that could lead.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Successor {
    /// The voter's Raft id.
    pub(crate) member: u64,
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
    /// The chosen voter did not take over in time, but another one did, which may not be fit.
    TakenByAnother,
    /// No voter took over in time.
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
        member: voter,
        node: seen.membership.get_node(&voter).map_or(NodeId(0), |node| node.node()),
        behind: seen.behind.get(&voter).copied(),
    };
    let fitness = replica.fitness.view();
    // In an idle group, a dead or hung voter lacks no entry.
    let rank = |voter: &u64| {
        let Successor { node, behind, .. } = successor(*voter);
        (!fitness.may_lead(node), behind.unwrap_or(u64::MAX))
    };
    let voters = seen
        .membership
        .voter_ids()
        .filter(|voter| *voter != replica.id.0 && fit(&successor(*voter)));
    let Some(chosen) = voters.min_by_key(rank) else {
        return HandOver::NoSuccessor;
    };
    let vote = || replica.raft.metrics().borrow_watched().vote;
    let before = vote();
    replica.timeline.begin_hand_over(reason);
    if transfer(replica, chosen).await {
        return HandOver::Done;
    }
    // Once a transfer has begun, the group serves nobody until an election ends. If none has
    // begun, even a voter that is not fit is better than that.
    let others = seen.membership.voter_ids().filter(|it| ![replica.id.0, chosen].contains(it));
    let other = others.min_by_key(rank);
    if let Some(other) = other.filter(|_| vote() == before) {
        tracing::warn!(group = %replica.group, "a voter did not take over, so another is asked");
        if transfer(replica, other).await {
            return HandOver::TakenByAnother;
        }
    }
    HandOver::NotTaken
}

/// Asks a voter to take over. Returns true if another replica leads before the deadline.
async fn transfer(replica: &Replica, voter: u64) -> bool {
    if replica.raft.trigger().transfer_leader(voter).await.is_err() {
        return false;
    }
    let led_by_another = |metrics: &openraft::RaftMetrics<crate::types::TypeConfig>| {
        metrics.current_leader.is_some_and(|leader| leader != replica.id.0)
    };
    let wait = replica.raft.wait(Some(limits::HAND_OVER_DEADLINE));
    wait.metrics(led_by_another, "leadership is handed over").await.is_ok()
}
