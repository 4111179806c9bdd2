//! Counts the chunks with shards on silent devices, in the datasources that this node leads.
//!
//! A silent device may return within its grace period, so its chunks are not queued, but only
//! counted for `skep status`. The count is replicated, so all nodes report the same value, even
//! after a leader change.
//!
//! The worker walks all records whenever the silent devices or the topology change. A second walk
//! catches writes that were in flight during the first.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{DatasourceId, DeviceId};
use skep_raft::handle::Metadata;
use tokio::sync::watch;
use tokio::time::Instant;

use super::backlog::Backlog;
use super::calls::{GroupCallError, GroupCalls, end_of};
use super::scan::{PAGE, PAUSE};
use super::silence::SilentDevices;
use crate::cluster_map::ClusterMaps;
use crate::device_health::DeviceHealth;

/// How long a device must be down to count as silent. A restart takes less than this.
const SILENT_AFTER: Duration = Duration::from_secs(10);
/// The delay before the second walk. By then, all commands created before the devices changed have
/// finished.
const SECOND_WALK_AFTER: Duration = Duration::from_secs(60);

/// The last walk of a datasource.
#[derive(Debug)]
struct LastWalk {
    silent: BTreeSet<DeviceId>,
    topology: u64,
    /// The time of the next walk if nothing changes.
    next: Option<Instant>,
}

/// Keeps the counts up to date, until the future is dropped.
pub async fn run(
    metadata: Metadata,
    maps: ClusterMaps,
    health: DeviceHealth,
    mut backlog: watch::Receiver<Backlog>,
) {
    let mut devices = SilentDevices::default();
    let mut walks: BTreeMap<DatasourceId, LastWalk> = BTreeMap::new();
    while backlog.changed().await.is_ok() {
        let (map, led) = (maps.current(), backlog.borrow().clone());
        walks.retain(|datasource, _| led.contains_key(datasource));
        devices.observe(&map, &health);
        let (silent, topology) = (devices.for_at_least(SILENT_AFTER), map.topology);
        // A device has only just gone down and may be restarting. Until that is clear, keep the
        // previous count, even if another leader recorded it.
        if silent != devices.for_at_least(Duration::ZERO) {
            continue;
        }
        for (datasource, totals) in led {
            let last = walks
                .get(&datasource)
                .filter(|walk| walk.silent == silent && walk.topology == topology);
            let is_due = last.is_none_or(|walk| walk.next.is_some_and(|at| at <= Instant::now()));
            // Keep counting the chunks of a device that was declared lost until the scan has queued
            // them for repair.
            if !is_due || !map.is_scanned(&totals) {
                continue;
            }
            let next = last.is_none().then(|| Instant::now() + SECOND_WALK_AFTER);
            match count(GroupCalls::new(&metadata, datasource), &silent).await {
                Ok(()) => {
                    walks.insert(datasource, LastWalk { silent: silent.clone(), topology, next });
                }
                Err(error) => {
                    tracing::info!(%datasource, %error, "failed to count silent shards");
                }
            }
        }
    }
}

async fn count(group: GroupCalls<'_>, silent: &BTreeSet<DeviceId>) -> Result<(), GroupCallError> {
    let (mut chunks, mut after) = (0, None);
    while !silent.is_empty() {
        let query = meta::query::What::Placed(meta::PlacedQuery { after, limit: PAGE });
        let page = group.chunks(query).await?;
        for record in page.chunks.iter().filter_map(|placed| placed.record.as_ref()) {
            let is_exposed = record.device_ids().iter().any(|device| silent.contains(device));
            chunks += u64::from(is_exposed && !record.needs_repair());
        }
        after = end_of(&page);
        if after.is_none() {
            break;
        }
        tokio::time::sleep(PAUSE).await;
    }
    if group.totals().await?.silent_chunks != chunks {
        group
            .propose(meta::content_command::What::CountSilent(meta::CountSilent { chunks }))
            .await?;
    }
    Ok(())
}
