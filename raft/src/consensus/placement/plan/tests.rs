//! Runs plans to completion, and checks where the replicas end up.

mod balancing;
mod growth;

use super::*;
use crate::consensus::placement::directory::RecoveryEntry;
use skep_placement::ids::Generation;

const DATA: GroupId = GroupId(7);

fn nodes(zones: &[&str]) -> BTreeMap<NodeId, ObservedNode> {
    let seen = |zone: &&str| ObservedNode {
        zone: (*zone).to_owned(),
        state: NodeState::Active,
        alive: true,
        replicas: Load::default(),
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
                let member =
                    entry.members.iter_mut().find(|member| member.raft == raft).expect("a member");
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
        preferred_leader: None,
        avoided_voter: None,
        parity: 0,
        is_busy: true,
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
fn an_avoided_voter_is_replaced_if_the_zones_allow_it() {
    for (layout, group) in (0..729_usize).flat_map(|n| [(n, DATA), (n, GroupId::SYSTEM)]) {
        let zones = [1, 3, 9, 27, 81, 243].map(|unit| ["a", "b", "c"][layout / unit % 3]);
        let (nodes, mut entry) = (nodes(&zones), begun());
        settle(group, &mut entry, &nodes, &BTreeSet::new());
        let before = on(&entry, MemberRole::Voter);
        let (avoided, staying) = before.split_first().unwrap();
        let zone = |node: u64| &nodes[&NodeId(node)].zone;
        let crowd = |node| staying.iter().filter(|other| zone(**other) == zone(node)).count();
        let has_spare = (1..=6).any(|id| !before.contains(&id) && crowd(id) <= crowd(*avoided));
        entry.avoided_voter = Some(NodeId(*avoided));
        settle(group, &mut entry, &nodes, &BTreeSet::new());
        let after = on(&entry, MemberRole::Voter);
        assert_eq!(after.len(), before.len(), "{zones:?}");
        assert_eq!(after.contains(avoided), !has_spare, "{zones:?}");
    }
}

#[test]
fn voters_follow_the_parity_as_far_as_the_nodes_allow() {
    for (count, parity, voters) in [(4, 2, 3), (6, 2, 5), (6, 3, 5), (12, 3, 7), (12, 6, 7)] {
        for group in [DATA, GroupId::SYSTEM] {
            let mut entry = GroupEntry { parity, ..begun() };
            settle(group, &mut entry, &nodes(&vec!["a"; count]), &BTreeSet::new());
            assert_eq!(on(&entry, MemberRole::Voter).len(), voters, "{count} nodes, m = {parity}");
        }
    }
}

#[test]
fn a_group_that_shrinks_gives_up_its_unresponsive_voters() {
    let (mut nodes, mut entry) = (nodes(&["a"; 6]), GroupEntry { parity: 2, ..begun() });
    settle(DATA, &mut entry, &nodes, &BTreeSet::new());
    nodes.values_mut().take(2).for_each(|node| node.alive = false);
    entry.parity = 1;
    settle(DATA, &mut entry, &nodes, &BTreeSet::new());
    assert_eq!(on(&entry, MemberRole::Voter), [3, 4, 5]);
}

#[test]
fn groups_grow_to_their_size() {
    for (count, system, data) in [(1, 1, 1), (2, 2, 2), (3, 3, 3), (4, 3, 3), (5, 5, 3), (9, 5, 3)]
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
    entry.members.push(MemberEntry { raft: RaftId(2), node: NodeId(2), role: MemberRole::Voter });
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
    assert_eq!(settle(DATA, &mut entry, &one, &BTreeSet::new()), 0, "nobody can take its place");
}

#[test]
fn a_further_datasource_goes_to_the_nodes_with_fewer_replicas() {
    let (mut entry, mut five) = (begun(), nodes(&["a"; 5]));
    five.values_mut().take(3).for_each(|node| node.replicas.add(true, 2));
    settle(DATA, &mut entry, &five, &BTreeSet::new());
    assert_eq!(on(&entry, MemberRole::Voter), [1, 4, 5]);
}
