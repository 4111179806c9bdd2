//! The orphan sweep deletes shards that no record references, for example after a gateway crashed
//! during an upload.
//!
//! Invariant: the group first commits a new collection horizon, which is a point in time. From then
//! on it rejects every command that refers to an instance (an encoding of a chunk) started before
//! the horizon. *Only then* does the sweep list the devices and ask the group which instances are
//! unreferenced. So no command in flight can add a reference to a shard that the sweep deletes.

use std::sync::Arc;
use std::time::Duration;

use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{DatasourceId, DeviceId, GroupId, Stamp};
use skep_raft::handle::Metadata;
use skep_raft::workers::{WorkerHandle, WorkerName};
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use super::calls::GroupCalls;
use super::surplus::release_stray;
use crate::chunk_io::{Groups, clock_stamp, instance_record};
use crate::chunk_rpc::{ShardTransport, TransportError};
use crate::cluster_map::ClusterMaps;
use crate::device_store::{ShardHeader, ShardKey};

/// The number of shards listed per request.
const PAGE: u32 = 1_000;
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
        Self { metadata, maps, transport, orphan_after, worker }
    }

    /// Sweeps periodically until `stop` is cancelled, for the groups that `raft` leads.
    pub async fn run(mut self, raft: Metadata, stop: CancellationToken) {
        self.worker = raft.worker(WorkerName::Sweep);
        while stop.run_until_cancelled(tokio::time::sleep(self.orphan_after)).await.is_some() {
            let mut datasources: Vec<DatasourceId> =
                self.maps.current().datasources.keys().copied().collect();
            datasources.retain(|id| raft.watch_leader(GroupId::from(*id)).borrow().leads);
            let mut left = datasources.len() as u64;
            self.worker.set_queue(left);
            for datasource in datasources {
                if self.worker.is_paused() {
                    break;
                }
                let work = async {
                    if raft.is_leader(GroupId::from(datasource)).await {
                        let _busy = self.worker.busy();
                        self.sweep(datasource).await
                    } else {
                        Ok(0)
                    }
                };
                match stop.run_until_cancelled(work).await {
                    Some(Ok(0)) => {}
                    Some(Ok(deleted)) => {
                        tracing::info!(%datasource, deleted, "deleted orphaned shards");
                    }
                    Some(Err(error)) => {
                        tracing::info!(
                            %datasource,
                            %error,
                            "the orphan sweep failed; the next one starts over"
                        );
                        self.worker.failed(error);
                    }
                    None => return,
                }
                left -= 1;
                self.worker.set_queue(left);
            }
        }
    }

    /// Deletes the orphans of one datasource. Returns the number of deleted shards.
    pub(crate) async fn sweep(&self, datasource: DatasourceId) -> Result<u64, String> {
        let horizon = self.advance_horizon(GroupId::from(datasource)).await?;
        let map = self.maps.current();
        let mut deleted = 0;
        let present = map.view.devices().filter(|device| !device.state.is_gone());
        for device in present.map(|device| device.id).collect::<Vec<_>>() {
            match self.sweep_device(datasource, device, horizon).await {
                Ok(orphans) => deleted += orphans,
                // A later sweep cleans up this device.
                Err(SweepError::Device(error)) => {
                    tracing::debug!(%device, %error, "a device was not swept");
                }
                Err(SweepError::Group(error)) => return Err(error),
            }
        }
        Ok(deleted)
    }

    async fn sweep_device(
        &self,
        datasource: DatasourceId,
        device: DeviceId,
        horizon: Stamp,
    ) -> Result<u64, SweepError> {
        let (mut after, mut deleted) = (None, 0);
        loop {
            let page =
                self.transport.list(device, after, PAGE).await.map_err(SweepError::Device)?;
            after = page.last().map(ShardHeader::key);
            let is_last = page.len() < usize::try_from(PAGE).unwrap_or(usize::MAX);
            let old: Vec<ShardHeader> = page
                .into_iter()
                .filter(|shard| shard.datasource == datasource && shard.began < horizon)
                .collect();
            self.worker.admit(old.len() as u64).await;
            self.worker.done(old.len() as u64);
            let answer = self.orphans(datasource.into(), device, &old).await;
            let meta::OrphansAnswer { places, strays } = answer.map_err(SweepError::Group)?;
            let at = |place: u32| old.get(usize::try_from(place).ok()?);
            for stray in strays {
                let Some(shard) = at(stray.place) else { continue };
                let calls = GroupCalls::new(&*self.metadata, datasource);
                let released = release_stray(calls, &*self.transport, device, shard, stray).await;
                released.map_err(|error| SweepError::Group(error.to_string()))?;
            }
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
            if is_last {
                return Ok(deleted);
            }
        }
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
        let collection = clock_stamp().0.saturating_sub(age);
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
        if shards.is_empty() {
            return Ok(meta::OrphansAnswer::default());
        }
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

/// An error from sweeping one device.
enum SweepError {
    Device(TransportError),
    Group(String),
}
