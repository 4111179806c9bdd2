//! Warns about work that goes on only when the operator adds hardware.

use skep_chunks::chunk_io::LACKS_ROOM;
use skep_chunks::cluster_map::ClusterMap;
use skep_metadata::wire::meta::v1::NodeRecord;
use skep_ports::{ClusterStatus, Warning, WorkerStatus};
use skep_raft::workers::WorkerState;

pub(super) fn add_to(status: &mut ClusterStatus, map: &ClusterMap) {
    for NodeRecord { id, name, .. } in map.nodes.values().filter(|node| node.awaits_successor()) {
        status.warnings.push(Warning::successor_awaited(id, name));
    }
    let lacks_room = |worker: &WorkerStatus| {
        worker.queue > 0
            && worker.state != WorkerState::Paused.as_str()
            && worker.rate_per_second == 0
            && worker.last_error.as_deref() == Some(LACKS_ROOM)
    };
    if status.repair_queue > status.harmless_chunks && status.workers.iter().any(lacks_room) {
        status.warnings.push(Warning::repair_lacks_room());
    }
}
