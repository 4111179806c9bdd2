//! Polls the totals of the datasources that this node leads, and reports the progress of repairs
//! and moves.
//!
//! The totals are a datasource's counters, such as the bytes that await repair. The storage workers
//! check them instead of each polling its own queue, so an idle datasource gets no queries at all.
//! The counters are replicated, so progress survives a change of leader.

use std::collections::BTreeMap;
use std::time::Duration;

use skep_metadata::wire::meta::v1::GroupTotals;
use skep_placement::ids::DatasourceId;
use skep_raft::handle::Metadata;
use skep_raft::workers::Progress;
use tokio::sync::watch;

use super::repair::Lane;
use super::totals_cache::TotalsCache;
use crate::cluster_map::ClusterMaps;

/// The polling interval.
const INTERVAL: Duration = Duration::from_secs(1);

/// The totals of the datasources that this node leads.
pub type Backlog = BTreeMap<DatasourceId, GroupTotals>;

/// Publishes the backlog at every interval, until the future is dropped.
pub async fn follow(metadata: Metadata, maps: ClusterMaps, published: watch::Sender<Backlog>) {
    let mut lanes = [(Lane::Repair, 0), (Lane::Move, 0)];
    let mut cache = TotalsCache::default();
    while !published.is_closed() {
        tokio::time::sleep(INTERVAL).await;
        let (map, mut backlog) = (maps.current(), Backlog::new());
        for datasource in map.datasources.keys().copied() {
            // A leader that cannot read its group has lost its quorum, and can do no work.
            if metadata.is_leader(datasource.into()).await
                && let Ok(totals) = cache.get(&metadata, datasource.into()).await
            {
                backlog.insert(datasource, totals);
            }
        }
        let leads_the_same = published.borrow().keys().eq(backlog.keys());
        for (lane, total_bytes) in &mut lanes {
            let progress = progress(*lane, &backlog, if leads_the_same { *total_bytes } else { 0 });
            *total_bytes = progress.total_bytes;
            let worker = metadata.worker(lane.worker());
            worker.set_queue(backlog.values().map(|totals| lane.chunks(totals)).sum());
            worker.set_progress(progress);
        }
        published.send_replace(backlog);
    }
}

/// Adds up the progress of all datasources. While any work is left, the total never falls below
/// `total_bytes_was`, so that it does not shrink when one datasource finishes before the others.
fn progress(lane: Lane, backlog: &Backlog, total_bytes_was: u64) -> Progress {
    let (done, left) = backlog.values().fold((0, 0), |(done, left), totals| match lane {
        Lane::Repair => (done + totals.repaired_bytes, left + totals.damaged_bytes),
        Lane::Move => (done + totals.moved_bytes, left + totals.misplaced_bytes),
    });
    let total_bytes = if left == 0 { 0 } else { total_bytes_was.max(done + left) };
    Progress { done_bytes: total_bytes - left, total_bytes }
}
