//! The orphan sweep deletes shards that no record references, for example after a gateway crashed
//! during an upload. Each node sweeps its own devices, all at once.
//!
//! A sweep looks only at *candidates*: shards that it has not yet seen in their records. A full
//! pass follows every event that can orphan other shards, as in the model `collection::candidates`.
//!
//! Invariant: the group first commits a new collection horizon, which is a point in time. From then
//! on it rejects every command that refers to an instance (an encoding of a chunk) started before
//! the horizon. *Only then* does the sweep list the devices and ask the group which instances are
//! unreferenced. So no command in flight can add a reference to a shard that the sweep deletes.

mod device;
pub mod unknown;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use skep_devices::device_store::SweepCandidates;
use skep_metadata::state::recovered::LOST_ENTRIES_MAX;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{DatasourceId, DeviceId, GroupId, NodeId, Stamp};
use skep_raft::handle::Metadata;
use skep_raft::workers::{WorkerHandle, WorkerName};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use self::device::DeviceSweep;
use self::unknown::DatasourceIds;
use super::calls::GroupCalls;
use crate::chunk_io::{Groups, clock_stamp};
use crate::chunk_rpc::ShardTransport;
use crate::chunk_rpc::server::LocalDevices;
use crate::cluster_map::ClusterMaps;
use crate::device_health::DeviceHealth;
use crate::measurements::is_nearly_full;

/// The time between two full passes over a device, unless something calls for one.
const FULL_PASS_PERIOD: Duration = Duration::from_secs(30 * 24 * 60 * 60);
/// The same for a device that is nearly full.
const NEARLY_FULL_PERIOD: Duration = Duration::from_secs(24 * 60 * 60);
/// Deadline of a command or a query.
const DEADLINE: Duration = Duration::from_secs(4);

/// The worker that deletes orphaned shards.
#[derive(Clone, Debug)]
pub struct SweepWorker {
    metadata: Arc<dyn Groups>,
    maps: ClusterMaps,
    transport: Arc<dyn ShardTransport>,
    /// The age at which an unreferenced instance is an orphan. Also the interval between sweeps.
    orphan_after: Duration,
    worker: WorkerHandle,
    /// The cluster time at the start of the sweep, in microseconds.
    began_at: Option<u64>,
    /// The source of the candidates. Without it, every sweep is a full pass.
    local: Option<LocalDevices>,
    health: DeviceHealth,
    /// The log index of each group at the start of its last sweep.
    indexes: BTreeMap<DatasourceId, u64>,
    /// The ids at the start of the sweep.
    pub(crate) ids: DatasourceIds,
}

/// The devices of one sweep.
pub(crate) type SweptDevices = BTreeMap<DeviceId, Arc<SweepCandidates>>;

/// The state of a group at the start of a sweep.
struct SweepStart {
    horizon: Stamp,
    /// The log entry that committed the horizon.
    index: u64,
    /// The last log entry that abandoned a deletion.
    abandoned_index: u64,
}

impl SweepWorker {
    /// Creates the worker without starting it.
    pub fn new(
        metadata: Arc<dyn Groups>,
        maps: ClusterMaps,
        transport: Arc<dyn ShardTransport>,
        orphan_after: Duration,
    ) -> Self {
        let worker = WorkerHandle::unregistered(WorkerName::Sweep);
        Self {
            metadata,
            maps,
            transport,
            orphan_after,
            worker,
            began_at: None,
            local: None,
            health: DeviceHealth::default(),
            indexes: BTreeMap::new(),
            ids: DatasourceIds::default(),
        }
    }

    /// Makes the sweeps follow the writes to these devices.
    pub fn following(self, local: LocalDevices, health: DeviceHealth) -> Self {
        Self { local: Some(local), health, ..self }
    }

    /// Sweeps this node's devices periodically, until `stop` is cancelled.
    pub async fn run(mut self, raft: Metadata, stop: CancellationToken) {
        self.worker = raft.worker(WorkerName::Sweep);
        while stop.run_until_cancelled(sleep(self.orphan_after)).await.is_some() {
            let map = self.maps.current();
            let devices = self.devices_of(raft.node());
            let datasources: Vec<DatasourceId> = map.datasources.keys().copied().collect();
            self.worker.set_queue(devices.len() as u64);
            self.began_at = raft.cluster_time();
            if devices.is_empty() || self.began_at.is_none() || self.worker.is_paused() {
                continue;
            }
            self.ids = DatasourceIds::read(&raft.system_stale()).unwrap_or_default();
            let _busy = self.worker.busy();
            match stop.run_until_cancelled(self.sweep(&devices, &datasources)).await {
                Some(0) => {}
                Some(deleted) => tracing::info!(deleted, "deleted orphaned shards"),
                None => return,
            }
        }
    }

    /// Returns the devices to sweep, and requests the full passes that their states call for.
    fn devices_of(&self, node: NodeId) -> SweptDevices {
        let map = self.maps.current();
        let usage = self.health.usage();
        let mut devices = SweptDevices::new();
        for device in map.view.devices().filter(|device| device.node == node) {
            let store = self.local.as_ref().and_then(|local| local.get(device.id));
            let candidates = store.map(|store| store.sweep_candidates()).unwrap_or_default();
            let needs_room = usage.get(&device.id).is_some_and(is_nearly_full)
                && candidates.needs_full_pass(NEARLY_FULL_PERIOD);
            // A device that is left out misses what the groups report to this sweep.
            if needs_room || device.state.is_gone() {
                candidates.request_full_pass();
            }
            if !device.state.is_gone() {
                devices.insert(device.id, candidates);
            }
        }
        devices
    }

    /// Deletes the orphans of these datasources, and returns their number. A device or a group that
    /// fails is left to the next sweep.
    pub(crate) async fn sweep(
        &mut self,
        devices: &SweptDevices,
        datasources: &[DatasourceId],
    ) -> u64 {
        let mut horizons = BTreeMap::new();
        for datasource in datasources {
            let start = self.advance_horizon(GroupId::from(*datasource)).await;
            let Ok(start) = start.inspect_err(|error| self.report(*datasource, error)) else {
                continue;
            };
            horizons.insert(*datasource, start.horizon);
            let before = self.indexes.insert(*datasource, start.index).unwrap_or(0);
            // A recovery skips indexes, but counts from a replica that may have lagged.
            let was_recovered = start.index.abs_diff(before) >= LOST_ENTRIES_MAX / 2;
            if start.abandoned_index > before || was_recovered {
                devices.values().for_each(|candidates| candidates.request_full_pass());
            }
        }
        let mut running = FuturesUnordered::new();
        for (device, candidates) in devices {
            running.push(DeviceSweep::new(self, *device, candidates, &horizons).run());
        }
        let mut deleted = 0;
        while let Some(count) = running.next().await {
            deleted += count;
            self.worker.set_queue(running.len() as u64);
        }
        deleted
    }

    fn report(&self, datasource: DatasourceId, error: &str) {
        tracing::info!(%datasource, %error, "some shards are left to the next orphan sweep");
        self.worker.failed(error);
    }

    /// Commits and returns a new horizon. The group then rejects instances started before it.
    async fn advance_horizon(&self, group: GroupId) -> Result<SweepStart, String> {
        let age = u64::try_from(self.orphan_after.as_micros()).unwrap_or(u64::MAX);
        // Every node sweeps, and one whose clock is ahead must not fail the uploads of the others.
        let collection = self.began_at.unwrap_or_else(|| clock_stamp().0).saturating_sub(age);
        let what = meta::content_command::What::AdvanceHorizon(meta::AdvanceHorizon { collection });
        let content = meta::ContentCommand { what: Some(what) };
        let command = meta::Command {
            what: Some(meta::command::What::Content(content)),
            ..meta::Command::default()
        };
        let done = self.metadata.propose(group, command, Instant::now() + DEADLINE).await;
        let proposed = done.map_err(|error| error.to_string())?;
        let query = meta::query::What::Scrub(meta::ScrubQuery {});
        let answer = GroupCalls::new(&*self.metadata, group).ask(query).await;
        let meta::answer::What::Scrub(record) = answer.map_err(|error| error.to_string())? else {
            return Err("the group returned an unexpected reply type".into());
        };
        Ok(SweepStart {
            horizon: Stamp(proposed.done.number),
            index: proposed.index,
            abandoned_index: record.abandoned_index,
        })
    }
}
