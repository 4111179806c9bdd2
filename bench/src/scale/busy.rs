//! Finds the Raft groups that a load keeps busy, and how evenly the nodes share them.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A group is busy if it commits at least one entry for this many of the busiest group.
const BUSY_PART: u64 = 20;

/// The busy groups of a cluster. The system group, which every node has, is left out.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct BusyGroups {
    pub(super) groups: usize,
    /// The fewest and the most replicas of those groups on any node.
    pub(super) replicas_least: usize,
    pub(super) replicas_most: usize,
    /// The most of them that one node leads.
    pub(super) leaders_most: usize,
    /// The number of them whose leader or voters changed.
    pub(super) changed: usize,
}

impl BusyGroups {
    /// Compares the statuses before and after a load. Returns `None` if nothing was committed.
    pub(super) fn between(before: &Value, after: &Value, nodes: usize) -> Option<Self> {
        let earlier = |group: &Value| {
            let mut groups = before["groups"].as_array().into_iter().flatten();
            groups.find(|it| it["id"] == group["id"]).unwrap_or(&Value::Null)
        };
        let committed = |group: &Value| group["committed"].as_u64().unwrap_or(0);
        let entries = |group: &Value| committed(group).saturating_sub(committed(earlier(group)));
        let mut busy: Vec<_> =
            after["groups"].as_array()?.iter().filter(|it| it["id"] != 0).collect();
        let most = busy.iter().map(|group| entries(group)).max().filter(|most| *most > 0)?;
        busy.retain(|group| entries(group) * BUSY_PART >= most);
        let replicas = tally(busy.iter().filter_map(|group| group["voters"].as_array()).flatten());
        let changed = busy.iter().filter(|group| {
            ["leader", "voters"].into_iter().any(|name| group[name] != earlier(group)[name])
        });
        Some(Self {
            groups: busy.len(),
            replicas_least: if replicas.len() < nodes { 0 } else { *replicas.values().min()? },
            replicas_most: *replicas.values().max()?,
            leaders_most: tally(busy.iter().map(|group| &group["leader"])).into_values().max()?,
            changed: changed.count(),
        })
    }
}

/// Counts how often each node is named.
fn tally<'a>(nodes: impl Iterator<Item = &'a Value>) -> BTreeMap<u64, usize> {
    let mut counts = BTreeMap::new();
    for node in nodes.filter_map(Value::as_u64) {
        *counts.entry(node).or_default() += 1;
    }
    counts
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::BusyGroups;

    #[test]
    fn a_node_with_only_quiet_groups_has_no_busy_replica() {
        let status = |committed: u64, leader: u64| {
            json!({"groups": [
                {"id": 0, "committed": committed, "leader": 4, "voters": [1, 2, 4]},
                {"id": 1, "committed": committed, "leader": 1, "voters": [1, 2, 3]},
                {"id": 2, "committed": committed / 2, "leader": leader, "voters": [1, 2]},
                {"id": 3, "committed": 5_000 + committed / 100, "leader": 4, "voters": [4]},
            ]})
        };
        let found = |nodes| BusyGroups::between(&status(0, 2), &status(1_000, 1), nodes);
        let expected = BusyGroups {
            groups: 2,
            replicas_least: 0,
            replicas_most: 2,
            leaders_most: 2,
            changed: 1,
        };
        assert_eq!(found(4), Some(expected));
        assert_eq!(found(3).unwrap().replicas_least, 1);
        assert_eq!(BusyGroups::between(&status(7, 1), &status(7, 1), 4), None);
    }
}
