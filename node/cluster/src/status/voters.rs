//! Checks whether each Raft group has enough working voters, using the reports of its replicas.
//!
//! Invariant: these checks never demand more than the reconciler (the task that assigns voters)
//! will set up. So a cluster whose nodes all work eventually passes them, even if it is so small
//! that its groups have only one or two voters.

use std::collections::BTreeMap;

use skep_metadata::wire::meta::v1::GroupRecord;
use skep_placement::ids::GroupId;
use skep_ports::{ClusterStatus, GroupStatus, NodeStatus, Warning};
use skep_raft::consensus::VoterTargets;
use skep_raft::wire::raft::v1::{FaultKind, NodeFault, ReplicaStatus};

use super::working_voters::{STEADY_LAG_MS_MAX, Voters, leader_among, voter_nodes};

/// Returns the reports of the replicas that are current members of their group. A node may still
/// run a replica that was removed from its group, or that dates from before a recovery of the
/// group. The state of such a replica no longer changes, so it is left out.
pub fn current_replicas(groups: &[GroupRecord], replicas: &[ReplicaStatus]) -> Vec<ReplicaStatus> {
    let is_current = |replica: &&ReplicaStatus| {
        groups.iter().any(|group| {
            (group.id, group.generation) == (replica.group, replica.generation)
                && group.members.iter().any(|member| member.raft_id == replica.raft_id)
        })
    };
    replicas.iter().filter(is_current).cloned().collect()
}

/// Clears `full_redundancy` if a group lacks voters, and `settled` if a draining node still votes.
pub(super) fn check(
    status: &mut ClusterStatus,
    replicas: &[ReplicaStatus],
    targets: &VoterTargets,
) {
    name_flawed_nodes(status, replicas);
    let active: Vec<_> = status.nodes.iter().filter(|node| node.state == "active").collect();
    let needs_zones = status.pools.iter().any(|pool| {
        (pool.domain == "zone" || pool.protects_zones)
            && status.datasources.iter().any(|source| source.pool == pool.id)
    });
    for group in &status.groups {
        let wanted = targets.wanted(GroupId(group.id), active.len());
        let working = working_voters(group.id, replicas);
        if working.is_none_or(|voters| voters < wanted)
            || (needs_zones && is_crowded(group, &active))
        {
            status.full_redundancy = false;
            let GroupStatus { id, name, .. } = group;
            status.warnings.extend(group.leader.map(|_leader| Warning::voter_missing(id, name)));
        }
        let is_active = |voter: &u64| active.iter().any(|node| node.id == *voter);
        status.settled &= status.full_redundancy && group.voters.iter().all(is_active);
    }
}

/// Returns the number of a group's voters, or `None` if one of them does not work, if they are
/// changing, or if the group has no leader.
fn working_voters(group: u64, replicas: &[ReplicaStatus]) -> Option<usize> {
    let leader = leader_among(replicas.iter().filter(|replica| replica.group == group))?;
    let voters = Voters::of_group(group, voter_nodes(leader), replicas, STEADY_LAG_MS_MAX);
    // During a membership change (joint consensus), the leader already lists the new voters, but
    // still needs a quorum of the old ones. So the list counts only when no change is under way.
    let is_steady = !leader.joint && !leader.unsettled;
    (is_steady && voters.working() == leader.voters.len()).then_some(leader.voters.len())
}

/// Adds one warning for each node that runs, but cannot be counted on.
fn name_flawed_nodes(status: &mut ClusterStatus, replicas: &[ReplicaStatus]) {
    let mut behind = BTreeMap::<u64, usize>::new();
    for group in &status.groups {
        let nodes = group.voters.iter().copied();
        for node in Voters::of_group(group.id, nodes, replicas, STEADY_LAG_MS_MAX).behind() {
            *behind.entry(node).or_default() += 1;
        }
    }
    for NodeStatus { id, name, .. } in &status.nodes {
        if let Some(fault) = fault_of(*id, replicas) {
            status.warnings.push(Warning::node_faulty(id, name, fault));
        } else if let Some(groups) = behind.get(id) {
            status.warnings.push(Warning::node_behind(id, name, groups));
        }
    }
}

/// Returns the fault that any node has found in a node, and a broken link only if it has no other.
pub(super) fn fault_of(node: u64, replicas: &[ReplicaStatus]) -> Option<&NodeFault> {
    let own = replicas.iter().flat_map(|it| &it.faults).filter(|fault| fault.node == node);
    own.min_by_key(|fault| fault.kind() == FaultKind::BrokenLink)
}

/// Returns true if the voters would be better spread over the zones if one moved to another node.
fn is_crowded(group: &GroupStatus, active: &[&NodeStatus]) -> bool {
    let mut votes = BTreeMap::<&str, usize>::new();
    for node in active {
        *votes.entry(&node.zone).or_default() += usize::from(group.voters.contains(&node.id));
    }
    let most = votes.values().copied().max().unwrap_or(0);
    let mut others = active.iter().filter(|node| node.alive && !group.voters.contains(&node.id));
    others.any(|node| votes[node.zone.as_str()] + 2 <= most)
}

#[cfg(test)]
mod tests {
    use skep_metadata::wire::meta::v1::GroupMember;
    use skep_ports::{DatasourceStatus, PoolStatus};
    use skep_raft::wire::raft::v1::{MemberLag, MemberNode};

    use super::*;

    /// Returns a cluster with one datasource, whose first voter leads. Raft ids equal node ids.
    fn cluster(nodes: u64, voters: &[u64]) -> (ClusterStatus, Vec<ReplicaStatus>) {
        let node =
            |id| NodeStatus { id, state: "active".into(), alive: true, ..NodeStatus::default() };
        let group = GroupStatus {
            id: 1,
            leader: Some(voters[0]),
            voters: voters.to_vec(),
            ..GroupStatus::default()
        };
        let replica = |raft_id: &u64| ReplicaStatus {
            group: 1,
            raft_id: *raft_id,
            node: *raft_id,
            nodes: voters.iter().map(|id| MemberNode { raft_id: *id, node: *id }).collect(),
            state: if *raft_id == voters[0] { "leader" } else { "follower" }.into(),
            voters: voters.to_vec(),
            ..ReplicaStatus::default()
        };
        let status = ClusterStatus {
            nodes: (1..=nodes).map(node).collect(),
            groups: vec![group],
            full_redundancy: true,
            settled: true,
            ..ClusterStatus::default()
        };
        (status, voters.iter().map(replica).collect())
    }

    fn verdict((mut status, replicas): (ClusterStatus, Vec<ReplicaStatus>)) -> (bool, bool) {
        check(&mut status, &replicas, &VoterTargets::default());
        (status.full_redundancy, status.settled)
    }

    #[test]
    fn a_group_needs_the_voters_that_its_cluster_can_provide() {
        for (nodes, wanted) in [(1, 1), (2, 2), (3, 3), (4, 3), (6, 3)] {
            for voters in 1..=wanted {
                let (listed, is_full): (Vec<_>, _) = ((1..=voters).collect(), voters == wanted);
                assert_eq!(verdict(cluster(nodes, &listed)), (is_full, is_full), "{nodes} nodes");
            }
        }
    }

    #[test]
    fn only_steady_voters_that_work_count() {
        let faults: [fn(&mut Vec<ReplicaStatus>); 5] = [
            |replicas| replicas.truncate(2),
            |replicas| replicas[1].damage = "a wrong checksum".into(),
            |replicas| replicas[0].joint = true,
            |replicas| replicas[0].unsettled = true,
            |replicas| replicas[0].state = "candidate".into(),
        ];
        for fault in faults {
            let (status, mut replicas) = cluster(3, &[1, 2, 3]);
            fault(&mut replicas);
            assert_eq!(verdict((status, replicas)), (false, false));
        }
    }

    #[test]
    fn a_voter_that_answers_but_does_not_work_is_named() {
        let hung =
            NodeFault { node: 3, kind: FaultKind::SlowLog.into(), caller: 0, sync_ms: 9_000 };
        for (faults, lag_ms, said) in [
            (vec![hung], 0, Some("node 3 () has waited 9 s")),
            (vec![], STEADY_LAG_MS_MAX + 1, Some("node 3 () is behind")),
            (vec![], STEADY_LAG_MS_MAX, None),
        ] {
            let (mut status, mut replicas) = cluster(3, &[1, 2, 3]);
            replicas[0].lags.push(MemberLag { raft_id: 3, lag_ms, ..MemberLag::default() });
            replicas[1].faults = faults;
            check(&mut status, &replicas, &VoterTargets::default());
            assert_eq!(status.full_redundancy, said.is_none());
            assert!(said.is_none_or(|said| status.warnings[0].text.starts_with(said)));
        }
    }

    #[test]
    fn a_cluster_is_not_settled_while_a_draining_node_votes() {
        for (voters, is_settled) in [([1, 2, 3], false), ([2, 3, 4], true)] {
            let (mut status, replicas) = cluster(4, &voters);
            status.nodes[0].state = "draining".into();
            assert_eq!(verdict((status, replicas)), (true, is_settled));
        }
    }

    #[test]
    fn a_profile_of_zones_needs_voters_in_different_zones() {
        for (voters, is_full) in [([1, 2, 3], false), ([2, 3, 4], true)] {
            let (mut status, replicas) = cluster(4, &voters);
            status.pools.push(PoolStatus { domain: "zone".into(), ..PoolStatus::default() });
            status.datasources.push(DatasourceStatus::default());
            for (node, zone) in status.nodes.iter_mut().zip(["a", "a", "b", "c"]) {
                node.zone = zone.into();
            }
            assert_eq!(verdict((status, replicas)), (is_full, is_full));
        }
    }

    #[test]
    fn dropped_and_superseded_replicas_are_not_current() {
        let members = [1, 2].map(|raft_id| GroupMember { raft_id, ..GroupMember::default() });
        let group = GroupRecord { id: 1, members: members.to_vec(), ..GroupRecord::default() };
        let (_, mut replicas) = cluster(3, &[1, 2, 3]);
        replicas[1].generation = 7;
        assert_eq!(current_replicas(&[group], &replicas), replicas[..1]);
    }
}
