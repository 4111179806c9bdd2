//! Chooses the replicas that move so that all nodes have about the same number. No I/O.
//!
//! A move only adds a voter. The group then has one too many, and the [plan](super::plan) retires
//! the one on the fullest node of the most crowded zone. So nobody has to remember a move, and a
//! group never has fewer voters than before.
//!
//! Invariant: a replica moves only to a node with at least two fewer, so the moves come to an end.
//! A [busy](super::load) group counts only the busy replicas for that.

use std::collections::{BTreeMap, BTreeSet};

use skep_metadata::wire::meta::v1::NodeState;
use skep_placement::ids::{GroupId, NodeId};

use super::directory::GroupEntry;
use super::plan::{ObservedNode, surplus_voter};

/// Returns the next moves, at most one for each group and each receiving node. All `groups` must
/// match their records. Spare groups wait for the busy ones, whose moves would upset their balance.
pub(super) fn moves(
    groups: &BTreeMap<GroupId, GroupEntry>,
    mut nodes: BTreeMap<NodeId, ObservedNode>,
    has_room: impl Fn(GroupId, NodeId) -> bool,
) -> BTreeMap<GroupId, NodeId> {
    nodes.retain(|_, node| node.alive && node.state == NodeState::Active);
    let busy = moves_among(true, groups, nodes.clone(), &has_room);
    if busy.is_empty() { moves_among(false, groups, nodes, has_room) } else { busy }
}

/// Returns the moves of either the busy or the spare groups.
fn moves_among(
    is_busy: bool,
    groups: &BTreeMap<GroupId, GroupEntry>,
    mut nodes: BTreeMap<NodeId, ObservedNode>,
    has_room: impl Fn(GroupId, NodeId) -> bool,
) -> BTreeMap<GroupId, NodeId> {
    let mut targets: Vec<NodeId> = nodes.keys().copied().collect();
    targets.sort_by_key(|node| nodes[node].replicas.seen_by(is_busy));
    let mut moves = BTreeMap::<GroupId, NodeId>::new();
    let fullest = targets.last().map_or(0, |node| nodes[node].replicas.seen_by(is_busy));
    targets.retain(|node| nodes[node].replicas.seen_by(is_busy) + 2 <= fullest);
    for to in targets {
        let usable: BTreeMap<_, _> = nodes.iter().map(|(id, node)| (*id, node)).collect();
        // Of equal moves, that of the newest group is made, because it is likely to be smallest.
        let best = groups
            .iter()
            .filter(|(group, _)| **group != GroupId::SYSTEM && !moves.contains_key(*group))
            .filter(|(_, entry)| entry.is_busy == is_busy)
            .filter_map(|(group, entry)| Some((*group, relieved(*group, entry, to, &usable)?)))
            .filter(|(group, _)| has_room(*group, to))
            .max_by_key(|(group, from)| (usable[from].replicas.seen_by(is_busy), *group));
        let Some((group, from)) = best else { continue };
        nodes.entry(from).and_modify(|node| node.replicas.remove(is_busy));
        nodes.entry(to).and_modify(|node| node.replicas.add(is_busy, 1));
        moves.insert(group, to);
    }
    moves
}

/// Returns the node that would lose its replica if `to` got one, provided that this is a gain.
fn relieved(
    group: GroupId,
    entry: &GroupEntry,
    to: NodeId,
    usable: &BTreeMap<NodeId, &ObservedNode>,
) -> Option<NodeId> {
    let count = |node: &ObservedNode| node.replicas.seen_by(entry.is_busy);
    let least = count(usable[&to]) + 2;
    let is_fuller = |node: &NodeId| usable.get(node).is_some_and(|it| count(it) >= least);
    if !entry.members.iter().any(|member| is_fuller(&member.node)) {
        return None;
    }
    let mut voters: BTreeSet<NodeId> = entry.members.iter().map(|member| member.node).collect();
    let is_whole = voters.iter().all(|node| usable.contains_key(node));
    if !is_whole || entry.avoided_voter == Some(to) || !voters.insert(to) {
        return None;
    }
    surplus_voter(group, entry, &voters, usable).filter(is_fuller)
}
