//! Queues the chunks that must be rebuilt, moved or re-encoded after the topology has changed.
//!
//! Chunk records are not indexed by device, so the leader of each datasource walks all of them, at
//! most 100,000 per second. The group stores the position, and a new leader continues there.
//!
//! Invariant: the start of the scan is committed in the group before the first record is read. From
//! then on, the group itself queues every new chunk record that was placed for an older topology,
//! so the scan cannot miss a chunk that is written while it runs.

use std::time::Duration;

use skep_metadata::wire::meta::v1 as meta;
use skep_metadata::wire::meta::v1::content_command::What;
use skep_placement::assessment::Assessment;
use skep_placement::ids::{ChunkId, DatasourceId};
use skep_raft::handle::Metadata;
use skep_raft::workers::WorkerName;
use tokio::sync::watch;

use super::backlog::Backlog;
use super::calls::{GroupCallError, GroupCalls, end_of};
use crate::cluster_map::{ClusterMap, ClusterMaps, placement_of};

/// The number of chunk records per page.
pub(super) const PAGE: u32 = 1_000;
/// The pause between pages.
pub(super) const PAUSE: Duration = Duration::from_millis(10);

/// Scans the datasources that this node leads, until the future is dropped.
pub async fn run(metadata: Metadata, maps: ClusterMaps, mut backlog: watch::Receiver<Backlog>) {
    let mut queue = metadata.worker(WorkerName::Placement).queue_part(0);
    while backlog.changed().await.is_ok() {
        let led = backlog.borrow().clone();
        queue.set(led.values().filter(|totals| !maps.current().is_scanned(totals)).count());
        for (datasource, totals) in led {
            if !maps.current().is_scanned(&totals)
                && let Err(error) = scan(&metadata, &maps, datasource).await
            {
                tracing::info!(%datasource, %error, "the scan failed; will retry");
                metadata.worker(WorkerName::Placement).failed(error);
            }
        }
    }
}

async fn scan(
    metadata: &Metadata,
    maps: &ClusterMaps,
    datasource: DatasourceId,
) -> Result<(), GroupCallError> {
    let (group, worker) =
        (GroupCalls::new(metadata, datasource), metadata.worker(WorkerName::Placement));
    while metadata.is_leader(datasource.into()).await {
        let (totals, map) = (group.totals().await?, maps.current());
        let topology = map.topology;
        if map.is_scanned(&totals) || !map.is_placed() || topology < totals.topology {
            break;
        }
        worker.admit(1).await;
        if topology > totals.topology {
            group.propose(What::BeginScan(meta::BeginScan { topology })).await?;
            fail::fail_point!("move-scan-begun");
            continue;
        }
        let after = totals.scanned_until;
        let query = meta::query::What::Placed(meta::PlacedQuery { after, limit: PAGE });
        let page = group.chunks(query).await?;
        let findings =
            page.chunks.iter().filter_map(|placed| finding(&map, datasource, placed)).collect();
        let scanned = meta::ContinueScan { topology, after, last: end_of(&page), findings };
        group.propose(What::ContinueScan(scanned)).await?;
        fail::fail_point!("move-scanned");
        worker.done(1);
        tokio::time::sleep(PAUSE).await;
    }
    Ok(())
}

/// Returns the update that a chunk record needs, or `None` if it is up to date.
fn finding(
    map: &ClusterMap,
    datasource: DatasourceId,
    placed: &meta::PlacedChunk,
) -> Option<meta::ScanFinding> {
    // Skip a record that was placed for a newer topology than this map's. It may name devices that
    // this map does not know yet.
    let record = placed.record.as_ref().filter(|record| record.topology <= map.topology)?;
    let (Assessment { gone, away, below_profile, harmless }, _) =
        map.assess(datasource, ChunkId(placed.chunk?.into()), &placement_of(record)?)?;
    let is_new = gone & !record.missing != 0
        || (away, below_profile, harmless) != (record.away, record.below_profile, record.harmless);
    is_new.then_some(meta::ScanFinding {
        chunk: placed.chunk,
        instance: record.instance,
        revision: record.revision,
        gone,
        away,
        below_profile,
        harmless,
    })
}
