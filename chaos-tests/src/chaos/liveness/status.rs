//! The second rule: the status names a node that cannot vote, and no longer counts on it.

use serde_json::Value;

use crate::chaos::require;
use crate::chaos::testbed::{named, rows};

/// Checks a status from a time at which this node cannot vote, and the others keep a quorum.
pub(super) fn admits_loss_of(status: &Value, name: &str) -> Result<(), String> {
    let id = &named(status, "nodes", name)["id"];
    let groups = rows(status, "groups").iter().map(|group| rows(group, "voters"));
    let Some(voters) = groups.filter(|voters| voters.contains(id)).map(<[Value]>::len).min() else {
        return require(!id.is_null(), "it does not list the node");
    };
    let spare = (voters - 1).saturating_sub(voters / 2 + 1);
    let subject = format!("node {id} ({name})");
    let mut warnings = rows(status, "warnings").iter().filter_map(Value::as_str);
    require(warnings.any(|line| line.starts_with(&subject)), "no warning names the node")?;
    let claimed = can_fail(status).ok_or("it says that the cluster is down")?;
    require(claimed <= spare as u64, "it still counts on the node")
}

/// Returns the number of further nodes that can fail, or `None` if it reports an outage.
pub(super) fn can_fail(status: &Value) -> Option<u64> {
    status["can_fail"]["now"].as_u64()
}

/// Quotes the parts of a status that the rule is about.
pub(super) fn summary(status: &Value) -> String {
    format!("can_fail {}, warnings {}", status["can_fail"], status["warnings"])
}
