//! The scrub reads every shard of the datasources that this node leads, and queues repairs for
//! those that are damaged or absent. It also tells the groups when to compare their replicas.
//!
//! It walks the chunk records, not the devices, because only the records tell which shards a device
//! should have but lacks.
//!
//! Invariant: the position of a pass is stored in the group, and moves past a chunk only after the
//! group has recorded that chunk's damage. Any later leader can therefore continue.

pub(crate) mod reads;
mod schedule;

use std::time::Duration;

use futures_util::StreamExt;
use skep_metadata::wire::meta::v1::{self as meta, ScrubPass, scrub_command};
use skep_placement::ids::{DatasourceId, GroupId};
use skep_raft::errors::ProposeError;
use skep_raft::handle::Metadata;
use skep_raft::workers::{Progress, WorkerHandle, WorkerName};
use tokio::time::{Instant, sleep};

use self::reads::{ScrubbedChunk, read_page};
use self::schedule::{ScrubSchedule, ScrubStep};
use super::calls::{GroupCallError, GroupCalls};
use crate::chunk_io::limits::BACKGROUND_DEADLINE;
use crate::chunk_io::metrics::SCRUBBED_SHARDS;
use crate::chunk_io::{Chunks, ShardFindings, clock_stamp};
use crate::cluster_map::ClusterMaps;

/// The interval at which the worker looks for work that is due.
const INTERVAL: Duration = Duration::from_secs(1);
/// The maximum number of chunks that are checked before the position is saved again.
const STEP_CHUNKS_MAX: u32 = 256;
/// The time limit of a step. Once it has passed, the step starts no further chunk.
const STEP_TIME_MAX: Duration = Duration::from_secs(2);
/// The time for which a pass waits for a device, which may only be restarting.
const OUTAGE_WAIT_MAX: Duration = Duration::from_secs(60);

/// The worker that checks stored shards.
#[derive(Clone, Debug)]
pub struct ScrubWorker {
    metadata: Metadata,
    maps: ClusterMaps,
    chunks: Chunks,
    period: Duration,
    worker: WorkerHandle,
    /// The times of the first and the latest unanswered read in the current outage.
    outage: Option<(Instant, Instant)>,
}

impl ScrubWorker {
    /// Creates the worker without starting it.
    pub fn new(metadata: Metadata, maps: ClusterMaps, chunks: Chunks, period: Duration) -> Self {
        let worker = metadata.worker(WorkerName::Scrub);
        Self { metadata, maps, chunks, period, worker, outage: None }
    }

    /// Advances the passes in turn. The future may be dropped at any step.
    pub async fn check_shards(mut self) {
        loop {
            let (mut progress, mut under_way, mut has_advanced) = (Progress::default(), 0, false);
            for datasource in self.datasources() {
                let Some((schedule, record)) = self.led(datasource.into()).await else { continue };
                let pass = record.pass.unwrap_or_default();
                if pass.number > 0 && pass.finished_at == 0 {
                    under_way += 1;
                    progress.done_bytes += pass.done_bytes;
                    progress.total_bytes += pass.total_bytes;
                }
                match self.step(datasource, schedule, pass).await {
                    Ok(advanced) => has_advanced |= advanced,
                    Err(error) => {
                        tracing::info!(%datasource, %error, "a step of the scrub will be repeated");
                        self.worker.failed(error);
                    }
                }
            }
            self.worker.set_queue(under_way);
            self.worker.set_progress(progress);
            if !has_advanced {
                sleep(INTERVAL).await;
            }
        }
    }

    /// Starts the comparisons of replicas that are due. The future may be dropped at any step.
    pub async fn start_comparisons(self) {
        let worker = self.metadata.worker(WorkerName::ReplicaCheck);
        loop {
            sleep(INTERVAL).await;
            let mut due = Vec::new();
            for group in self.datasources().into_iter().map(GroupId::from).chain([GroupId::SYSTEM])
            {
                if let Some((schedule, record)) = self.led(group).await
                    && schedule.is_comparison_due(&record)
                {
                    due.push((group, schedule));
                }
            }
            worker.set_queue(due.len() as u64);
            for (group, schedule) in due {
                if !worker.is_paused()
                    && let Err(error) =
                        compare_replicas(&self.metadata, group, schedule.request).await
                {
                    tracing::debug!(%group, %error, "cannot start a comparison of the replicas");
                    worker.failed(error);
                }
            }
        }
    }

    fn datasources(&self) -> Vec<DatasourceId> {
        self.maps.current().datasources.keys().copied().collect()
    }

    /// Returns the schedule and the record of a group, if this node leads it and knows the time.
    async fn led(&self, group: GroupId) -> Option<(ScrubSchedule, meta::ScrubRecord)> {
        if !self.metadata.is_leader(group).await {
            return None;
        }
        let system = self.metadata.scrub_record(GroupId::SYSTEM)?;
        let schedule = ScrubSchedule {
            now: self.metadata.cluster_time()?,
            period: u64::try_from(self.period.as_micros()).ok()?,
            created_at: self.metadata.system_stale().cluster().ok()??.created_at,
            request: system.requested_at,
            loss_at: system.loss_at,
        };
        Some((schedule, self.metadata.scrub_record(group)?))
    }

    /// Runs the step that is due, and records its result in the group. Returns false if the pass
    /// has not changed.
    async fn step(
        &mut self,
        datasource: DatasourceId,
        schedule: ScrubSchedule,
        was: ScrubPass,
    ) -> Result<bool, GroupCallError> {
        let is = match schedule.next_step(&was).filter(|_| !self.worker.is_paused()) {
            None => was,
            Some(ScrubStep::Begin) => {
                let totals = GroupCalls::new(&self.metadata, datasource).totals().await?;
                schedule.begin(&was, totals.chunk_bytes)
            }
            Some(ScrubStep::Continue) => self.check_page(datasource, was, schedule.now).await?,
        };
        if is != was {
            let advance = meta::AdvanceScrub { was: Some(was), is: Some(is) };
            propose(&self.metadata, datasource.into(), scrub_command::What::Advance(advance))
                .await?;
        }
        Ok(is != was)
    }

    async fn check_page(
        &mut self,
        datasource: DatasourceId,
        mut pass: ScrubPass,
        now: u64,
    ) -> Result<ScrubPass, GroupCallError> {
        let _busy = self.worker.busy();
        let query = meta::PlacedQuery { after: pass.after, limit: STEP_CHUNKS_MAX };
        let calls = GroupCalls::new(&self.metadata, datasource);
        let mut page = calls.chunks(meta::query::What::Placed(query)).await?;
        let last = page.chunks.last().and_then(|placed| placed.chunk);
        page.chunks.retain(|it| it.record.as_ref().is_some_and(|it| !schedule::skips(&pass, it)));
        let wanted = page.chunks.len();
        let mut reads =
            read_page(self.chunks.clone(), self.worker.clone(), datasource, page.chunks);
        for _chunk in 0..wanted {
            let Some(scrubbed) = reads.next().await else { return Ok(pass) };
            let chunk = scrubbed.placed.chunk;
            if !self.note_findings(datasource, scrubbed, &mut pass).await? {
                return Ok(pass);
            }
            pass.after = chunk;
        }
        pass.after = last.or(pass.after);
        if !page.more {
            schedule::finish(&mut pass, self.metadata.cluster_time().unwrap_or(now));
            tracing::info!(%datasource, ?pass, "the scrub has finished a pass");
        }
        Ok(pass)
    }

    /// Reports a chunk's damage and counts it in `pass`. Returns false if it must be read again.
    async fn note_findings(
        &mut self,
        datasource: DatasourceId,
        ScrubbedChunk { placed, found }: ScrubbedChunk,
        pass: &mut ScrubPass,
    ) -> Result<bool, ProposeError> {
        let (Some(chunk), Some(record)) = (placed.chunk, &placed.record) else { return Ok(true) };
        let length = u64::from(record.length);
        let found = found.unwrap_or_else(|error| {
            tracing::error!(%datasource, %error, "the scrub has found a chunk beyond repair");
            self.worker.failed(error);
            ShardFindings { had_wrong_shard: true, ..ShardFindings::default() }
        });
        pass.damaged_shards +=
            count("damaged", found.damaged.count_ones() + u32::from(found.had_wrong_shard));
        if found.damaged | found.absent != 0 {
            let report = meta::content_command::What::ReportDamage(meta::ReportDamage {
                chunk: Some(chunk),
                instance: record.instance,
                missing: found.damaged | found.absent,
                revision: Some(record.revision),
            });
            match GroupCalls::new(&self.metadata, datasource).propose(report).await {
                // The record has changed, so an absent shard may just have been moved or deleted.
                Err(ProposeError::Rejected(_)) => return Ok(false),
                reported => reported?,
            }
        }
        pass.absent_shards += count("absent", found.absent.count_ones());
        if found.unread != 0 && self.waits_for_devices() {
            return Ok(false);
        }
        pass.unread_shards += count("unread", found.unread.count_ones());
        count("intact", found.intact.count_ones());
        pass.done_bytes += length;
        pass.total_bytes = pass.total_bytes.max(pass.done_bytes);
        self.worker.done(length);
        Ok(true)
    }

    /// Records that a device did not answer a read. Returns true if the scrub should wait for it,
    /// because the outage has lasted less than `OUTAGE_WAIT_MAX`.
    fn waits_for_devices(&mut self) -> bool {
        let current = self.outage.filter(|(_, latest)| latest.elapsed() < OUTAGE_WAIT_MAX);
        let first = current.map_or_else(Instant::now, |(first, _)| first);
        self.outage = Some((first, Instant::now()));
        first.elapsed() < OUTAGE_WAIT_MAX
    }
}

/// Adds shards to the metric, and returns their number.
fn count(result: &'static str, shards: u32) -> u64 {
    metrics::counter!(SCRUBBED_SHARDS, "result" => result).increment(shards.into());
    shards.into()
}

/// Makes all replicas of a group hash and compare their rows. `request` is the stamp of the scrub
/// request that caused this, or 0.
pub async fn compare_replicas(
    metadata: &Metadata,
    group: GroupId,
    request: u64,
) -> Result<(), ProposeError> {
    let clock = metadata.cluster_time().unwrap_or_else(|| clock_stamp().0);
    let compare = meta::CompareReplicas { request, clock };
    propose(metadata, group, scrub_command::What::CompareReplicas(compare)).await
}

async fn propose(
    metadata: &Metadata,
    group: GroupId,
    what: scrub_command::What,
) -> Result<(), ProposeError> {
    let what = Some(meta::command::What::Scrub(meta::ScrubCommand { what: Some(what) }));
    let command = meta::Command { what, ..meta::Command::default() };
    metadata.propose(group, command, Instant::now() + BACKGROUND_DEADLINE).await.map(|_done| ())
}
