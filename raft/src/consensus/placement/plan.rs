//! Decides which nodes should hold a group's replicas, and the next action towards that. No I/O.
//!
//! A group's record in the system group lists its intended members and roles. The group's Raft
//! membership lists the actual ones. One thing changes at a time: first the record, then the
//! membership, and finally departed members are dropped from the record.

use std::collections::{BTreeMap, BTreeSet};

use skep_metadata::wire::meta::v1::{MemberRole, NodeState};
use skep_placement::ids::{GroupId, NodeId, RaftId};

use super::directory::{GroupEntry, MemberEntry};
use super::load::Load;
use super::voter_count::voters_for_parity;

/// A node as the reconciler sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ObservedNode {
    pub(crate) zone: String,
    pub(crate) state: NodeState,
    /// True if the node answered recently, so that it may be assigned a replica.
    pub(crate) alive: bool,
    /// The datasources' groups that have a replica on the node and will keep it.
    pub(crate) replicas: Load,
}

/// The observed state of a group, as opposed to its record.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ObservedGroup {
    /// The voters in the actual Raft membership.
    pub(crate) voters: BTreeSet<RaftId>,
    pub(crate) learners: BTreeSet<RaftId>,
    /// True if the membership is committed and not joint.
    pub(crate) settled: bool,
    /// The placements that are not yet members, because their nodes have not started them.
    pub(crate) waiting: BTreeSet<RaftId>,
    /// The members that have not answered for so long that a voter should be replaced.
    pub(crate) silent: BTreeSet<RaftId>,
}

/// The next action for a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ReconcileAction {
    /// No action is needed or possible now.
    Nothing,
    /// Assign a placement to a node.
    Place(NodeId, MemberRole),
    /// Change a member's intended role.
    SetRole(RaftId, MemberRole),
    /// Drop a departed member from the record.
    Forget(RaftId),
    /// Ask the leader to move the membership one step towards the record.
    Change,
    /// End the recovery of a group that has regrown, so that older replicas can be removed.
    FinishRecovery,
}

impl ReconcileAction {
    /// Updates the nodes' numbers of replicas as this action in a datasource's group will.
    pub(super) fn count_replicas(
        self,
        entry: &GroupEntry,
        nodes: &mut BTreeMap<NodeId, ObservedNode>,
    ) {
        if let Self::Place(node, _) = self {
            nodes.entry(node).and_modify(|node| node.replicas.add(entry.is_busy, 1));
        } else if let Self::SetRole(raft, MemberRole::Leaving) = self
            && let Some(member) = entry.member(raft)
        {
            nodes.entry(member.node).and_modify(|node| node.replicas.remove(entry.is_busy));
        }
    }
}

/// Decides the next action for a group.
pub(crate) fn plan(
    group: GroupId,
    entry: &GroupEntry,
    seen: &ObservedGroup,
    nodes: &BTreeMap<NodeId, ObservedNode>,
) -> ReconcileAction {
    // Drop departed members first, so that their nodes can get new placements.
    let left = entry.members.iter().find(|member| {
        member.role == MemberRole::Leaving
            && seen.settled
            && !seen.voters.contains(&member.raft)
            && !seen.learners.contains(&member.raft)
    });
    if let Some(member) = left {
        return ReconcileAction::Forget(member.raft);
    }
    if let Some(member) = entry.members.iter().find(|member| is_lost(group, member, entry, seen)) {
        return ReconcileAction::SetRole(member.raft, MemberRole::Leaving);
    }
    if !agrees(entry, seen) {
        return ReconcileAction::Change;
    }
    let voters = choose_voters(group, entry, seen, nodes);
    match next_change(group, entry, nodes, &voters) {
        ReconcileAction::Nothing if entry.recovery.is_some() && seen.waiting.is_empty() => {
            ReconcileAction::FinishRecovery
        }
        // A working voter stays until its successor has started, which may never happen.
        ReconcileAction::SetRole(raft, MemberRole::Leaving)
            if group != GroupId::SYSTEM && awaits_successor(raft, entry, seen, nodes) =>
        {
            ReconcileAction::Change
        }
        action => action,
    }
}

/// Returns true if `voter` could go on voting, and another placement has not started yet.
fn awaits_successor(
    voter: RaftId,
    entry: &GroupEntry,
    seen: &ObservedGroup,
    nodes: &BTreeMap<NodeId, ObservedNode>,
) -> bool {
    let node = entry.member(voter).and_then(|member| nodes.get(&member.node));
    !seen.waiting.is_empty()
        && seen.voters.contains(&voter)
        && node.is_some_and(|node| node.alive && node.state == NodeState::Active)
}

/// Returns true if a node has failed to start its placement in time, or fell silent before it had
/// caught up with a datasource. Learners of the system group are exempt: they were promised to
/// joining nodes and block nothing.
fn is_lost(group: GroupId, member: &MemberEntry, entry: &GroupEntry, seen: &ObservedGroup) -> bool {
    let promised = group == GroupId::SYSTEM && member.role == MemberRole::Learner;
    let catches_up = group != GroupId::SYSTEM && seen.learners.contains(&member.raft);
    member.role != MemberRole::Leaving
        && !promised
        && (seen.waiting.contains(&member.raft) || catches_up)
        && seen.silent.contains(&member.raft)
        && entry
            .members
            .iter()
            .any(|other| other.role == MemberRole::Voter && seen.voters.contains(&other.raft))
}

/// Returns true if the membership matches the record, ignoring placements that have not started.
fn agrees(entry: &GroupEntry, seen: &ObservedGroup) -> bool {
    let begun = |member: &&MemberEntry| !seen.waiting.contains(&member.raft);
    let in_role = |role| {
        entry
            .members
            .iter()
            .filter(begun)
            .filter(move |member| member.role == role)
            .map(|member| member.raft)
    };
    let voters: BTreeSet<RaftId> = in_role(MemberRole::Voter).collect();
    let learners: BTreeSet<RaftId> = in_role(MemberRole::Learner).collect();
    seen.settled && seen.voters == voters && seen.learners == learners
}

/// Chooses the nodes that should vote. Keeps healthy voters and spreads the rest across zones.
fn choose_voters(
    group: GroupId,
    entry: &GroupEntry,
    seen: &ObservedGroup,
    nodes: &BTreeMap<NodeId, ObservedNode>,
) -> BTreeSet<NodeId> {
    let active: BTreeMap<NodeId, &ObservedNode> = nodes
        .iter()
        .filter(|(_, node)| node.state == NodeState::Active)
        .map(|(id, node)| (*id, node))
        .collect();
    let count = voters_for_parity(group, active.len(), entry.parity);
    let voting = |member: &&MemberEntry| {
        member.role == MemberRole::Voter && active.contains_key(&member.node)
    };
    let (silent, mut kept): (Vec<&MemberEntry>, Vec<&MemberEntry>) =
        entry.members.iter().filter(voting).partition(|member| seen.silent.contains(&member.raft));
    kept.sort_by_key(|member| member.raft);
    let mut chosen: BTreeSet<NodeId> = kept.iter().map(|member| member.node).collect();
    while chosen.len() > count {
        // A smaller group that kept its unresponsive voters could be left without a quorum.
        let unresponsive = chosen.iter().copied().find(|node| !nodes[node].alive);
        let surplus = unresponsive.or_else(|| surplus_voter(group, entry, &chosen, &active));
        let Some(surplus) = surplus else { break };
        chosen.remove(&surplus);
    }
    let may_join = |node: &NodeId, seen: &ObservedNode| {
        seen.alive && entry.on(*node).is_none_or(|member| member.role == MemberRole::Learner)
    };
    // Only voters can lead, so place a datasource's voters on the nodes with the fewest replicas.
    // The count is halved and rounded down, so that a node with one replica ties with a node that
    // has none. The two datasources that every cluster starts with then get the same nodes.
    let load = |node: NodeId| replicas_on(group, entry, &nodes[&node]) / 2;
    while chosen.len() < count {
        let candidates =
            active.iter().filter(|(id, node)| !chosen.contains(id) && may_join(id, node));
        let Some(best) = candidates
            .map(|(id, _)| *id)
            .min_by_key(|id| (chosen_in_zone(&chosen, &active, *id), load(*id), *id))
        else {
            break;
        };
        chosen.insert(best);
    }
    // A silent voter stays until another node can replace it.
    for member in silent {
        if chosen.len() < count {
            chosen.insert(member.node);
        }
    }
    let before = chosen.clone();
    if let Some(crowded) = surplus_voter(group, entry, &chosen, &active) {
        spread(crowded, &mut chosen, &active, may_join);
    }
    // Replace the voter that an operator wants to avoid only if no other change is needed.
    let is_steady = chosen == before && entry.members.iter().filter(voting).count() == count;
    if let Some(avoided) = entry.avoided_voter.filter(|_| is_steady) {
        replace(avoided, &mut chosen, &active, may_join);
    }
    chosen
}

/// Replaces a voter, unless the voters would then be spread less evenly over the zones.
fn replace(
    avoided: NodeId,
    chosen: &mut BTreeSet<NodeId>,
    active: &BTreeMap<NodeId, &ObservedNode>,
    may_join: impl Fn(&NodeId, &ObservedNode) -> bool,
) {
    if chosen.remove(&avoided) {
        let others = active.iter().filter(|(id, node)| !chosen.contains(id) && may_join(id, node));
        let candidates = others.map(|(id, _)| *id).chain([avoided]);
        let best =
            candidates.min_by_key(|id| (chosen_in_zone(chosen, active, *id), *id == avoided));
        chosen.extend(best);
    }
}

/// Moves one voter from a crowded zone to an emptier one, if that strictly improves the balance.
fn spread(
    crowded: NodeId,
    chosen: &mut BTreeSet<NodeId>,
    active: &BTreeMap<NodeId, &ObservedNode>,
    may_join: impl Fn(&NodeId, &ObservedNode) -> bool,
) {
    let here = chosen_in_zone(chosen, active, crowded);
    let candidates = active.iter().filter(|(id, node)| !chosen.contains(id) && may_join(id, node));
    let best = candidates.map(|(id, _)| (chosen_in_zone(chosen, active, *id), *id)).min();
    if let Some((there, candidate)) = best
        && there + 2 <= here
    {
        chosen.remove(&crowded);
        chosen.insert(candidate);
    }
}

/// Returns the number of a node's replicas that a group tries to avoid.
fn replicas_on(group: GroupId, entry: &GroupEntry, node: &ObservedNode) -> usize {
    if group == GroupId::SYSTEM { 0 } else { node.replicas.seen_by(entry.is_busy) }
}

/// Counts the chosen nodes in a node's zone.
fn chosen_in_zone(
    chosen: &BTreeSet<NodeId>,
    active: &BTreeMap<NodeId, &ObservedNode>,
    node: NodeId,
) -> usize {
    let zone = |node: NodeId| active.get(&node).map(|node| node.zone.as_str());
    chosen.iter().filter(|other| zone(**other) == zone(node)).count()
}

/// Returns the voter that a group can best do without. It is in the zone with the most voters.
/// Within that, an operator's wishes count first, then the most replicas, then the highest id.
pub(super) fn surplus_voter(
    group: GroupId,
    entry: &GroupEntry,
    chosen: &BTreeSet<NodeId>,
    active: &BTreeMap<NodeId, &ObservedNode>,
) -> Option<NodeId> {
    chosen.iter().copied().max_by_key(|node| {
        let wishes = (Some(*node) == entry.avoided_voter, Some(*node) != entry.preferred_leader);
        let replicas = replicas_on(group, entry, active[node]);
        (chosen_in_zone(chosen, active, *node), wishes, replicas, *node)
    })
}

/// Returns the first change that the record needs. Additions come before removals.
fn next_change(
    group: GroupId,
    entry: &GroupEntry,
    nodes: &BTreeMap<NodeId, ObservedNode>,
    voters: &BTreeSet<NodeId>,
) -> ReconcileAction {
    let role_wanted = |node: NodeId| {
        let state = nodes.get(&node).map(|node| node.state);
        if voters.contains(&node) {
            Some(MemberRole::Voter)
        } else if group == GroupId::SYSTEM
            && matches!(state, Some(NodeState::Active | NodeState::Draining))
        {
            Some(MemberRole::Learner)
        } else {
            None
        }
    };
    for (node, seen) in nodes {
        match (role_wanted(*node), entry.on(*node)) {
            // An unresponsive node could not start the placement.
            (Some(role), None) if seen.alive => return ReconcileAction::Place(*node, role),
            (Some(role @ MemberRole::Voter), Some(member)) if member.role != role => {
                return if member.role == MemberRole::Leaving {
                    ReconcileAction::Nothing
                } else {
                    ReconcileAction::SetRole(member.raft, role)
                };
            }
            _ => {}
        }
    }
    // Unresponsive voters leave first, so that no step on the way costs the quorum.
    let mut members = entry.members.clone();
    members.sort_by_key(|member| nodes.get(&member.node).is_some_and(|node| node.alive));
    for member in &members {
        let wanted = role_wanted(member.node).unwrap_or(MemberRole::Leaving);
        if member.role == MemberRole::Leaving || member.role == wanted {
            continue;
        }
        // Never demote the last voter: the record would describe a group without voters.
        let other_voter = entry
            .members
            .iter()
            .any(|other| other.role == MemberRole::Voter && other.raft != member.raft);
        if member.role != MemberRole::Voter || other_voter {
            return ReconcileAction::SetRole(member.raft, wanted);
        }
    }
    ReconcileAction::Nothing
}

#[cfg(test)]
mod tests;
