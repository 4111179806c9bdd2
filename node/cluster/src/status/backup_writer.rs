//! Warns when the node that writes the scheduled folder leaves, since no other node takes over.

use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{BackupSchedule, NodeState};
use skep_placement::ids::NodeId;
use skep_ports::Warning;

/// The error of a schedule that can never run again.
pub const WRITER_REMOVED: &str = "the node that wrote this folder was removed; run `skep \
                                         backup schedule TARGET` on another node";

/// Returns the words to add to the description of a node's removal.
pub(crate) fn removal_warning(view: &SystemView, node: NodeId) -> Option<String> {
    let schedule = view.cluster().ok()??.backup?.schedule?;
    (schedule.node == node.0).then(|| format!("; {}", leaving_warning(&schedule)))
}

pub(crate) fn is_removed(view: &SystemView, schedule: &BackupSchedule) -> bool {
    matches!(view.node(NodeId(schedule.node)), Ok(Some(node)) if node.state() == NodeState::Removed)
}

pub(crate) fn is_leaving(view: &SystemView, schedule: &BackupSchedule) -> bool {
    matches!(view.node(NodeId(schedule.node)), Ok(Some(node)) if node.leaving_since != 0)
}

pub(crate) fn leaving_warning(schedule: &BackupSchedule) -> Warning {
    Warning::backup_node_leaving(&schedule.target, schedule.node)
}
