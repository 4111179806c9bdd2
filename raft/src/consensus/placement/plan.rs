//! Decides which nodes should hold a group's replicas, and the next action towards that. No I/O.
//!
//! A group's record in the system group lists its intended members and roles. The group's Raft
//! membership lists the actual ones. One thing changes at a time: first the record, then the
//! membership, and finally departed members are dropped from the record.

use std::collections::{BTreeMap, BTreeSet};

use skep_metadata::wire::meta::v1::{MemberRole, NodeState};
use skep_placement::ids::{GroupId, NodeId, RaftId};

use super::directory::{GroupEntry, MemberEntry};
use crate::consensus::limits;

/// A node as the reconciler sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ObservedNode {
    pub(crate) zone: String,
    pub(crate) state: NodeState,
    /// True if the node answered recently, so that it may be assigned a replica.
    pub(crate) alive: bool,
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
    /// The members that have been silent for longer than a voter may be.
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

/// Returns the number of voters for a cluster size: the largest odd number within the group's
/// limit, except that two nodes both vote.
fn voters_wanted(group: GroupId, nodes: usize) -> usize {
    let most = if group == GroupId::SYSTEM {
        limits::SYSTEM_VOTERS_MAX
    } else {
        limits::DATASOURCE_VOTERS_MAX
    };
    match nodes.min(most) {
        2 => 2,
        count if count.is_multiple_of(2) => count.saturating_sub(1),
        count => count,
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
        action => action,
    }
}

/// Returns true if a node has failed to start its placement in time. Learners of the system group
/// are exempt: they were promised to joining nodes and block nothing.
fn is_lost(group: GroupId, member: &MemberEntry, entry: &GroupEntry, seen: &ObservedGroup) -> bool {
    let promised = group == GroupId::SYSTEM && member.role == MemberRole::Learner;
    member.role != MemberRole::Leaving
        && !promised
        && seen.waiting.contains(&member.raft)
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
    let count = voters_wanted(group, active.len());
    let voting = |member: &&MemberEntry| {
        member.role == MemberRole::Voter && active.contains_key(&member.node)
    };
    let (silent, mut kept): (Vec<&MemberEntry>, Vec<&MemberEntry>) =
        entry.members.iter().filter(voting).partition(|member| seen.silent.contains(&member.raft));
    kept.sort_by_key(|member| member.raft);
    let mut chosen: BTreeSet<NodeId> = kept.iter().map(|member| member.node).collect();
    while chosen.len() > count {
        let Some(crowded) = most_crowded(&chosen, &active) else { break };
        chosen.remove(&crowded);
    }
    let may_join = |node: &NodeId, seen: &ObservedNode| {
        seen.alive && entry.on(*node).is_none_or(|member| member.role == MemberRole::Learner)
    };
    while chosen.len() < count {
        let candidates =
            active.iter().filter(|(id, node)| !chosen.contains(id) && may_join(id, node));
        let Some(best) = candidates
            .map(|(id, _)| *id)
            .min_by_key(|id| (chosen_in_zone(&chosen, &active, *id), *id))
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
    spread(&mut chosen, &active, may_join);
    chosen
}

/// Moves one voter from a crowded zone to an emptier one, if that strictly improves the balance.
fn spread(
    chosen: &mut BTreeSet<NodeId>,
    active: &BTreeMap<NodeId, &ObservedNode>,
    may_join: impl Fn(&NodeId, &ObservedNode) -> bool,
) {
    let Some(crowded) = most_crowded(chosen, active) else { return };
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

/// Counts the chosen nodes in a node's zone.
fn chosen_in_zone(
    chosen: &BTreeSet<NodeId>,
    active: &BTreeMap<NodeId, &ObservedNode>,
    node: NodeId,
) -> usize {
    let zone = |node: NodeId| active.get(&node).map(|node| node.zone.as_str());
    chosen.iter().filter(|other| zone(**other) == zone(node)).count()
}

/// Returns the newest chosen node in the zone that has the most chosen nodes.
fn most_crowded(
    chosen: &BTreeSet<NodeId>,
    active: &BTreeMap<NodeId, &ObservedNode>,
) -> Option<NodeId> {
    chosen.iter().copied().max_by_key(|node| (chosen_in_zone(chosen, active, *node), *node))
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
    for member in &entry.members {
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
mod tests {
    use super::*;
    use crate::consensus::placement::directory::RecoveryEntry;
    use skep_placement::ids::Generation;

    const DATA: GroupId = GroupId(7);

    fn nodes(zones: &[&str]) -> BTreeMap<NodeId, ObservedNode> {
        let seen = |zone: &&str| ObservedNode {
            zone: (*zone).to_owned(),
            state: NodeState::Active,
            alive: true,
        };
        (1..).map(NodeId).zip(zones.iter().map(seen)).collect()
    }

    /// Runs the plan to completion, as the reconciler and an ideal leader would.
    fn settle(
        group: GroupId,
        entry: &mut GroupEntry,
        nodes: &BTreeMap<NodeId, ObservedNode>,
        silent: &BTreeSet<RaftId>,
    ) -> usize {
        let mut next_raft = entry.members.iter().map(|member| member.raft.0).max().unwrap_or(0) + 1;
        let in_role = |entry: &GroupEntry, role| {
            entry
                .members
                .iter()
                .filter(|member| member.role == role)
                .map(|member| member.raft)
                .collect()
        };
        let mut seen = ObservedGroup {
            voters: in_role(entry, MemberRole::Voter),
            learners: in_role(entry, MemberRole::Learner),
            settled: true,
            silent: silent.clone(),
            waiting: BTreeSet::new(),
        };
        for steps in 0..200 {
            match plan(group, entry, &seen, nodes) {
                ReconcileAction::Nothing => return steps,
                ReconcileAction::Place(node, role) => {
                    assert!(entry.on(node).is_none(), "one placement per node");
                    entry.members.push(MemberEntry { raft: RaftId(next_raft), node, role });
                    next_raft += 1;
                }
                ReconcileAction::SetRole(raft, role) => {
                    let member = entry
                        .members
                        .iter_mut()
                        .find(|member| member.raft == raft)
                        .expect("a member");
                    assert_ne!(member.role, role, "a change changes something");
                    member.role = role;
                }
                ReconcileAction::Forget(raft) => entry.members.retain(|member| member.raft != raft),
                ReconcileAction::FinishRecovery => entry.recovery = None,
                ReconcileAction::Change => {
                    seen.voters = in_role(entry, MemberRole::Voter);
                    seen.learners = in_role(entry, MemberRole::Learner);
                    assert!(!seen.voters.is_empty(), "the group has no voters");
                }
            }
        }
        panic!("it never settles: {entry:?}");
    }

    fn begun() -> GroupEntry {
        let first = MemberEntry { raft: RaftId(1), node: NodeId(1), role: MemberRole::Voter };
        GroupEntry {
            generation: Generation(1),
            bootstrap: RaftId(1),
            members: vec![first],
            recovery: None,
        }
    }

    fn on(entry: &GroupEntry, role: MemberRole) -> Vec<u64> {
        let mut found: Vec<u64> = entry
            .members
            .iter()
            .filter(|member| member.role == role)
            .map(|member| member.node.0)
            .collect();
        found.sort_unstable();
        found
    }

    #[test]
    fn groups_grow_to_their_size() {
        for (count, system, data) in
            [(1, 1, 1), (2, 2, 2), (3, 3, 3), (4, 3, 3), (5, 5, 3), (9, 5, 3)]
        {
            let zones = vec!["a"; count];
            let mut entry = begun();
            settle(GroupId::SYSTEM, &mut entry, &nodes(&zones), &BTreeSet::new());
            assert_eq!(
                on(&entry, MemberRole::Voter).len(),
                system,
                "voters of the system group on {count} nodes"
            );
            assert_eq!(
                on(&entry, MemberRole::Learner).len(),
                count - system,
                "all others are learners"
            );
            let mut entry = begun();
            settle(DATA, &mut entry, &nodes(&zones), &BTreeSet::new());
            assert_eq!(
                on(&entry, MemberRole::Voter).len(),
                data,
                "voters of a datasource on {count} nodes"
            );
            assert_eq!(entry.members.len(), data, "and nobody else");
        }
    }

    #[test]
    fn voters_spread_over_zones() {
        let mut entry = begun();
        settle(DATA, &mut entry, &nodes(&["a", "a", "a"]), &BTreeSet::new());
        let grown = nodes(&["a", "a", "a", "b", "c"]);
        settle(DATA, &mut entry, &grown, &BTreeSet::new());
        assert_eq!(on(&entry, MemberRole::Voter), vec![1, 4, 5], "one per zone");
    }

    #[test]
    fn a_silent_voter_is_replaced_if_possible() {
        let mut entry = begun();
        let mut three = nodes(&["a", "a", "a"]);
        settle(DATA, &mut entry, &three, &BTreeSet::new());
        let silent: BTreeSet<RaftId> =
            entry.on(NodeId(2)).map(|member| member.raft).into_iter().collect();
        three.get_mut(&NodeId(2)).expect("a node").alive = false;
        settle(DATA, &mut entry, &three, &silent);
        assert_eq!(on(&entry, MemberRole::Voter), vec![1, 2, 3], "nobody can take its place");
        let mut four = nodes(&["a", "a", "a", "a"]);
        four.get_mut(&NodeId(2)).expect("a node").alive = false;
        settle(DATA, &mut entry, &four, &silent);
        assert_eq!(on(&entry, MemberRole::Voter), vec![1, 3, 4], "the fourth node does");
    }

    #[test]
    fn draining_and_removed_nodes_lose_their_places() {
        let mut entry = begun();
        let mut four = nodes(&["a", "a", "a", "a"]);
        settle(GroupId::SYSTEM, &mut entry, &four, &BTreeSet::new());
        four.get_mut(&NodeId(1)).expect("a node").state = NodeState::Draining;
        settle(GroupId::SYSTEM, &mut entry, &four, &BTreeSet::new());
        assert_eq!(on(&entry, MemberRole::Voter), vec![2, 3, 4], "a draining node does not vote");
        assert_eq!(on(&entry, MemberRole::Learner), vec![1], "it remains a learner");
        four.get_mut(&NodeId(1)).expect("a node").state = NodeState::Removed;
        settle(GroupId::SYSTEM, &mut entry, &four, &BTreeSet::new());
        assert!(entry.on(NodeId(1)).is_none(), "a removed node is dropped");
    }

    #[test]
    fn an_unstarted_placement_blocks_nothing() {
        let late = MemberEntry { raft: RaftId(2), node: NodeId(2), role: MemberRole::Learner };
        let mut entry = begun();
        entry.members.push(late);
        let mut seen = ObservedGroup {
            voters: BTreeSet::from([RaftId(1)]),
            settled: true,
            ..ObservedGroup::default()
        };
        seen.waiting.insert(RaftId(2));
        let mut three = nodes(&["a", "a", "a"]);
        three.get_mut(&NodeId(2)).expect("a node").alive = false;
        assert_eq!(
            plan(GroupId::SYSTEM, &entry, &seen, &three),
            ReconcileAction::Place(NodeId(3), MemberRole::Voter),
            "another node is placed meanwhile"
        );
        seen.silent.insert(RaftId(2));
        assert_eq!(
            plan(GroupId::SYSTEM, &entry, &seen, &three),
            ReconcileAction::Place(NodeId(3), MemberRole::Voter),
            "a joining node keeps its placement"
        );
        assert_eq!(
            plan(DATA, &entry, &seen, &three),
            ReconcileAction::SetRole(RaftId(2), MemberRole::Leaving),
            "other unstarted placements are dropped"
        );
    }

    #[test]
    fn a_recovery_ends_when_the_group_has_grown() {
        let mut entry = begun();
        entry.recovery = Some(RecoveryEntry { from: RaftId(9), to: RaftId(1) });
        let mut three = nodes(&["a", "a", "a"]);
        three.get_mut(&NodeId(3)).expect("a node").alive = false;
        let mut seen = ObservedGroup {
            voters: BTreeSet::from([RaftId(1)]),
            settled: true,
            ..ObservedGroup::default()
        };
        assert_eq!(
            plan(DATA, &entry, &seen, &three),
            ReconcileAction::Place(NodeId(2), MemberRole::Voter),
            "first it grows"
        );
        entry.members.push(MemberEntry {
            raft: RaftId(2),
            node: NodeId(2),
            role: MemberRole::Voter,
        });
        seen.waiting.insert(RaftId(2));
        assert_eq!(
            plan(DATA, &entry, &seen, &three),
            ReconcileAction::Nothing,
            "an unstarted placement has no data yet"
        );
        seen.waiting.clear();
        assert_eq!(plan(DATA, &entry, &seen, &three), ReconcileAction::Change, "then it votes");
        seen.voters.insert(RaftId(2));
        assert_eq!(
            plan(DATA, &entry, &seen, &three),
            ReconcileAction::FinishRecovery,
            "as far as it can grow"
        );
        entry.recovery = None;
        assert_eq!(plan(DATA, &entry, &seen, &three), ReconcileAction::Nothing, "once");
    }

    #[test]
    fn an_only_voter_stays_until_another_votes() {
        let mut entry = begun();
        let mut one = nodes(&["a"]);
        one.get_mut(&NodeId(1)).expect("a node").state = NodeState::Draining;
        assert_eq!(
            settle(DATA, &mut entry, &one, &BTreeSet::new()),
            0,
            "nobody can take its place"
        );
    }
}
