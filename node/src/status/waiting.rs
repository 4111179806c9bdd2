//! Warns about work that goes on only when the operator adds hardware.

use skep_api::ports::{ClusterStatus, WorkerStatus};
use skep_metadata::wire::meta::v1::NodeRecord;
use skep_raft::workers::WorkerState;

use crate::chunk_io::LACKS_ROOM;
use crate::cluster_map::ClusterMap;

/// The warning that data cannot move until the operator makes room.
pub(crate) const WAITS_FOR_ROOM: &str = "repairs or moves have stopped to leave room for uploads: \
    add a node or a disk, or delete files permanently and run `skep purge`";

pub(super) fn add_to(status: &mut ClusterStatus, map: &ClusterMap) {
    for NodeRecord { id, name, .. } in map.nodes.values().filter(|node| node.awaits_successor()) {
        status.warnings.push(format!(
            "the profiles are kept for a successor of node {id} ({name}): let a new node join, or \
             run `skep node forget {id}` to do without one"
        ));
    }
    let lacks_room = |worker: &WorkerStatus| {
        worker.queue > 0
            && worker.state != WorkerState::Paused.as_str()
            && worker.rate_per_second == 0
            && worker.last_error.as_deref() == Some(LACKS_ROOM)
    };
    if status.workers.iter().any(lacks_room) {
        status.warnings.push(WAITS_FOR_ROOM.to_owned());
    }
}
