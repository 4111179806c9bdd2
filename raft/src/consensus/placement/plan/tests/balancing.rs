//! Runs the plans of many groups together with the moves that balance them.

use super::*;
use crate::consensus::placement::balance::moves;

pub(super) type Groups = BTreeMap<GroupId, GroupEntry>;
pub(super) type Nodes = BTreeMap<NodeId, ObservedNode>;

pub(super) fn recount(groups: &Groups, nodes: &mut Nodes) {
    for (id, node) in nodes {
        node.replicas = Load::default();
        for entry in groups.values().filter(|entry| entry.on(*id).is_some()) {
            node.replicas.add(entry.is_busy, 1);
        }
    }
}

pub(super) fn add_voter(entry: &mut GroupEntry, node: NodeId) -> RaftId {
    let raft = RaftId(entry.members.iter().map(|member| member.raft.0).max().unwrap() + 1);
    entry.members.push(MemberEntry { raft, node, role: MemberRole::Voter });
    raft
}

/// Settles all groups and moves replicas until no move is left. Returns the number of moves.
fn level_out(groups: &mut Groups, nodes: &mut Nodes) -> usize {
    let (ids, mut moved) = (groups.keys().copied().collect::<Vec<_>>(), 0);
    for _ in 0..500 {
        for group in &ids {
            recount(groups, nodes);
            settle(*group, groups.get_mut(group).unwrap(), nodes, &BTreeSet::new());
        }
        recount(groups, nodes);
        let wave = moves(groups, nodes.clone(), |_, _| true);
        if wave.is_empty() {
            return moved;
        }
        moved += wave.len();
        for (group, node) in wave {
            add_voter(groups.get_mut(&group).unwrap(), node);
        }
    }
    panic!("the moves never end: {groups:?}");
}

pub(super) fn on_three_nodes(count: u64, parity: u32) -> Groups {
    let mut groups: Groups =
        (1..=count).map(|id| (GroupId(id), GroupEntry { parity, ..begun() })).collect();
    assert_eq!(level_out(&mut groups, &mut nodes(&["a"; 3])), 0);
    groups
}

fn difference<'a>(nodes: impl Iterator<Item = &'a ObservedNode>) -> usize {
    let counts: BTreeSet<usize> = nodes.map(|node| node.replicas.all).collect();
    counts.last().unwrap() - counts.first().unwrap()
}

#[test]
fn replicas_level_out_after_growth_and_after_a_drain() {
    for (count, parity) in [(2, 1), (2, 3), (9, 1), (9, 2), (13, 3), (30, 1)] {
        for size in [4, 5, 7, 12] {
            let (mut groups, mut nodes) = (on_three_nodes(count, parity), nodes(&vec!["a"; size]));
            level_out(&mut groups, &mut nodes);
            assert!(difference(nodes.values()) <= 1, "{nodes:?}");
            nodes.get_mut(&NodeId(1)).unwrap().state = NodeState::Draining;
            level_out(&mut groups, &mut nodes);
            assert_eq!(nodes[&NodeId(1)].replicas.all, 0);
            assert!(difference(nodes.values().skip(1)) <= 1, "{nodes:?}");
            let wanted = voters_for_parity(DATA, size - 1, parity);
            assert!(groups.values().all(|entry| entry.members.len() == wanted));
        }
    }
}

#[test]
fn a_new_node_gets_its_share_and_nothing_else_moves() {
    assert_eq!(level_out(&mut on_three_nodes(12, 1), &mut nodes(&["a"; 4])), 9);
}

#[test]
fn moves_keep_a_voter_in_every_zone() {
    for layout in 0..81_usize {
        let more = [1, 3, 9, 27].map(|unit| ["a", "b", "c"][layout / unit % 3]);
        let mut nodes = nodes(&[&["a", "b", "c"][..], &more[..]].concat());
        let mut groups = on_three_nodes(9, 1);
        level_out(&mut groups, &mut nodes);
        for zone in ["a", "b", "c"] {
            let is_there = |member: &MemberEntry| nodes[&member.node].zone == zone;
            assert!(groups.values().all(|entry| entry.members.iter().any(is_there)), "{more:?}");
            assert!(difference(nodes.values().filter(|node| node.zone == zone)) <= 1, "{more:?}");
        }
    }
}

#[test]
fn moves_respect_the_wishes_of_an_operator() {
    let (mut groups, mut nodes) = (on_three_nodes(8, 1), nodes(&["a"; 5]));
    for entry in groups.values_mut() {
        (entry.preferred_leader, entry.avoided_voter) = (Some(NodeId(3)), Some(NodeId(4)));
    }
    level_out(&mut groups, &mut nodes);
    assert_eq!([3, 4, 5].map(|id| nodes[&NodeId(id)].replicas.all), [8, 0, 5]);
}

#[test]
fn nothing_moves_to_a_full_node_or_while_a_node_concerned_is_down() {
    let (groups, mut nodes) = (on_three_nodes(8, 1), nodes(&["a"; 4]));
    recount(&groups, &mut nodes);
    assert_eq!(moves(&groups, nodes.clone(), |_, _| true).len(), 1);
    assert!(moves(&groups, nodes.clone(), |_, _| false).is_empty());
    for dead in [1, 4] {
        let mut nodes = nodes.clone();
        nodes.get_mut(&NodeId(dead)).unwrap().alive = false;
        assert!(moves(&groups, nodes, |_, _| true).is_empty());
    }
}

#[test]
fn a_move_to_a_node_that_dies_is_given_up() {
    let (groups, mut nodes) = (on_three_nodes(8, 1), nodes(&["a"; 4]));
    recount(&groups, &mut nodes);
    let mut entry = groups[&DATA].clone();
    let voters = entry.members.iter().map(|member| member.raft).collect();
    let new = add_voter(&mut entry, NodeId(4));
    let mut seen = ObservedGroup { voters, settled: true, ..ObservedGroup::default() };
    seen.waiting.insert(new);
    assert_eq!(plan(DATA, &entry, &seen, &nodes), ReconcileAction::Change, "no voter leaves yet");
    nodes.get_mut(&NodeId(4)).unwrap().alive = false;
    let given_up = ReconcileAction::SetRole(new, MemberRole::Leaving);
    assert_eq!(plan(DATA, &entry, &seen, &nodes), given_up, "before it has started");
    seen.learners = std::mem::take(&mut seen.waiting);
    seen.silent.insert(new);
    assert_eq!(plan(DATA, &entry, &seen, &nodes), given_up, "while it catches up");
}
