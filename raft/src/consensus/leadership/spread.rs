//! Spreads the leaders of the groups over the nodes, whenever the reconciler has nothing else to
//! do.
//!
//! A group's leadership moves only to a node that leads at least two fewer groups than the current
//! leader's node. Every move therefore makes the distribution more even, and moves cannot form a
//! cycle. The system group counts towards a node's load, the more the larger the cluster is, but
//! its leader is not moved. A [busy](crate::consensus::placement::load) group counts only the busy
//! ones.
//!
//! If an operator prefers a node that is fit to lead, the group moves there and nowhere else.

use std::collections::BTreeMap;
use std::sync::Arc;

use skep_metadata::wire::meta::v1::NodeState;
use skep_placement::ids::{GroupId, NodeId, RaftId};
use tokio::time::{Instant, timeout};

use super::hand_over::{HandOver, Successor, hand_over};
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::placement::directory::Directory;
use crate::consensus::placement::load::Load;
use crate::handle::FIRST_DATASOURCE;
use crate::wire::raft::v1::metadata_client::MetadataClient;
use crate::wire::raft::v1::{ElectionReason, HandOverRequest, MemberLag, ReplicaStatus};
use crate::workers::WorkerName;

/// A possible transfer of a group's leadership.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LeaderMove {
    pub(crate) group: GroupId,
    pub(crate) from: NodeId,
    pub(crate) to: NodeId,
    pub(crate) is_busy: bool,
}

/// The groups that each node leads.
pub(crate) type Leading = BTreeMap<NodeId, Load>;

impl LeaderMove {
    /// Returns how many more groups the leader's node leads than its successor's.
    fn gain(self, leading: &Leading) -> usize {
        let load = |node: NodeId| leading.get(&node).map_or(0, |it| it.seen_by(self.is_busy));
        load(self.from).saturating_sub(load(self.to))
    }
}

/// The recent history of moves. A move is made only after it has been possible for a while, so that
/// an unstable node does not become leader.
#[derive(Debug, Default)]
pub(crate) struct LeaderSpread {
    /// For each move, the time since which it has been possible without interruption.
    possible_since: BTreeMap<LeaderMove, Instant>,
    /// The time of each group's last attempted move.
    moved_at: BTreeMap<GroupId, Instant>,
    /// The number of moves that were still needed in the last round.
    pub(crate) moves_left: usize,
}

impl LeaderSpread {
    /// Makes at most one move, given the status of every group's leader. Returns true if it did.
    pub(crate) async fn step(
        &mut self,
        context: &Arc<Context>,
        leaders: &[ReplicaStatus],
        directory: &Directory,
    ) -> bool {
        let worker = context.workers.get(WorkerName::Leaders);
        let now = Instant::now();
        self.moved_at.retain(|_, at| at.elapsed() < limits::LEADER_MOVE_PAUSE);
        let mut possible = possible_moves(context, leaders, directory);
        let leading = weigh(context, leaders, directory, &mut possible);
        self.possible_since = possible
            .into_iter()
            .map(|one| (one, self.possible_since.get(&one).copied().unwrap_or(now)))
            .collect();
        let steady = self.possible_since.iter().filter(|(one, since)| {
            since.elapsed() >= context.options.spread_leaders_after
                && !self.moved_at.contains_key(&one.group)
        });
        let (ordered, others): (Vec<LeaderMove>, Vec<LeaderMove>) = self
            .possible_since
            .keys()
            .partition(|one| preferred(context, one.group) == Some(one.to));
        self.moves_left = ordered.len() + count_moves(others, leading.clone());
        let steady: Vec<LeaderMove> = steady.map(|(one, _)| *one).collect();
        let wanted = steady.iter().find(|one| preferred(context, one.group) == Some(one.to));
        let Some(chosen) = wanted.copied().or_else(|| best(steady.into_iter(), &leading)) else {
            return false;
        };
        if !worker.try_admit(1) {
            return false;
        }
        self.moved_at.insert(chosen.group, now);
        let LeaderMove { group, from, to, .. } = chosen;
        let has_moved = request(context, chosen).await == Some(true);
        if has_moved {
            tracing::info!(%group, %from, %to, "moved a leader");
            worker.done(1);
        } else {
            worker.failed(format!("node {to} did not take group {group} over from node {from}"));
        }
        has_moved
    }
}

/// Lists the moves to voters that are active, responsive and up to date.
fn possible_moves(
    context: &Context,
    leaders: &[ReplicaStatus],
    directory: &Directory,
) -> Vec<LeaderMove> {
    let offsets = context.clocks.offsets();
    let may_lead = |node: NodeId| {
        directory.nodes.get(&node).is_some_and(|node| node.state == NodeState::Active)
            && (node == context.options.node || offsets.may_lead(node))
            && is_fit(context, node)
    };
    let keeps_up = |lag: &&MemberLag| {
        lag.heard
            && u128::from(lag.silent_ms) <= context.options.election_timeout_min.as_millis()
            && lag.entries <= limits::SUCCESSOR_LAG_MAX
    };
    let mut moves = Vec::new();
    for leader in leaders {
        let (group, from) = (GroupId(leader.group), NodeId(leader.node));
        let fit = leader.nodes.iter().filter(|member| {
            leader.voters.contains(&member.raft_id)
                && leader.lags.iter().filter(keeps_up).any(|lag| lag.raft_id == member.raft_id)
                && may_lead(NodeId(member.node))
        });
        let fit: Vec<NodeId> = fit.map(|member| NodeId(member.node)).collect();
        let wanted = preferred(context, group).filter(|node| fit.contains(node));
        let is_allowed = |to: &NodeId| wanted.map_or(group != GroupId::SYSTEM, |node| node == *to);
        let targets = fit.into_iter().filter(|to| *to != from && is_allowed(to));
        let is_busy = is_busy(directory, group);
        moves.extend(targets.map(|to| LeaderMove { group, from, to, is_busy }));
    }
    moves
}

/// Counts the groups that each node leads. In a larger cluster, the groups that all users
/// share count several times, and moves that would only shift that weight are dropped.
fn weigh(
    context: &Context,
    leaders: &[ReplicaStatus],
    directory: &Directory,
    moves: &mut Vec<LeaderMove>,
) -> Leading {
    let mut leading = Leading::new();
    for leader in leaders {
        let is_busy = is_busy(directory, GroupId(leader.group));
        leading.entry(NodeId(leader.node)).or_default().add(is_busy, 1);
    }
    let leader_of = |group: GroupId| leaders.iter().find(|leader| leader.group == group.0);
    let nodes = leader_of(GroupId::SYSTEM).map_or(0, |system| system.nodes.len());
    let extra = nodes / limits::NODES_PER_SYSTEM_WEIGHT;
    if extra == 0 {
        return leading;
    }
    let common = GroupId::from(FIRST_DATASOURCE);
    leading.entry(context.options.node).or_default().add(true, extra);
    if let Some(leader) = leader_of(common) {
        leading.entry(NodeId(leader.node)).or_default().add(true, 1);
    }
    moves.retain(|one| {
        one.group != common || one.gain(&leading) > 2 || preferred(context, common) == Some(one.to)
    });
    leading
}

fn is_busy(directory: &Directory, group: GroupId) -> bool {
    directory.groups.get(&group).is_none_or(|entry| entry.is_busy)
}

/// Returns true unless a node would soon hand a group back because of its network or its disk.
fn is_fit(context: &Context, node: NodeId) -> bool {
    let fitness = context.fitness.view();
    fitness.may_lead(node) && fitness.compare_links(node).is_ge()
}

fn preferred(context: &Context, group: GroupId) -> Option<NodeId> {
    context.directory().groups.get(&group)?.preferred_leader
}

/// Returns the move that evens the load most. Busy groups come first.
pub(crate) fn best(
    moves: impl Iterator<Item = LeaderMove>,
    leading: &Leading,
) -> Option<LeaderMove> {
    moves.filter(|one| one.gain(leading) >= 2).max_by_key(|one| (one.is_busy, one.gain(leading)))
}

/// Counts the groups that [`best`] would move one after another.
fn count_moves(mut moves: Vec<LeaderMove>, mut leading: Leading) -> usize {
    let mut count = 0;
    while let Some(chosen) = best(moves.iter().copied(), &leading) {
        leading.entry(chosen.from).or_default().remove(chosen.is_busy);
        leading.entry(chosen.to).or_default().add(chosen.is_busy, 1);
        moves.retain(|one| one.group != chosen.group);
        count += 1;
    }
    count
}

/// Asks the leader to hand over. Returns `None` if it does not answer.
async fn request(
    context: &Context,
    LeaderMove { group, from, to, .. }: LeaderMove,
) -> Option<bool> {
    if from == context.options.node {
        return Some(serve(context, group, to).await);
    }
    let mut client = MetadataClient::new(context.peers.channel(from).ok()?);
    let envelope = Some(context.envelope(group, RaftId(0), RaftId(0)));
    let asked = client.hand_over(HandOverRequest { envelope, node: to.0 });
    Some(timeout(limits::CHANGE_DEADLINE, asked).await.ok()?.ok()?.into_inner().done)
}

/// Transfers the leadership of a group to another node, unless that node lags or its clock is too
/// far off for it to lead.
pub(crate) async fn serve(context: &Context, group: GroupId, to: NodeId) -> bool {
    let Some(replica) = context.replica(group).filter(|replica| replica.leads()) else {
        return false;
    };
    let may_lead = context.clocks.offsets().may_lead(to) && is_fit(context, to);
    let fit = |successor: &Successor| {
        successor.node == to && successor.behind.is_some_and(|lag| lag <= limits::SUCCESSOR_LAG_MAX)
    };
    let is_preferred = preferred(context, group) == Some(to);
    let reason = if is_preferred { ElectionReason::Preference } else { ElectionReason::Balance };
    may_lead && hand_over(&replica, reason, fit).await == HandOver::Done
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn leaders_become_even_with_the_fewest_moves() {
        for groups in 1..20_usize {
            let mut leading = vec![NodeId(1); groups];
            let choose = |leading: &[NodeId]| {
                let all = (0..).map(GroupId).zip(leading.to_vec()).flat_map(|(group, from)| {
                    [1, 2, 3].map(|to| LeaderMove { group, from, to: NodeId(to), is_busy: true })
                });
                let mut loads = Leading::new();
                leading.iter().for_each(|node| loads.entry(*node).or_default().add(true, 1));
                best(all, &loads)
            };
            for _ in 0..groups - groups.div_ceil(3) {
                let chosen = choose(&leading).unwrap();
                leading[usize::try_from(chosen.group.0).unwrap()] = chosen.to;
            }
            assert_eq!(choose(&leading), None, "{leading:?}");
        }
    }
}
