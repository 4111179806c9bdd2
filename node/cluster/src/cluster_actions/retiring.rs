//! Retires leaving nodes and devices once they are empty. It runs on the system group's leader.
//!
//! Invariant: **nothing is retired while a chunk record or a quorum depends on it.** A stalled
//! gateway may still be about to record a shard on a leaving device. So before the final search of
//! the chunk records, every datasource *closes* the devices: it refuses any further record that
//! names them. The worker has no durable state of its own, so the next leader simply checks again.

use std::collections::BTreeMap;
use std::time::Duration;

use skep_chunks::chunk_io::content_command;
use skep_chunks::chunk_rpc::wire::{DeviceCondition, DeviceUsage};
use skep_chunks::cluster_map::ClusterMap;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{self as meta, operator_command::What};
use skep_placement::ids::{DeviceId, GroupId, NodeId};
use skep_ports::error_code::Failure;
use skep_raft::workers::{WorkerHandle, WorkerName};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use crate::cluster_actions::{ChunkScope, ClusterActions, DEADLINE, is_beyond_repair};

const INTERVAL: Duration = Duration::from_secs(1);
/// The time after which unreferenced shards count as orphaned, not as part of a running upload.
const ORPHANED_AFTER: Duration = Duration::from_secs(120);

/// The worker that completes removals.
pub struct RemovalWorker {
    actions: ClusterActions,
    worker: WorkerHandle,
    /// For each leaving node or device, the time since which no chunk record has referenced it. The
    /// key is the stamp at which its removal began.
    unused_since: BTreeMap<u64, Instant>,
}

/// A node or device that is leaving.
struct Leaver {
    node: NodeId,
    devices: Vec<DeviceId>,
    since: u64,
    /// The command that retires it.
    finish: What,
}

impl RemovalWorker {
    /// Creates the worker without starting it.
    pub fn new(actions: ClusterActions) -> Self {
        let worker = actions.metadata.worker(WorkerName::Removal);
        Self { actions, worker, unused_since: BTreeMap::new() }
    }

    /// Runs until `stop` is cancelled.
    pub async fn run(mut self, stop: CancellationToken) {
        while stop.run_until_cancelled(sleep(INTERVAL)).await.is_some() {
            if let Some(Err(failure)) = stop.run_until_cancelled(self.round()).await {
                tracing::info!(%failure, "a removal was not completed; will retry");
                self.worker.failed(failure);
            }
        }
    }

    async fn round(&mut self) -> Result<(), Failure> {
        let earlier = std::mem::take(&mut self.unused_since);
        if !self.actions.metadata.watch_leader(GroupId::SYSTEM).borrow().leads {
            self.worker.set_queue(0);
            return Ok(());
        }
        let view = self.actions.metadata.system_stale();
        let leavers = leavers(&view)?;
        self.worker.set_queue(leavers.len() as u64);
        for leaver in leavers {
            let is_node = matches!(leaver.finish, What::RemoveNode(_));
            if self.worker.is_paused()
                || (is_node && self.has_duties(&view, leaver.node).await?)
                || self.is_named(&view, &leaver.devices).await?
            {
                continue;
            }
            let since = earlier.get(&leaver.since).copied().unwrap_or_else(Instant::now);
            self.unused_since.insert(leaver.since, since);
            let is_empty = since.elapsed() >= ORPHANED_AFTER || self.has_no_shards(&leaver).await;
            if !is_empty || !self.worker.try_admit(1) {
                continue;
            }
            self.close(&view, &leaver.devices).await?;
            if !self.is_named(&view, &leaver.devices).await? {
                self.actions.propose(leaver.finish.into()).await?;
                tracing::info!(node = %leaver.node, devices = ?leaver.devices, "a removal is done");
                self.worker.done(1);
            }
        }
        Ok(())
    }

    /// Makes every datasource refuse further shards on these devices.
    async fn close(&self, view: &SystemView, devices: &[DeviceId]) -> Result<(), Failure> {
        let devices = devices.iter().map(|device| device.0).collect();
        let close = meta::CloseDevices { devices, topology: topology(view)? };
        let command = content_command(meta::content_command::What::CloseDevices(close));
        for datasource in view.datasources()? {
            let (group, deadline) = (GroupId(datasource.id), Instant::now() + DEADLINE);
            self.actions.metadata.propose(group, command.clone(), deadline).await?;
        }
        Ok(())
    }

    /// Returns true if a node has any Raft role other than learner in the system group.
    async fn has_duties(&self, view: &SystemView, node: NodeId) -> Result<bool, Failure> {
        // The system group's records hold only the role that the node should have, which may not be
        // in effect yet. So check the actual Raft membership too.
        let replicas = self.actions.metadata.replicas().await;
        let system = replicas.iter().find(|replica| replica.group == GroupId::SYSTEM.0);
        let Some(system) = system.filter(|it| !it.joint && !it.unsettled) else { return Ok(true) };
        Ok(view.groups()?.iter().any(|group| {
            group.members.iter().filter(|member| member.node == node.0).any(|member| {
                group.id != GroupId::SYSTEM.0
                    || member.role() == meta::MemberRole::Voter
                    || system.voters.contains(&member.raft_id)
            })
        }))
    }

    /// Returns true if a chunk record may still name one of these draining devices. A chunk that is
    /// beyond repair does not count, because it would never move.
    async fn is_named(&self, view: &SystemView, devices: &[DeviceId]) -> Result<bool, Failure> {
        let Ok(map) = ClusterMap::build(view) else { return Ok(true) };
        let names = |chunk: &meta::ChunkRecord| {
            chunk.device_ids().iter().any(|device| devices.contains(device))
                && !is_beyond_repair(chunk, &map.view)
        };
        for pool in map.datasources.values().filter_map(|source| map.pools.get(&source.pool)) {
            // If no other device can take its place, a draining device stays in its placement group
            // and still receives writes. It is then still in use.
            if pool.groups.iter().flat_map(|set| &set.acting).any(|id| devices.contains(id)) {
                return Ok(true);
            }
        }
        for datasource in map.datasources.keys() {
            if !map.is_scanned(&self.actions.totals(*datasource).await?)
                || self.actions.has_chunk(*datasource, ChunkScope::Queued, names).await?
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    async fn has_no_shards(&self, leaver: &Leaver) -> bool {
        let Ok(report) = self.actions.transport.ping(leaver.node).await else { return false };
        let is_empty = |usage: &DeviceUsage| {
            usage.records == 0 && usage.condition() != DeviceCondition::Failed
        };
        let usage_of = |id: &DeviceId| report.devices.iter().find(|usage| usage.device == id.0);
        leaver.devices.iter().all(|id| usage_of(id).is_some_and(is_empty))
    }
}

fn topology(view: &SystemView) -> Result<u64, Failure> {
    Ok(view.cluster()?.map_or(0, |cluster| cluster.topology))
}

fn leavers(view: &SystemView) -> Result<Vec<Leaver>, Failure> {
    let topology_was = Some(topology(view)?);
    let finish = |id, leaving_since_was| {
        let step = meta::RemovalStep::Finish.into();
        meta::Removal { id, step, leaving_since_was, topology_was, ..meta::Removal::default() }
    };
    let (mut nodes, mut devices) = (view.nodes()?, view.devices()?);
    nodes.retain(|node| node.leaving_since != 0 && node.state() != meta::NodeState::Removed);
    devices.retain(|device| device.state() != meta::DeviceState::Lost);
    let nodes = nodes.iter().map(|node| Leaver {
        node: NodeId(node.id),
        devices: devices.iter().filter(|it| it.node == node.id).map(|it| DeviceId(it.id)).collect(),
        since: node.leaving_since,
        finish: What::RemoveNode(finish(node.id, node.leaving_since)),
    });
    let single = devices.iter().filter(|device| device.leaving_since != 0).map(|device| Leaver {
        node: NodeId(device.node),
        devices: vec![DeviceId(device.id)],
        since: device.leaving_since,
        finish: What::RemoveDevice(finish(device.id, device.leaving_since)),
    });
    Ok(nodes.chain(single).collect())
}
