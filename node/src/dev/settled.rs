//! Checks whether a new cluster has settled: its voters and automatic pools match its size.

use serde_json::Value;

/// The minimum number of voters in a settled group, given enough nodes.
const VOTERS: usize = 3;

/// Describes the first thing that has not settled in a cluster of `nodes` nodes. Returns
/// `None` once everything has.
pub(super) fn first_unsettled(status: &[u8], nodes: usize) -> Option<String> {
    let Ok(status) = serde_json::from_slice::<Value>(status) else {
        return Some("its state cannot be read".to_owned());
    };
    let rows = |name: &str| status[name].as_array().into_iter().flatten();
    if let Some(node) = rows("nodes").find(|node| node["alive"] != true) {
        return Some(format!("{} is not reachable yet", shown(&node["name"])));
    }
    if let Some(group) = rows("groups")
        .find(|group| group["voters"].as_array().map_or(0, Vec::len) < nodes.min(VOTERS))
    {
        return Some(format!(
            "group {} does not have all of its voters yet",
            shown(&group["name"])
        ));
    }
    let moves_replicas = |worker: &Value| {
        worker["name"] == "membership" && worker["state"] != "paused" && worker["queue"] != 0
    };
    if rows("workers").any(moves_replicas) {
        return Some("its replicas are still moving".to_owned());
    }
    let late = rows("pools").find(|pool| !pool["next_profile"].is_null())?;
    Some(format!("pool {} is not at {} yet", shown(&late["id"]), shown(&late["next_profile"])))
}

/// Returns a reason to keep waiting until the placement includes the newly joined nodes.
pub(super) fn unplaced(status: &[u8]) -> Option<String> {
    let status = serde_json::from_slice::<Value>(status).unwrap_or_default();
    (status["settled"] != true).then(|| "its devices are not all in use yet".to_owned())
}

fn shown(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

#[cfg(test)]
mod tests {
    use skep_ports::{ClusterStatus, GroupStatus, NodeStatus, PoolStatus};

    use super::*;

    #[test]
    fn voters_and_pools_follow_the_nodes() {
        let node =
            |id, alive| NodeStatus { id, name: format!("n{id}"), alive, ..NodeStatus::default() };
        let group = |voters: &[u64]| GroupStatus {
            name: "system".to_owned(),
            voters: voters.to_vec(),
            ..GroupStatus::default()
        };
        let pool = |next: Option<&str>| PoolStatus {
            id: 1,
            next_profile: next.map(str::to_owned),
            ..PoolStatus::default()
        };
        let missing =
            |status: &ClusterStatus| first_unsettled(&serde_json::to_vec(status).unwrap(), 3);
        let mut status = ClusterStatus {
            nodes: vec![node(1, true), node(2, false)],
            groups: vec![group(&[1])],
            pools: vec![pool(Some("2+1/node"))],
            ..ClusterStatus::default()
        };
        assert_eq!(missing(&status).as_deref(), Some("n2 is not reachable yet"));
        status.nodes = vec![node(1, true)];
        assert_eq!(
            missing(&status).as_deref(),
            Some("group system does not have all of its voters yet")
        );
        status.groups = vec![group(&[1, 2, 3])];
        assert_eq!(missing(&status).as_deref(), Some("pool 1 is not at 2+1/node yet"));
        status.pools = vec![pool(None), PoolStatus::default()];
        assert_eq!(missing(&status), None);
        assert!(first_unsettled(b"no json", 1).is_some());
    }
}
