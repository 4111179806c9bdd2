//! Finds chunks with shards on unavailable devices, in the datasources that this node leads.
//!
//! A shard on a device that was declared lost is reported as missing, which queues its chunk for
//! repair. A silent (unresponsive) device may return, so its chunks are only counted for `skep
//! status`. The count is replicated, so all nodes report the same value, even after a leader
//! change.
//!
//! The worker also queues chunks that an older placement set protects less than the profile
//! requires, such as those that a single node spread over its own disks before others joined.
//!
//! Chunk records are not indexed by device; their placement group determines the devices. So
//! whenever the set of unavailable devices or the placement changes, the worker walks all records,
//! at most 100,000 per second. New writes follow the change, and a second walk catches writes that
//! were in flight during the first.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use futures_util::{StreamExt, TryStreamExt, stream};
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::choose::DeviceFailure;
use skep_placement::cluster_view::DeviceState;
use skep_placement::ids::{ChunkId, DatasourceId, DeviceId, GroupId, PoolId};
use skep_raft::errors::{ProposeError, QueryError};
use skep_raft::handle::Metadata;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::cluster_map::{ClusterMap, ClusterMaps, code};
use crate::device_health::DeviceHealth;

/// The polling interval for device health.
const INTERVAL: Duration = Duration::from_secs(1);
/// How long a device must be down to count as silent. A restart takes less than this.
const SILENT_AFTER: Duration = Duration::from_secs(10);
/// The delay before the second walk. By then, all commands created before the devices changed have
/// finished.
const SECOND_WALK_AFTER: Duration = Duration::from_secs(60);
/// The number of chunk records per page.
const PAGE: u32 = 1_000;
/// The number of concurrent commands. They share a session with the commands of clients.
const CONCURRENCY: usize = 64;
/// The pause between pages.
const PAUSE: Duration = Duration::from_millis(10);
/// Deadline of a query or a command.
const DEADLINE: Duration = Duration::from_secs(8);

/// Devices whose shards cannot be read.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct UnavailableDevices {
    /// Unresponsive devices that may return.
    silent: BTreeSet<DeviceId>,
    /// Devices that were declared permanently lost.
    lost: BTreeSet<DeviceId>,
}

/// The last walk of a datasource.
#[derive(Debug)]
struct LastWalk {
    gone: UnavailableDevices,
    /// The result of [`placement_changes`] at that time.
    changes: usize,
    /// The time of the next walk if no device changes.
    next: Option<Instant>,
}

/// An error that interrupted a walk. The walk is restarted.
#[derive(Debug, thiserror::Error)]
enum WalkError {
    #[error(transparent)]
    Query(#[from] QueryError),
    #[error(transparent)]
    Propose(#[from] ProposeError),
    #[error("the group returned an unexpected reply type")]
    Answer,
}

/// The worker that finds chunks on silent and lost devices.
#[derive(Debug)]
pub struct ExposureWorker {
    metadata: Metadata,
    maps: ClusterMaps,
    health: DeviceHealth,
    silent_since: BTreeMap<DeviceId, Instant>,
    walks: BTreeMap<DatasourceId, LastWalk>,
}

impl ExposureWorker {
    /// Creates the worker without starting it.
    pub fn new(metadata: Metadata, maps: ClusterMaps, health: DeviceHealth) -> Self {
        Self { metadata, maps, health, silent_since: BTreeMap::new(), walks: BTreeMap::new() }
    }

    /// Runs until `stop` is cancelled.
    pub async fn run(mut self, stop: CancellationToken) {
        let mut ticks = tokio::time::interval(INTERVAL);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        while stop.run_until_cancelled(ticks.tick()).await.is_some() {
            let map = self.maps.current();
            let gone = self.gone(&map);
            // A device has only just gone down and may be restarting. Until that is clear, keep the
            // previous count, even if another leader recorded it.
            if self.silent_since.len() != gone.silent.len() {
                continue;
            }
            for datasource in map.datasources.keys() {
                if !self.metadata.is_leader(GroupId::from(*datasource)).await {
                    self.walks.remove(datasource);
                } else if stop
                    .run_until_cancelled(self.walk_if_due(&map, *datasource, &gone))
                    .await
                    .is_none()
                {
                    return;
                }
            }
        }
    }

    fn gone(&mut self, map: &ClusterMap) -> UnavailableDevices {
        let (failures, now) = (self.health.failures(), Instant::now());
        let (lost, known): (Vec<_>, Vec<_>) =
            map.view.devices().partition(|device| device.state == DeviceState::Lost);
        let down = known
            .iter()
            .map(|device| device.id)
            .filter(|id| failures.get(id) == Some(&DeviceFailure::Down))
            .collect::<BTreeSet<_>>();
        self.silent_since.retain(|device, _| down.contains(device));
        for device in down {
            self.silent_since.entry(device).or_insert(now);
        }
        let is_silent =
            |(_, since): &(&DeviceId, &Instant)| now.duration_since(**since) >= SILENT_AFTER;
        let silent =
            self.silent_since.iter().filter(is_silent).map(|(device, _)| *device).collect();
        UnavailableDevices { silent, lost: lost.into_iter().map(|device| device.id).collect() }
    }

    /// Walks the chunks of a datasource if a walk is due.
    async fn walk_if_due(
        &mut self,
        map: &ClusterMap,
        datasource: DatasourceId,
        gone: &UnavailableDevices,
    ) {
        let changes = placement_changes(map, datasource);
        let last = self
            .walks
            .get(&datasource)
            .filter(|walk| walk.gone == *gone && walk.changes == changes);
        if last.is_some_and(|walk| walk.next.is_none_or(|next| next > Instant::now())) {
            return;
        }
        let is_first = last.is_none();
        match self.walk(map, datasource, gone).await {
            Ok(()) => {
                let again = is_first.then(|| Instant::now() + SECOND_WALK_AFTER);
                self.walks
                    .insert(datasource, LastWalk { gone: gone.clone(), changes, next: again });
            }
            Err(error) => {
                tracing::info!(
                    %datasource,
                    %error,
                    "failed to scan for chunks on unavailable devices; will retry"
                );
            }
        }
    }

    async fn walk(
        &self,
        map: &ClusterMap,
        datasource: DatasourceId,
        gone: &UnavailableDevices,
    ) -> Result<(), WalkError> {
        let (mut silent_chunks, mut after) = (0, None);
        while *gone != UnavailableDevices::default() || placement_changes(map, datasource) > 0 {
            let page = self.page(datasource, after).await?;
            let mut reports = Vec::new();
            for placed in &page.chunks {
                match exposure(map, placed, gone) {
                    Exposure::None => {}
                    Exposure::Silent => silent_chunks += 1,
                    Exposure::Weak(listed) => {
                        reports.push(self.propose(
                            datasource,
                            meta::content_command::What::ShardRepaired(listed),
                        ));
                    }
                    Exposure::Lost(report) => reports.push(
                        self.propose(datasource, meta::content_command::What::ReportDamage(report)),
                    ),
                }
            }
            stream::iter(reports).buffer_unordered(CONCURRENCY).try_collect::<()>().await?;
            after = page.chunks.last().and_then(|placed| placed.chunk);
            if !page.more {
                break;
            }
            tokio::time::sleep(PAUSE).await;
        }
        let totals = self.ask(datasource, meta::query::What::Totals(meta::TotalsQuery {})).await?;
        let meta::answer::What::Totals(totals) = totals else { return Err(WalkError::Answer) };
        if totals.silent_chunks != silent_chunks {
            self.propose(
                datasource,
                meta::content_command::What::CountSilent(meta::CountSilent {
                    chunks: silent_chunks,
                }),
            )
            .await?;
        }
        Ok(())
    }

    async fn page(
        &self,
        datasource: DatasourceId,
        after: Option<meta::InstanceId>,
    ) -> Result<meta::RepairPage, WalkError> {
        match self
            .ask(datasource, meta::query::What::Placed(meta::PlacedQuery { after, limit: PAGE }))
            .await?
        {
            meta::answer::What::Placed(page) => Ok(page),
            _other => Err(WalkError::Answer),
        }
    }

    async fn ask(
        &self,
        datasource: DatasourceId,
        what: meta::query::What,
    ) -> Result<meta::answer::What, WalkError> {
        let query = meta::Query { what: Some(what), reach: None };
        let answer = self
            .metadata
            .query(GroupId::from(datasource), query, Instant::now() + DEADLINE)
            .await?;
        answer.what.ok_or(WalkError::Answer)
    }

    async fn propose(
        &self,
        datasource: DatasourceId,
        what: meta::content_command::What,
    ) -> Result<(), ProposeError> {
        let content = meta::ContentCommand { what: Some(what) };
        let command = meta::Command {
            what: Some(meta::command::What::Content(content)),
            ..meta::Command::default()
        };
        match self
            .metadata
            .propose(GroupId::from(datasource), command, Instant::now() + DEADLINE)
            .await
        {
            // A rejection means that the chunk has since been deleted or re-encoded.
            Ok(_) | Err(ProposeError::Rejected(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }
}

/// Returns how many placement sets of a datasource's pool have been replaced so far.
fn placement_changes(map: &ClusterMap, datasource: DatasourceId) -> usize {
    let pool = map.datasources.get(&datasource).and_then(|found| map.pools.get(&found.pool));
    pool.map_or(0, |pool| pool.groups.iter().map(|sets| sets.past.len()).sum())
}

/// The effect of unavailable devices and placement changes on a chunk.
#[derive(Debug, PartialEq)]
enum Exposure {
    /// The chunk is unaffected or already queued for repair.
    None,
    /// The chunk has shards on silent devices.
    Silent,
    /// The chunk has shards on lost devices, which this report lists.
    Lost(meta::ReportDamage),
    /// The chunk is less protected than the profile requires. This command lists its devices in
    /// its record, which queues it for a move to the current placement set.
    Weak(meta::ShardRepaired),
}

fn exposure(map: &ClusterMap, placed: &meta::PlacedChunk, gone: &UnavailableDevices) -> Exposure {
    let (Some(chunk), Some(record)) = (placed.chunk, placed.record.as_ref()) else {
        return Exposure::None;
    };
    let total = record.code.as_ref().and_then(code).map_or(0, |code| usize::from(code.total()));
    let devices = map.devices_of(&ChunkId(chunk.into()), record);
    let on = |gone: &BTreeSet<DeviceId>| {
        let shards = (0_u32..)
            .zip(devices.iter().take(total))
            .filter(|(shard, device)| record.missing & (1 << shard) == 0 && gone.contains(*device));
        shards.fold(0_u32, |found, (shard, _)| found | (1 << shard))
    };
    let is_queued = record.missing != 0 || record.below_profile || !record.devices.is_empty();
    match (on(&gone.lost), on(&gone.silent)) {
        (0, _) if !is_queued && is_weak(map, ChunkId(chunk.into()), record) => {
            Exposure::Weak(meta::ShardRepaired {
                chunk: Some(chunk),
                instance: record.instance,
                missing_was: 0,
                missing: 0,
                devices: devices.iter().take(total).map(|device| device.0).collect(),
                epoch: record.epoch,
                damage_reports_was: record.damage_reports,
            })
        }
        (0, silent) if silent != 0 && !is_queued => Exposure::Silent,
        (0, _) => Exposure::None,
        (lost, _) => Exposure::Lost(meta::ReportDamage {
            chunk: Some(chunk),
            instance: record.instance,
            missing: lost,
        }),
    }
}

/// Returns whether a chunk in a past placement set has too little parity, or several shards in one
/// failure domain. A record that is newer than the map is never weak: its devices are unknown.
fn is_weak(map: &ClusterMap, chunk: ChunkId, record: &meta::ChunkRecord) -> bool {
    let Some((_, sets, pool)) = map.place(PoolId(record.pool), &chunk) else { return false };
    let past = sets.past.iter().find(|(epoch, _)| epoch.0 == record.epoch);
    let (Some((_, devices)), Some(code)) = (past, record.code.as_ref().and_then(code)) else {
        return false;
    };
    let total = usize::from(code.total());
    let domain = |device: &DeviceId| map.view.domain_of(*device, pool.profile.domain);
    let domains: BTreeSet<_> = devices.iter().take(total).map(domain).collect();
    domains.len() < total || code.parity() < pool.profile.code.parity()
}

#[cfg(test)]
mod tests {
    use skep_placement::chunk::PgCount;
    use skep_placement::cluster_view::{ClusterView, Device};
    use skep_placement::ids::{Epoch, NodeId};
    use skep_placement::placement_map::PlacementGroup;
    use skep_placement::profile::Profile;

    use super::*;
    use crate::cluster_map::{PgSets, PoolMap, code_record};

    /// Returns a map with all placement groups on devices 1, 2 and 3.
    fn map() -> ClusterMap {
        let profile: Profile = "2+1".parse().unwrap();
        let count = PgCount::NEW_POOL;
        let group = PlacementGroup::new([1, 2, 3].map(DeviceId).to_vec());
        let groups =
            vec![PgSets { group, past: Vec::new() }; usize::try_from(count.get()).unwrap()];
        let pool = PoolMap { profile, automatic: true, count, groups };
        ClusterMap { pools: BTreeMap::from([(PoolId(1), pool)]), ..ClusterMap::default() }
    }

    fn placed(change: impl FnOnce(&mut meta::ChunkRecord)) -> meta::PlacedChunk {
        let id = Some(meta::InstanceId { node: 1, boot: 1, counter: 1 });
        let code = Some(code_record("2+1".parse().unwrap()));
        let mut record = meta::ChunkRecord {
            instance: id,
            code,
            pool: 1,
            epoch: 1,
            ..meta::ChunkRecord::default()
        };
        change(&mut record);
        meta::PlacedChunk { chunk: id, record: Some(record) }
    }

    fn gone(silent: &[u64], lost: &[u64]) -> UnavailableDevices {
        let set = |ids: &[u64]| ids.iter().copied().map(DeviceId).collect();
        UnavailableDevices { silent: set(silent), lost: set(lost) }
    }

    #[test]
    fn shards_on_lost_devices_are_reported_and_those_on_silent_ones_counted() {
        let map = map();
        let missing = |exposure| match exposure {
            Exposure::Lost(report) => Some(report.missing),
            Exposure::None | Exposure::Silent | Exposure::Weak(_) => None,
        };
        assert_eq!(
            exposure(&map, &placed(|_| {}), &gone(&[4], &[5])),
            Exposure::None,
            "others are gone"
        );
        assert_eq!(exposure(&map, &placed(|_| {}), &gone(&[2], &[])), Exposure::Silent);
        assert_eq!(
            missing(exposure(&map, &placed(|_| {}), &gone(&[2], &[3]))),
            Some(0b100),
            "lost devices take precedence"
        );
        let lacking = placed(|record| record.missing = 0b010);
        assert_eq!(
            exposure(&map, &lacking, &gone(&[1], &[2])),
            Exposure::None,
            "it waits for repair already"
        );
        assert_eq!(
            missing(exposure(&map, &lacking, &gone(&[], &[1, 2]))),
            Some(0b001),
            "only what is new is reported"
        );
        let elsewhere = placed(|record| record.devices = vec![7, 8, 9]);
        assert_eq!(
            missing(exposure(&map, &elsewhere, &gone(&[], &[1, 8]))),
            Some(0b010),
            "its own list of devices counts"
        );
    }

    #[test]
    fn chunks_that_an_older_set_protects_too_little_are_queued() {
        let mut map = map();
        let device = |(id, node)| Device {
            id: DeviceId(id),
            node: NodeId(node),
            zone: "z".into(),
            weight: 1,
            state: DeviceState::Up,
        };
        map.view = ClusterView::new([(1, 1), (2, 2), (3, 3), (4, 1), (5, 1)].map(device));
        let set = |epoch, ids: [u64; 3]| (Epoch(epoch), ids.map(DeviceId).to_vec());
        for sets in &mut map.pools.get_mut(&PoolId(1)).unwrap().groups {
            sets.group.epoch = Epoch(3);
            sets.past = vec![set(2, [4, 2, 3]), set(1, [1, 4, 5])];
        }
        let listed = |epoch, code: &str| {
            let code = Some(code_record(code.parse().unwrap()));
            let chunk = placed(|record| (record.epoch, record.code) = (epoch, code));
            match exposure(&map, &chunk, &gone(&[], &[])) {
                Exposure::Weak(command) => Some(command.devices),
                Exposure::None | Exposure::Silent | Exposure::Lost(_) => None,
            }
        };
        assert_eq!(listed(1, "2+1"), Some(vec![1, 4, 5]), "all shards are on one node");
        assert_eq!(listed(1, "1+1"), Some(vec![1, 4]), "both copies are on one node");
        assert_eq!(listed(2, "1+0"), Some(vec![4]), "there is only one copy");
        assert_eq!(listed(2, "2+1"), None, "the older set is good enough");
        assert_eq!(listed(4, "1+0"), None, "the map does not know the devices yet");
    }
}
