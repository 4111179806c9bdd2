//! The orphan sweep deletes shards that no record references, for example after a gateway crashed
//! during an upload. Each node lists its own devices once, however many groups there are.
//!
//! Invariant: the group first commits a new collection horizon, which is a point in time. From then
//! on it rejects every command that refers to an instance (an encoding of a chunk) started before
//! the horizon. *Only then* does the sweep list the devices and ask the group which instances are
//! unreferenced. So no command in flight can add a reference to a shard that the sweep deletes.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{DatasourceId, DeviceId, GroupId, Stamp};
use skep_raft::handle::Metadata;
use skep_raft::workers::{WorkerHandle, WorkerName};
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;

use super::calls::GroupCalls;
use super::surplus::release_stray;
use crate::chunk_io::{Groups, clock_stamp, instance_record};
use crate::chunk_rpc::{ShardTransport, TransportError};
use crate::cluster_map::ClusterMaps;
use crate::device_store::{ShardHeader, ShardKey};

/// The number of shards listed per request.
const PAGE: u32 = 1_000;
/// The pause between pages, which leaves the device and the groups time for requests.
const PAGE_PAUSE: Duration = Duration::from_millis(50);
/// The number of shards that are gathered before their groups are asked.
const GATHERED_MAX: usize = 16_000;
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
        Self { metadata, maps, transport, orphan_after, worker, began_at: None }
    }

    /// Sweeps this node's devices periodically, until `stop` is cancelled.
    pub async fn run(mut self, raft: Metadata, stop: CancellationToken) {
        self.worker = raft.worker(WorkerName::Sweep);
        while stop.run_until_cancelled(sleep(self.orphan_after)).await.is_some() {
            let map = self.maps.current();
            let own = map.view.devices().filter(|it| it.node == raft.node() && !it.state.is_gone());
            let devices: Vec<DeviceId> = own.map(|device| device.id).collect();
            let datasources: Vec<DatasourceId> = map.datasources.keys().copied().collect();
            self.worker.set_queue(devices.len() as u64);
            self.began_at = raft.cluster_time();
            if devices.is_empty() || self.began_at.is_none() || self.worker.is_paused() {
                continue;
            }
            let _busy = self.worker.busy();
            match stop.run_until_cancelled(self.sweep(&devices, &datasources)).await {
                Some(0) => {}
                Some(deleted) => tracing::info!(deleted, "deleted orphaned shards"),
                None => return,
            }
        }
    }

    /// Deletes the orphans of these datasources, and returns their number. A device or a group that
    /// fails is left to the next sweep.
    pub(crate) async fn sweep(&self, devices: &[DeviceId], datasources: &[DatasourceId]) -> u64 {
        let mut pass = SweepPass::default();
        for datasource in datasources {
            match self.advance_horizon(GroupId::from(*datasource)).await {
                Ok(horizon) => {
                    pass.horizons.insert(*datasource, horizon);
                }
                Err(error) => self.report(*datasource, &error),
            }
        }
        for (index, device) in devices.iter().enumerate() {
            if let Err(error) = self.sweep_device(*device, &mut pass).await {
                tracing::debug!(%device, %error, "a device was not swept");
            }
            self.worker.set_queue((devices.len() - index - 1) as u64);
        }
        pass.deleted
    }

    fn report(&self, datasource: DatasourceId, error: &str) {
        tracing::info!(%datasource, %error, "the orphan sweep failed; the next one starts over");
        self.worker.failed(error);
    }

    /// Lists a device once, and sorts its old shards by the datasource in their headers.
    async fn sweep_device(
        &self,
        device: DeviceId,
        pass: &mut SweepPass,
    ) -> Result<(), TransportError> {
        let (mut after, mut old) = (None, BTreeMap::<DatasourceId, Vec<ShardHeader>>::new());
        loop {
            let page = self.transport.list(device, after, PAGE).await?;
            after = page.last().map(ShardHeader::key);
            let is_last = page.len() < PAGE as usize;
            for shard in page {
                let owner = shard.datasource;
                if pass.horizons.get(&owner).is_some_and(|horizon| shard.began < *horizon) {
                    old.entry(owner).or_default().push(shard);
                }
            }
            let gathered: usize = old.values().map(Vec::len).sum();
            if is_last || gathered >= GATHERED_MAX {
                for (datasource, shards) in std::mem::take(&mut old) {
                    self.sweep_shards(datasource, device, &shards, pass).await?;
                }
            }
            if is_last {
                return Ok(());
            }
            sleep(PAGE_PAUSE).await;
        }
    }

    async fn sweep_shards(
        &self,
        datasource: DatasourceId,
        device: DeviceId,
        shards: &[ShardHeader],
        pass: &mut SweepPass,
    ) -> Result<(), TransportError> {
        for page in shards.chunks(PAGE as usize) {
            match self.delete_orphans(datasource, device, page).await {
                Ok(deleted) => pass.deleted += deleted,
                Err(SweepError::Device(error)) => return Err(error),
                Err(SweepError::Group(error)) => {
                    self.report(datasource, &error);
                    pass.horizons.remove(&datasource);
                    break;
                }
            }
        }
        Ok(())
    }

    /// Asks a group about a page of its shards, and returns the number that were deleted.
    async fn delete_orphans(
        &self,
        datasource: DatasourceId,
        device: DeviceId,
        old: &[ShardHeader],
    ) -> Result<u64, SweepError> {
        self.worker.admit(old.len() as u64).await;
        self.worker.done(old.len() as u64);
        let answer = self.orphans(datasource.into(), device, old).await;
        let meta::OrphansAnswer { places, strays } = answer.map_err(SweepError::Group)?;
        let at = |place: u32| old.get(usize::try_from(place).ok()?);
        for stray in strays {
            let Some(shard) = at(stray.place) else { continue };
            let calls = GroupCalls::new(&*self.metadata, datasource);
            let released = release_stray(calls, &*self.transport, device, shard, stray).await;
            released.map_err(|error| SweepError::Group(error.to_string()))?;
        }
        let mut deleted = 0;
        for place in places {
            let Some(shard) = at(place) else { continue };
            if self.may_be_last_instance(shard).await.map_err(SweepError::Group)? {
                tracing::warn!(
                    chunk = %shard.chunk,
                    %device,
                    "an orphan is kept, because its chunk's recorded shards were not found"
                );
                continue;
            }
            self.transport.delete(device, shard.key()).await.map_err(SweepError::Device)?;
            deleted += 1;
        }
        Ok(deleted)
    }

    /// Returns true if an orphan's chunk is in use, but too few of the shards in the chunk's record
    /// can be found. The orphan may then be the only readable instance of the chunk. This happens
    /// if the group was recovered from an old replica, whose record predates a re-encoding.
    async fn may_be_last_instance(&self, orphan: &ShardHeader) -> Result<bool, String> {
        let query = meta::ChunkQuery { chunk: Some(instance_record(orphan.chunk.0)) };
        let calls = GroupCalls::new(&*self.metadata, orphan.datasource);
        let answer = calls.ask(meta::query::What::Chunk(query)).await;
        let meta::answer::What::Chunk(record) = answer.map_err(|error| error.to_string())? else {
            return Ok(false);
        };
        let mut found = 0_u32;
        for (shard, device) in (0_u8..).zip(record.device_ids()) {
            let key = ShardKey { instance: record.instance.unwrap_or_default().into(), shard };
            found += u32::from(self.transport.stat(device, key).await.is_ok());
        }
        Ok(found < record.code.unwrap_or_default().data)
    }

    /// Commits and returns a new horizon. The group then rejects instances started before it.
    async fn advance_horizon(&self, group: GroupId) -> Result<Stamp, String> {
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
        done.map(|proposed| Stamp(proposed.done.number)).map_err(|error| error.to_string())
    }

    /// Asks which of a device's shards no record references.
    async fn orphans(
        &self,
        group: GroupId,
        device: DeviceId,
        shards: &[ShardHeader],
    ) -> Result<meta::OrphansAnswer, String> {
        let found = |shard: &ShardHeader| meta::FoundInstance {
            chunk: Some(instance_record(shard.chunk.0)),
            instance: Some(instance_record(shard.instance)),
            begun: shard.began.0,
            shard: u32::from(shard.shard),
            device: device.0,
        };
        let query = meta::OrphansQuery { instances: shards.iter().map(found).collect() };
        let query = meta::Query { what: Some(meta::query::What::Orphans(query)), reach: None };
        let answer = self.metadata.query(group, query, Instant::now() + DEADLINE).await;
        match answer.map_err(|error| error.to_string())?.what {
            Some(meta::answer::What::Orphans(orphans)) => Ok(orphans),
            _other => Err("the group returned an unexpected reply type".into()),
        }
    }
}

/// The state of one sweep.
#[derive(Default)]
struct SweepPass {
    /// The committed horizon of each datasource that is being swept.
    horizons: BTreeMap<DatasourceId, Stamp>,
    deleted: u64,
}

/// An error from sweeping one device.
enum SweepError {
    Device(TransportError),
    Group(String),
}
