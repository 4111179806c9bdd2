//! Collects the reports of all nodes' workers, and sums up the state of background work.

use std::collections::BTreeMap;

use futures_util::future::join_all;
use skep_api::ports::{ClusterStatus, DeviceStatus, ProgressStatus, WorkerStatus};
use skep_metadata::wire::meta::v1::NodeState;
use skep_placement::ids::{DeviceId, NodeId};
use skep_raft::handle::Metadata;
use skep_raft::workers::{WorkerName, WorkerState};
use tokio::time::timeout;

use super::rows::LEAVING;
use super::{DatasourceCounters, RESPONSE_TIMEOUT, StatusSource};
use crate::admin_rpc::wire::ListWorkersRequest;
use crate::admin_rpc::wire::admin_client::AdminClient;
use crate::cluster_map::ClusterMap;

/// Returns the status of this node's workers.
pub(crate) fn local(metadata: &Metadata) -> Vec<WorkerStatus> {
    let reports = metadata.workers().reports().into_iter();
    reports.map(|report| WorkerStatus::of(metadata.node().0, report)).collect()
}

impl StatusSource {
    /// Returns a row for each worker on each node.
    pub(super) async fn workers(&self, map: &ClusterMap) -> Vec<WorkerStatus> {
        let nodes = map.nodes.values().filter(|node| node.state() != NodeState::Removed);
        let asked: Vec<_> = nodes.map(|node| self.workers_of(NodeId(node.id))).collect();
        join_all(asked).await.concat()
    }

    async fn workers_of(&self, node: NodeId) -> Vec<WorkerStatus> {
        if node == self.node {
            return local(&self.metadata);
        }
        let asked = async {
            let mut client = AdminClient::new(self.peers.channel(node).ok()?);
            let reply = client.list_workers(ListWorkersRequest {}).await.ok()?;
            serde_json::from_str(&reply.into_inner().json).ok()
        };
        timeout(RESPONSE_TIMEOUT, asked).await.ok().flatten().unwrap_or_else(|| {
            WorkerName::ALL.iter().map(|name| WorkerStatus::silent(node.0, *name)).collect()
        })
    }
}

/// Computes the progress, `full_redundancy` and `settled` from the rest of the status.
pub(super) fn sum_up(
    status: &mut ClusterStatus,
    map: &ClusterMap,
    counted: &BTreeMap<u64, DatasourceCounters>,
) {
    let is_whole = |DatasourceCounters { totals, .. }: &DatasourceCounters| {
        map.is_scanned(totals) && totals.damaged_chunks + totals.silent_chunks == 0
    };
    // The count of chunks on unresponsive devices lags, so check the device states as well.
    let is_missed = |device: &DeviceStatus| {
        matches!(&*device.state, "silent" | "failed")
            && map.view.state(DeviceId(device.id)).keeps_places()
    };
    status.full_redundancy = !counted.is_empty()
        && map.datasources.keys().all(|id| counted.get(&id.0).is_some_and(is_whole))
        && status.below_profile == 0
        && !status.devices.iter().any(is_missed);
    status.settled = status.full_redundancy
        && status.repair_queue == 0
        && status.nodes.iter().all(|node| node.state != LEAVING)
        && status.devices.iter().all(|device| device.state != LEAVING);
    status.progress = ProgressStatus::of_cluster(&status.workers).filter(|_| !status.settled);
    for WorkerStatus { name, node, state, .. } in &status.workers {
        if *node == status.answered_by && state == WorkerState::Paused.as_str() {
            let advice = format!("`skep worker resume {name}` lets it continue");
            status.warnings.push(format!("the worker {name} is paused; {advice}"));
        }
    }
}
