//! The orphan sweep deletes shards that no record references, for example after a gateway crashed
//! during an upload.
//!
//! Invariant: the group first commits a new collection horizon, after which it rejects every
//! command with an instance started before the horizon. *Only then* does the sweep list the devices
//! and ask the group which instances are unreferenced. So no command in flight can add a reference
//! to a shard that the sweep deletes.

use std::sync::Arc;
use std::time::Duration;

use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{DatasourceId, DeviceId, GroupId, PgId, PoolId, Stamp};
use skep_raft::handle::Metadata;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::chunk_io::{Groups, clock_stamp, instance_record};
use crate::chunk_rpc::{ShardTransport, TransportError};
use crate::cluster_map::{ClusterMap, ClusterMaps};
use crate::device_store::ShardHeader;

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
}

impl SweepWorker {
    /// Creates the worker without starting it.
    pub fn new(
        metadata: Arc<dyn Groups>,
        maps: ClusterMaps,
        transport: Arc<dyn ShardTransport>,
        orphan_after: Duration,
    ) -> Self {
        Self { metadata, maps, transport, orphan_after }
    }

    /// Sweeps periodically until `stop` is cancelled, for the groups that `raft` leads.
    pub async fn run(self, raft: Metadata, stop: CancellationToken) {
        while stop.run_until_cancelled(tokio::time::sleep(self.orphan_after)).await.is_some() {
            let datasources: Vec<DatasourceId> =
                self.maps.current().datasources.keys().copied().collect();
            for datasource in datasources {
                let work = async {
                    if raft.is_leader(GroupId::from(datasource)).await {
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
                    }
                    None => return,
                }
            }
        }
    }

    /// Deletes the orphans of one datasource. Returns the number of deleted shards.
    pub(crate) async fn sweep(&self, datasource: DatasourceId) -> Result<u64, String> {
        let horizon = self.advance_horizon(GroupId::from(datasource)).await?;
        let map = self.maps.current();
        let Some(pool) = map.datasources.get(&datasource).map(|datasource| datasource.pool) else {
            return Ok(0);
        };
        let mut deleted = 0;
        for device in map.view.devices().map(|device| device.id) {
            for group in placement_groups(&map, pool) {
                match self.sweep_group(datasource, device, group, horizon).await {
                    Ok(orphans) => deleted += orphans,
                    // A later sweep cleans up this device.
                    Err(SweepError::Device(error)) => {
                        tracing::debug!(%device, %error, "a device was not swept");
                        break;
                    }
                    Err(SweepError::Group(error)) => return Err(error),
                }
            }
        }
        Ok(deleted)
    }

    async fn sweep_group(
        &self,
        datasource: DatasourceId,
        device: DeviceId,
        group: PgId,
        horizon: Stamp,
    ) -> Result<u64, SweepError> {
        let (mut after, mut deleted) = (None, 0);
        loop {
            let page = self
                .transport
                .list(device, group, after, PAGE)
                .await
                .map_err(SweepError::Device)?;
            after = page.last().map(ShardHeader::key);
            let is_last = page.len() < usize::try_from(PAGE).unwrap_or(usize::MAX);
            let old: Vec<ShardHeader> = page
                .into_iter()
                .filter(|shard| shard.datasource == datasource && shard.began < horizon)
                .collect();
            for place in
                self.orphans(GroupId::from(datasource), &old).await.map_err(SweepError::Group)?
            {
                let Some(shard) = old.get(place) else { continue };
                self.transport.delete(device, shard.key()).await.map_err(SweepError::Device)?;
                deleted += 1;
            }
            if is_last {
                return Ok(deleted);
            }
        }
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

    /// Returns the indexes in `shards` of those whose instance no record references.
    async fn orphans(&self, group: GroupId, shards: &[ShardHeader]) -> Result<Vec<usize>, String> {
        if shards.is_empty() {
            return Ok(Vec::new());
        }
        let found = |shard: &ShardHeader| meta::FoundInstance {
            chunk: Some(instance_record(shard.chunk.0)),
            instance: Some(instance_record(shard.instance)),
            begun: shard.began.0,
        };
        let query = meta::OrphansQuery { instances: shards.iter().map(found).collect() };
        let query = meta::Query { what: Some(meta::query::What::Orphans(query)), reach: None };
        let answer = self.metadata.query(group, query, Instant::now() + DEADLINE).await;
        match answer.map_err(|error| error.to_string())?.what {
            Some(meta::answer::What::Orphans(orphans)) => Ok(orphans
                .places
                .into_iter()
                .filter_map(|place| usize::try_from(place).ok())
                .collect()),
            _other => Err("the group returned an unexpected reply type".into()),
        }
    }
}

/// An error from sweeping one placement group on one device.
enum SweepError {
    Device(TransportError),
    Group(String),
}

fn placement_groups(map: &ClusterMap, pool: PoolId) -> impl Iterator<Item = PgId> {
    let count = map.pools.get(&pool).map_or(0, |pool| pool.count.get());
    (0..count).map(move |index| PgId { pool, index })
}
