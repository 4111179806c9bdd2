//! Checks in a status how the datasources' replicas are distributed over the nodes.

use serde_json::Value;

/// Checks that the active nodes' replicas differ by at most one, and that other nodes have none.
///
/// # Errors
/// Names the counts of the active nodes and of the others.
pub fn check_level(status: &Value) -> Result<(), String> {
    let (mut active, mut others) = (Vec::new(), Vec::new());
    for node in items(&status["nodes"]) {
        let groups = items(&status["groups"]).iter().filter(|group| group["name"] != "system");
        let members =
            groups.flat_map(|it| items(&it["voters"]).iter().chain(items(&it["learners"])));
        let count = members.filter(|member| **member == node["id"]).count();
        let counts = if node["state"] == "active" { &mut active } else { &mut others };
        counts.push(count);
    }
    let least: usize = active.iter().copied().min().ok_or("no node is active")?;
    if active.iter().all(|count| *count <= least + 1) && others.iter().all(|count| *count == 0) {
        return Ok(());
    }
    Err(format!("the active nodes have {active:?} replicas, and the others {others:?}"))
}

fn items(list: &Value) -> &[Value] {
    list.as_array().map_or(&[], Vec::as_slice)
}
