//! Checks whether every group keeps its quorum while a node is stopped.

use std::collections::BTreeSet;

use skep_metadata::store::StateError;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{NodeRecord, NodeState};
use skep_placement::ids::{DatasourceId, NodeId};
use skep_raft::wire::raft::v1::ReplicaStatus;

use super::working_voters::{Voters, lag_of, leader_among, voter_nodes};
use super::{StatusSource, voters};
use crate::upgrade::VOTER_LAG_MS_MAX;

impl StatusSource {
    /// Returns a sentence for each group that could lose its quorum without `node`, and then for
    /// each node that is down or faulty.
    pub async fn groups_needing(
        &self,
        view: &SystemView,
        node: NodeId,
    ) -> Result<Vec<String>, StateError> {
        let (groups, map) = (view.groups()?, self.maps.current());
        let replicas = self.replicas(&map).await;
        let mut obstacles = Vec::new();
        for group in &groups {
            let own = voters::current_replicas(std::slice::from_ref(group), &replicas);
            if let Some(why) = obstacle(&own, node) {
                let datasource = view.datasource(DatasourceId(group.id))?;
                let name = datasource.map_or_else(|| "system".to_owned(), |found| found.name);
                obstacles.push(format!("group {name} {why}"));
            }
        }
        if !obstacles.is_empty() {
            let members = map.nodes.values().filter(|it| it.state() != NodeState::Removed);
            for NodeRecord { id, name, .. } in members {
                if let Some(fault) = voters::fault_of(*id, &replicas) {
                    obstacles.push(format!("node {id} ({name}) {fault}"));
                } else if replicas.iter().all(|replica| replica.node != *id) {
                    obstacles.push(format!("node {id} ({name}) does not answer"));
                }
            }
        }
        Ok(obstacles)
    }
}

/// Judges one group by the reports of its replicas.
fn obstacle(replicas: &[ReplicaStatus], node: NodeId) -> Option<&'static str> {
    let Some(leader) = leader_among(replicas.iter()) else {
        return Some("has no leader; start any node that is down");
    };
    if leader.joint || leader.unsettled {
        return Some("is changing its voters; wait for that");
    }
    let mut staying = reliable_voters(leader.group, replicas);
    staying.remove(&node.0);
    if staying.len() * 2 > leader.voters.len() {
        None
    } else if leader.voters.len() < 3 {
        Some("would lose its quorum, because it has fewer than three voters")
    } else {
        Some("would lose its quorum; start any node that is down, and let it catch up")
    }
}

/// Returns the nodes on whose votes a group can count if another node stops now. There are none
/// while it has no leader, or changes its voters.
pub(super) fn reliable_voters(group: u64, replicas: &[ReplicaStatus]) -> BTreeSet<u64> {
    let leader = leader_among(replicas.iter().filter(|replica| replica.group == group));
    let Some(leader) = leader.filter(|it| !it.joint && !it.unsettled) else {
        return BTreeSet::new();
    };
    // A new leader does not know yet how far a voter is behind that has not answered it.
    let is_heard = |voter: &u64| lag_of(leader, *voter).is_some_and(|lag| lag.heard);
    let heard = || voter_nodes(leader).filter(is_heard);
    let voters = Voters::of_group(group, heard(), replicas, VOTER_LAG_MS_MAX);
    heard().filter(|node| voters.works(*node)).collect()
}

#[cfg(test)]
mod tests {
    use skep_ports::{ClusterStatus, GroupStatus, NodeStatus};
    use skep_raft::wire::raft::v1::{MemberLag, MemberNode};

    use super::*;

    fn group(voters: u64) -> Vec<ReplicaStatus> {
        let lag = |raft_id| MemberLag { raft_id, heard: true, ..MemberLag::default() };
        let replica = |id| ReplicaStatus {
            raft_id: id,
            node: id,
            state: if id == 1 { "leader" } else { "follower" }.to_owned(),
            voters: (1..=voters).collect(),
            nodes: (1..=voters).map(|id| MemberNode { raft_id: id, node: id }).collect(),
            lags: (1..=voters).map(lag).collect(),
            ..ReplicaStatus::default()
        };
        (1..=voters).map(replica).collect()
    }

    #[test]
    fn a_majority_of_working_voters_must_remain() {
        let may_stop =
            |replicas: &[ReplicaStatus], node| obstacle(replicas, NodeId(node)).is_none();
        assert_eq!([1, 2, 3].map(|voters| may_stop(&group(voters), 1)), [false, false, true]);
        let faults: [fn(&mut Vec<ReplicaStatus>); 4] = [
            |replicas| drop(replicas.remove(2)),
            |replicas| replicas[2].damage = "a checksum differs".to_owned(),
            |replicas| replicas[0].lags[2].lag_ms = VOTER_LAG_MS_MAX + 1,
            |replicas| replicas[0].lags[2].silent_ms = VOTER_LAG_MS_MAX + 1,
        ];
        for fault in faults {
            let (mut three, mut five) = (group(3), group(5));
            fault(&mut three);
            fault(&mut five);
            assert_eq!([1, 2, 3, 4].map(|node| may_stop(&three, node)), [false, false, true, true]);
            assert!(may_stop(&five, 1));
        }
        let mut waiting = group(3);
        waiting[0].lags[2].heard = false;
        for (replicas, margin) in [(group(3), 1), (waiting, 0)] {
            let node = |id| NodeStatus { id, ..NodeStatus::default() };
            let mut status = ClusterStatus {
                nodes: (1..=3).map(node).collect(),
                groups: vec![GroupStatus { voters: vec![1, 2, 3], ..GroupStatus::default() }],
                ..ClusterStatus::default()
            };
            status.can_fail.now = Some(1);
            crate::status::margin::allow_for_stops(&mut status, &replicas);
            assert_eq!((status.can_fail.now, may_stop(&replicas, 1)), (Some(margin), margin == 1));
        }
        let mut changing = group(5);
        assert!(!may_stop(&changing[1..], 2), "there is no leader");
        changing[0].joint = true;
        assert!(!may_stop(&changing, 2));
    }
}
