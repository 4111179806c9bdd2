//! Decides which nodes hold the index of each group. Every node computes the same from the records
//! of the system group.
//!
//! A group's voters are ranked by rendezvous hashing. With few groups that alone is uneven, so a
//! voter that already has its share is passed over. Groups choose in the order of their ids, so a
//! new group moves no index.

use std::collections::BTreeMap;

use skep_metadata::store::StateError;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{MemberRole, NodeState};
use skep_placement::ids::{DatasourceId, NodeId};
use skep_placement::rendezvous_hash;

use super::limits;

/// The voters of each group that could hold its index, best first.
#[derive(Debug, Default)]
pub(super) struct IndexHolders {
    ranked: BTreeMap<DatasourceId, Vec<NodeId>>,
    /// The total weight of the indexes that each node holds.
    loads: BTreeMap<NodeId, usize>,
}

impl IndexHolders {
    pub(super) fn read(view: &SystemView) -> Result<Self, StateError> {
        let mut holders = Self::default();
        for node in view.nodes()? {
            if node.state() != NodeState::Removed {
                holders.loads.insert(NodeId(node.id), 0);
            }
        }
        for record in view.serving_datasources()? {
            let datasource = DatasourceId(record.id);
            let members = view.group(datasource.into())?.unwrap_or_default().members;
            let voters = members.iter().filter(|member| member.role() == MemberRole::Voter);
            let weight = if record.parent == 0 { limits::WHOLE_DATASOURCE_WEIGHT } else { 1 };
            holders.place(datasource, weight, voters.map(|voter| NodeId(voter.node)).collect());
        }
        Ok(holders)
    }

    fn place(&mut self, datasource: DatasourceId, weight: usize, mut voters: Vec<NodeId>) {
        let total = self.loads.values().sum::<usize>() + limits::INDEX_COPIES * weight;
        let mean = total.div_ceil(self.loads.len().max(1));
        let share = mean + mean / limits::HOLDER_SLACK_DIVISOR;
        voters.retain(|node| self.loads.contains_key(node));
        voters.sort_by_key(|node| {
            (share.max(self.loads[node] + weight), rendezvous_hash(&[datasource.0, node.0]))
        });
        for node in voters.iter().take(limits::INDEX_COPIES) {
            *self.loads.entry(*node).or_default() += weight;
        }
        self.ranked.insert(datasource, voters);
    }

    /// Returns false for a deleted datasource.
    pub(super) fn knows(&self, datasource: DatasourceId) -> bool {
        self.ranked.contains_key(&datasource)
    }

    /// Returns the holders, followed by the voters that stand in for them.
    pub(super) fn ranked(&self, datasource: DatasourceId) -> &[NodeId] {
        self.ranked.get(&datasource).map(Vec::as_slice).unwrap_or_default()
    }

    pub(super) fn of(&self, datasource: DatasourceId) -> &[NodeId] {
        self.ranked(datasource).chunks(limits::INDEX_COPIES).next().unwrap_or_default()
    }

    pub(super) fn held_by(&self, node: NodeId) -> Vec<DatasourceId> {
        self.ranked.keys().copied().filter(|id| self.of(*id).contains(&node)).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn among(nodes: u64) -> IndexHolders {
        let loads = (1..=nodes).map(|node| (NodeId(node), 0)).collect();
        IndexHolders { loads, ..IndexHolders::default() }
    }

    #[test]
    fn none_of_twelve_nodes_holds_more_than_three_tenths() {
        for groups in 10..100 {
            let mut holders = among(12);
            for group in 0..groups {
                let voters = (0..7).map(|voter| NodeId(1 + (7 * group + voter) % 12));
                holders.place(DatasourceId(group), 1, voters.collect());
                assert_eq!(holders.of(DatasourceId(group)).len(), 2);
            }
            let most = (1..=12).map(|node| holders.held_by(NodeId(node)).len()).max().unwrap();
            assert!(10 * most as u64 <= 3 * groups, "{most} of {groups}");
        }
    }

    #[test]
    fn voters_of_an_old_release_hold_nothing() {
        let mut holders = among(1);
        holders.place(DatasourceId(1), 1, [1, 2, 3].map(NodeId).to_vec());
        holders.place(DatasourceId(2), 1, [2, 3, 4].map(NodeId).to_vec());
        assert_eq!(holders.of(DatasourceId(1)), [NodeId(1)]);
        assert!(holders.of(DatasourceId(2)).is_empty());
    }
}
