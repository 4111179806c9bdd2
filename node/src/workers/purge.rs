//! Makes room in the full datasources that this node leads, by purging permanently deleted files.
//! Only datasources with the policy `none` are purged this way. The others wait for `skep purge`.
//!
//! Invariant: only devices that keep reporting themselves as full cause a purge. An unreachable
//! device counts as having room, so an outage never causes deleted files to be purged early.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use bytes::Bytes;
use skep_api::service::jobs::readers_of_the_past;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::choose::DeviceFailure;
use skep_placement::cluster_view::DeviceState;
use skep_placement::ids::{DatasourceId, RecordId};
use skep_placement::profile::FailureDomain;
use skep_raft::errors::ProposeError;
use skep_raft::handle::Metadata;
use skep_raft::workers::WorkerName;
use tokio::sync::watch;
use tokio::time::Instant;

use super::backlog::Backlog;
use super::scan::PAGE;
use crate::chunk_io::content_command;
use crate::chunk_io::limits::BACKGROUND_DEADLINE;
use crate::cluster_map::{ClusterMap, ClusterMaps};
use crate::device_health::DeviceHealth;

/// How long devices must stay full before a purge starts. If a failed upload filled them, its space
/// is freed in less time than this.
const FULL_FOR: Duration = Duration::from_secs(30);
/// The pause between rounds, in which garbage collection frees the space of the purged files.
const ROUND_PAUSE: Duration = Duration::from_secs(20);
/// How long a round that is due also waits for jobs that are queued meanwhile. Without an end, a
/// user could keep the disks full by queueing restores.
const NEW_JOBS_AWAITED_FOR: Duration = Duration::from_secs(600);
/// A round ends once it has purged this percentage of the datasource's chunk bytes.
const ROUND_PERCENT: u64 = 5;
/// A full device compacts before its reclaimable space reaches this percentage of its live shards.
const RECLAIMABLE_PERCENT_MAX: u64 = 8;

/// The progress in one datasource. A new leader starts over, and skips what is already purged.
#[derive(Debug, Default)]
struct PurgeProgress {
    after: Bytes,
    full_since: Option<Instant>,
    purged_at: Option<Instant>,
    /// The datasource's `unlinked_bytes` when a round last found nothing to purge. No new round
    /// starts until that counter changes.
    exhausted_at_bytes: u64,
    /// The wait of the next round for jobs, once it is due.
    job_wait: Option<JobWait>,
}

#[derive(Debug)]
struct JobWait {
    since: Instant,
    /// The unfinished jobs that were queued within [`NEW_JOBS_AWAITED_FOR`].
    jobs: Vec<RecordId>,
}

/// Purges while datasources are full, until the future is dropped.
pub async fn run(
    metadata: Metadata,
    maps: ClusterMaps,
    health: DeviceHealth,
    mut backlog: watch::Receiver<Backlog>,
) {
    let mut purges: BTreeMap<DatasourceId, PurgeProgress> = BTreeMap::new();
    while backlog.changed().await.is_ok() {
        let led = backlog.borrow().clone();
        purges.retain(|datasource, _| led.contains_key(datasource));
        for (datasource, totals) in led {
            let purge = purges.entry(datasource).or_default();
            let needs_room = || is_full(&maps.current(), &health, datasource);
            if purge.stays_full(needs_room, Instant::now())
                && purge.is_due(&totals)
                && !awaits_compaction(&health)
                && let Err(error) = purge.round(&metadata, datasource, &totals, needs_room).await
            {
                // The command may have been applied despite the error, so pause as after a
                // successful round.
                purge.purged_at = Some(Instant::now());
                metadata.worker(WorkerName::Purge).failed(error);
            }
        }
    }
}

impl PurgeProgress {
    /// Looks at the devices, and returns true if they have been full for long enough.
    fn stays_full(&mut self, needs_room: impl Fn() -> bool, now: Instant) -> bool {
        self.full_since = needs_room().then(|| self.full_since.unwrap_or(now));
        if self.full_since.is_none() {
            self.job_wait = None;
        }
        self.full_since.is_some_and(|since| now >= since + FULL_FOR)
    }

    /// Returns true if something may be left to purge, and no space is about to be freed anyway.
    fn is_due(&self, totals: &meta::GroupTotals) -> bool {
        totals.unlinked_bytes != self.exhausted_at_bytes
            && totals.delete_list == 0
            && self.purged_at.is_none_or(|at| at.elapsed() >= ROUND_PAUSE)
    }

    /// Returns true if the round must wait for one of the jobs that are reading the past.
    fn must_wait_for(&mut self, readers: &[RecordId], now: Instant) -> bool {
        let wait = self.job_wait.get_or_insert(JobWait { since: now, jobs: Vec::new() });
        if now < wait.since + NEW_JOBS_AWAITED_FOR {
            wait.jobs = readers.to_vec();
        }
        wait.jobs.retain(|job| readers.contains(job));
        !wait.jobs.is_empty()
    }

    async fn round(
        &mut self,
        metadata: &Metadata,
        datasource: DatasourceId,
        totals: &meta::GroupTotals,
        needs_room: impl Fn() -> bool + Send + Sync,
    ) -> Result<(), ProposeError> {
        let worker = metadata.worker(WorkerName::Purge);
        let mut bytes = totals.chunk_bytes / 100 * ROUND_PERCENT;
        while bytes > 0 && !worker.is_paused() {
            worker.admit(1).await;
            // Waiting for the rate limit may have taken long, so check the conditions only now.
            // A purge cannot be undone, so ask the system group instead of the node's own copy.
            let Ok(view) = metadata.system(Instant::now() + BACKGROUND_DEADLINE).await else {
                break;
            };
            if !is_allowed(&view, datasource) || !needs_room() {
                break;
            }
            let Ok(readers) = readers_of_the_past(&view) else { break };
            if self.must_wait_for(&readers, Instant::now()) {
                return Ok(());
            }
            let purge = meta::PurgeDeleted { after: self.after.clone(), bytes, limit: PAGE };
            let command = content_command(meta::content_command::What::PurgeDeleted(purge));
            let deadline = Instant::now() + BACKGROUND_DEADLINE;
            let done = metadata.propose(datasource.into(), command, deadline).await?.done;
            worker.done(1);
            if done.count > 0 {
                self.purged_at = Some(Instant::now());
                tracing::warn!(
                    %datasource,
                    versions = done.count,
                    bytes = done.number,
                    "the disks are full; purged permanently deleted files from the history"
                );
            } else if done.cursor == self.after {
                self.exhausted_at_bytes = totals.unlinked_bytes;
                break;
            }
            (self.after, bytes) = (done.cursor, bytes.saturating_sub(done.number));
        }
        self.job_wait = None;
        Ok(())
    }
}

/// Returns false if the datasource has a policy or is frozen, or a needed worker is paused.
fn is_allowed(view: &SystemView, datasource: DatasourceId) -> bool {
    use WorkerName::{Collection, Compaction, Pruning, Purge};
    let Ok(Some(record)) = view.datasource(datasource) else { return false };
    // Do not purge a frozen datasource: it is read-only, so users have no chance to restore their
    // deleted files first.
    if !record.current_only || record.frozen || record.pruning_paused {
        return false;
    }
    let Ok(Some(cluster)) = view.cluster() else { return false };
    [Purge, Pruning, Collection, Compaction]
        .iter()
        .all(|name| cluster.workers.get(name.as_str()).is_none_or(|settings| !settings.paused))
}

/// Returns true if every full device has space that is worth compacting. Either that makes room, or
/// compaction is stuck, and further files would be given up for nothing.
fn awaits_compaction(health: &DeviceHealth) -> bool {
    let (failures, usage) = (health.failures(), health.usage());
    let mut full = usage.iter().filter(|(id, _)| failures.get(id) == Some(&DeviceFailure::Full));
    full.all(|(_, it)| it.reclaimable_bytes > it.live_bytes / 100 * RECLAIMABLE_PERCENT_MAX)
}

/// Returns true if full devices alone leave the datasource too few failure domains for a write.
fn is_full(map: &ClusterMap, health: &DeviceHealth, datasource: DatasourceId) -> bool {
    let Some(datasource) = map.datasources.get(&datasource) else { return false };
    let Some(pool) = map.pools.get(&datasource.pool) else { return false };
    let domain = if datasource.degraded_to_devices {
        FailureDomain::Device
    } else {
        pool.scheme.profile.domain
    };
    let failures = health.failures();
    let (mut all, mut with_room) = (BTreeSet::new(), BTreeSet::new());
    for device in map.view.devices().filter(|device| device.state != DeviceState::Lost) {
        all.insert(device.domain(domain));
        if failures.get(&device.id) != Some(&DeviceFailure::Full) {
            with_room.insert(device.domain(domain));
        }
    }
    let needed = usize::from(pool.scheme.profile.code.domains_min());
    with_room.len() < needed && needed <= all.len()
}

#[cfg(test)]
mod tests {
    use tokio::time::Instant;

    use super::{FULL_FOR, NEW_JOBS_AWAITED_FOR, PurgeProgress, RecordId};

    #[test]
    fn new_jobs_cannot_delay_a_round_for_ever() {
        let (mut purge, start) = (PurgeProgress::default(), Instant::now());
        let [first, second, late] = [1, 2, 3].map(|byte| RecordId([byte; 16]));
        assert!(!purge.must_wait_for(&[], start));
        assert!(purge.must_wait_for(&[first], start));
        assert!(purge.must_wait_for(&[second], start + NEW_JOBS_AWAITED_FOR / 2));
        assert!(purge.must_wait_for(&[second, late], start + 9 * NEW_JOBS_AWAITED_FOR));
        assert!(!purge.must_wait_for(&[late], start + 9 * NEW_JOBS_AWAITED_FOR));
    }

    #[test]
    fn only_devices_that_stay_full_cause_a_purge() {
        let (mut purge, start) = (PurgeProgress::default(), Instant::now());
        assert!(!purge.stays_full(|| true, start));
        assert!(!purge.stays_full(|| false, start + FULL_FOR / 2), "an upload gave its room back");
        assert!(!purge.stays_full(|| true, start + FULL_FOR));
        assert!(purge.stays_full(|| true, start + 2 * FULL_FOR));
        assert!(!purge.stays_full(|| false, start + 3 * FULL_FOR));
    }
}
