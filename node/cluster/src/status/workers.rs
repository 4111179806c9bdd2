//! Collects the reports of all nodes and their workers, and sums up the state of background work.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use skep_chunks::cluster_map::ClusterMap;
use skep_metadata::wire::meta::v1::NodeState;
use skep_placement::cluster_view::DeviceState;
use skep_placement::ids::{DeviceId, NodeId};
use skep_ports::{ClusterStatus, DeviceStatus, ProgressStatus, Warning, WarningKind, WorkerStatus};
use skep_raft::handle::Metadata;
use skep_raft::workers::{OUTWARD_WORKERS, WorkerName, WorkerState};
use tokio::time::timeout;

use super::details::NodeDetails;
use super::rows::LEAVING;
use super::{DatasourceCounters, RESPONSE_TIMEOUT, StatusSource};
use crate::admin_wire::ListWorkersRequest;
use crate::admin_wire::admin_client::AdminClient;

/// Returns the status of this node's workers.
pub fn local(metadata: &Metadata) -> Vec<WorkerStatus> {
    let reports = metadata.workers().reports().into_iter();
    reports.map(|report| WorkerStatus::of(metadata.node().0, report)).collect()
}

/// A node's report on its own state and workers.
pub(super) struct NodeReport {
    node: NodeId,
    workers: Vec<WorkerStatus>,
    details: NodeDetails,
}

/// Adds the reports of all nodes to the status.
pub(super) fn add_reports(status: &mut ClusterStatus, reports: Vec<NodeReport>) {
    if !reports.is_empty() && reports.iter().all(|report| report.details.folders.lacks_sheet) {
        status.warnings.push(Warning::sheet_unprinted());
    }
    for NodeReport { node, workers, details } in reports {
        status.workers.extend(workers);
        details.add_to(status, node);
    }
}

impl StatusSource {
    /// Returns the report of each node.
    pub(super) async fn node_reports(&self, map: &ClusterMap) -> Vec<NodeReport> {
        let nodes = map.nodes.values().filter(|node| node.state() != NodeState::Removed);
        let asked: Vec<_> = nodes.map(|node| self.report_of(NodeId(node.id))).collect();
        join_all(asked).await
    }

    /// Returns the reasons why a node could not start again. A silent node gives none.
    pub async fn start_warnings(&self, node: NodeId) -> Vec<String> {
        self.report_of(node).await.details.start_warnings(node)
    }

    async fn report_of(&self, node: NodeId) -> NodeReport {
        if node == self.node {
            let details = self.details.report(&self.metadata);
            return NodeReport { node, workers: local(&self.metadata), details };
        }
        let asked = async {
            let mut client = AdminClient::new(self.peers.channel(node).ok()?);
            Some(client.list_workers(ListWorkersRequest {}).await.ok()?.into_inner())
        };
        let reply = timeout(RESPONSE_TIMEOUT, asked).await.ok().flatten().unwrap_or_default();
        let workers = serde_json::from_str(&reply.json).unwrap_or_else(|_silent| {
            WorkerName::ALL.iter().map(|name| WorkerStatus::silent(node.0, *name)).collect()
        });
        let details = serde_json::from_str(&reply.details_json);
        NodeReport {
            node,
            workers,
            details: details.unwrap_or_else(|_silent| NodeDetails::silent(node)),
        }
    }
}

/// Returns true if all queued chunks are harmless, and wait only for room on full devices.
pub(super) fn is_parked(status: &ClusterStatus, map: &ClusterMap) -> bool {
    let movers = status.workers.iter().filter(|it| it.name == WorkerName::Move.as_str());
    let mut waiting = movers.filter(|worker| worker.queue > 0).peekable();
    status.repair_queue > 0
        && status.repair_queue == status.harmless_chunks
        && waiting.peek().is_some()
        && waiting.all(|worker| worker.stalled_at_topology >= Some(map.topology))
}

/// Computes the progress, `full_redundancy` and `settled` from the rest of the status.
pub(super) fn sum_up(
    status: &mut ClusterStatus,
    map: &ClusterMap,
    counted: &BTreeMap<u64, DatasourceCounters>,
) {
    let is_whole = |DatasourceCounters { totals, .. }: &DatasourceCounters| {
        // The first scan of a new node takes seconds, but has nothing to find.
        let is_new = status.nodes.len() == 1 && totals.chunks == 0;
        (is_new || map.is_scanned(totals)) && totals.damaged_chunks + totals.silent_chunks == 0
    };
    // The count of chunks on unresponsive devices lags, so check the device states as well.
    let is_missed = |device: &DeviceStatus| {
        let state = map.view.state(DeviceId(device.id));
        // The chunks on a draining device are queued for a move, so they are never counted in
        // `silent_chunks`. Treat such a device as needed until the repair queue is empty.
        let is_needed =
            state.keeps_places() || (state == DeviceState::Draining && status.repair_queue > 0);
        is_needed && matches!(&*device.state, "silent" | "failed")
    };
    status.full_redundancy = !counted.is_empty()
        && map.datasources.keys().all(|id| counted.get(&id.0).is_some_and(is_whole))
        && (status.below_profile == 0 || status.repair_queue == status.harmless_chunks)
        && !status.devices.iter().any(is_missed);
    let moves_replicas =
        |worker: &WorkerStatus| worker.name == WorkerName::Membership.as_str() && worker.queue > 0;
    status.settled = status.full_redundancy
        && counted.values().all(|counters| map.is_scanned(&counters.totals))
        && !status.workers.iter().any(moves_replicas)
        && (status.repair_queue == 0 || is_parked(status, map))
        && status.pools.iter().all(|pool| pool.next_profile.is_none())
        && status.nodes.iter().all(|node| node.state != LEAVING)
        && status.devices.iter().all(|device| device.state != LEAVING);
    status.progress = ProgressStatus::of_cluster(&status.workers).filter(|_| !status.settled);
    // Until a restore has ended, resumed workers would take its missing contents for damage.
    if status.warnings.iter().any(|warning| warning.kind == WarningKind::RestoreUnfinished) {
        return;
    }
    let own = status.workers.iter().filter(|worker| worker.node == status.answered_by);
    let (outward, others): (Vec<_>, Vec<_>) = own
        .filter(|worker| worker.state == WorkerState::Paused.as_str())
        .map(|worker| worker.name.as_str())
        .partition(|name| OUTWARD_WORKERS.map(WorkerName::as_str).contains(name));
    if !outward.is_empty() {
        status.warnings.push(Warning::outward_paused(outward.join(", ")));
    }
    if !others.is_empty() {
        status.warnings.push(Warning::worker_paused(others.join(", ")));
    }
}

#[cfg(test)]
mod tests {
    use skep_metadata::wire::meta::v1::GroupTotals;
    use skep_placement::cluster_view::{ClusterView, Device};

    use super::*;
    use crate::status::BelowProfile;

    #[test]
    fn a_silent_device_is_missed_until_it_has_been_drained() {
        let (id, state) = (DeviceId(1), DeviceState::Draining);
        let device = Device { id, node: NodeId(1), zone: "z".into(), weight: 1, state };
        let map = ClusterMap { view: ClusterView::new([device]), ..ClusterMap::default() };
        for repair_queue in [0, 1] {
            let totals = GroupTotals { repair_queue, ..GroupTotals::default() };
            let counters = DatasourceCounters { totals, below_profile: BelowProfile::default() };
            let row = DeviceStatus { id: 1, state: "silent".into(), ..DeviceStatus::default() };
            let mut status =
                ClusterStatus { repair_queue, devices: vec![row], ..ClusterStatus::default() };
            sum_up(&mut status, &map, &BTreeMap::from([(1, counters)]));
            assert_eq!(status.full_redundancy, repair_queue == 0);
        }
    }
}
