//! Chooses few nodes for the lookups that follow a round, because those to one node share a write.
//!
//! The choice affects only speed: each lookup carries its read id, and the replica waits for it.

use std::time::Duration;

use skep_placement::ids::NodeId;

/// Drops the nodes that are more than twice as far away as the nearest.
pub(super) fn keep_nearest(nodes: &mut Vec<NodeId>, delay_to: impl Fn(NodeId) -> Duration) {
    let nearest = nodes.iter().map(|node| delay_to(*node)).min().unwrap_or_default();
    nodes.retain(|node| delay_to(*node) <= 2 * nearest);
}

/// Returns one of each group's candidates. Successive turns rotate among equally useful nodes.
pub(super) fn choose(candidates: &[Vec<NodeId>], turn: usize) -> Vec<Option<NodeId>> {
    let mut chosen: Vec<Option<NodeId>> = vec![None; candidates.len()];
    loop {
        let open = candidates.iter().zip(&chosen).filter(|(_, holder)| holder.is_none());
        let mut offers: Vec<NodeId> = open.flat_map(|(nodes, _)| nodes).copied().collect();
        offers.sort_unstable();
        let mut by_node: Vec<&[NodeId]> = offers.chunk_by(|one, other| one == other).collect();
        let Some(most) = by_node.iter().map(|offers| offers.len()).max() else { return chosen };
        by_node.retain(|offers| offers.len() == most);
        let best = by_node[turn % by_node.len()][0];
        for (nodes, holder) in candidates.iter().zip(&mut chosen) {
            if nodes.contains(&best) {
                holder.get_or_insert(best);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(ids: &[u64]) -> Vec<NodeId> {
        ids.iter().copied().map(NodeId).collect()
    }

    #[test]
    fn four_groups_share_two_nodes_and_equals_take_turns() {
        let groups =
            [nodes(&[1, 4]), nodes(&[2, 4]), nodes(&[]), nodes(&[3, 4, 5]), nodes(&[5, 6])];
        let at = |turn| Vec::from_iter(choose(&groups, turn).iter().map(|it| it.map(|it| it.0)));
        assert_eq!(at(0), [Some(4), Some(4), None, Some(4), Some(5)]);
        assert_eq!(at(1), [Some(4), Some(4), None, Some(4), Some(6)]);
    }

    #[test]
    fn no_lookup_goes_far_to_share_a_write() {
        let mut candidates = nodes(&[20, 3, 2]);
        keep_nearest(&mut candidates, |node| Duration::from_millis(node.0));
        assert_eq!(candidates, nodes(&[3, 2]));
    }
}
