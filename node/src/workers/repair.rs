//! Processes the repair queues of the datasources that this node leads, most endangered chunks
//! first.
//!
//! Invariant: the queue is replicated and the worker has no essential state, so any other node can
//! take over.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use futures_util::StreamExt;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{DatasourceId, GroupId};
use skep_raft::handle::Metadata;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;

use crate::chunk_io::{Chunks, Repaired};
use crate::cluster_map::ClusterMaps;
use crate::workers::repair_order::most_endangered_first;

/// The polling interval for the queues.
const INTERVAL: Duration = Duration::from_secs(1);
/// The number of chunks requested per query.
const PAGE: u32 = 1_000;
/// The number of queued chunks that are sorted by urgency as one batch.
const BATCH_CHUNKS_MAX: usize = 4_000;
/// The number of concurrent repairs.
const CONCURRENCY: usize = 4;
/// Deadline of a query.
const DEADLINE: Duration = Duration::from_secs(4);

/// The status of the repair worker.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RepairReport {
    /// Chunks repaired since the process started.
    pub repaired: u64,
    /// The number of chunks that could not be repaired in the last round.
    pub waiting: u64,
    /// The reason why one of those chunks is waiting.
    pub reason: String,
    /// The last error.
    pub last_error: String,
}

/// The worker that repairs queued chunks.
#[derive(Clone, Debug)]
pub struct RepairWorker {
    metadata: Metadata,
    maps: ClusterMaps,
    chunks: Chunks,
    report: Arc<Mutex<RepairReport>>,
}

impl RepairWorker {
    /// Creates the worker without starting it.
    pub fn new(metadata: Metadata, maps: ClusterMaps, chunks: Chunks) -> Self {
        Self { metadata, maps, chunks, report: Arc::default() }
    }

    /// Returns the worker's status.
    pub fn report(&self) -> RepairReport {
        self.report.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }

    /// Runs until `stop` is cancelled. Repairs in flight finish first.
    pub async fn run(self, stop: CancellationToken) {
        let mut ticks = tokio::time::interval(INTERVAL);
        ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
        loop {
            tokio::select! {
                () = stop.cancelled() => return,
                _tick = ticks.tick() => {}
            }
            let datasources: Vec<DatasourceId> =
                self.maps.current().datasources.keys().copied().collect();
            let mut round = RepairReport::default();
            for datasource in datasources {
                if stop.is_cancelled() {
                    return;
                }
                if self.metadata.is_leader(GroupId::from(datasource)).await {
                    self.process(datasource, &stop, &mut round).await;
                }
            }
            let mut report = self.report.lock().unwrap_or_else(PoisonError::into_inner);
            report.repaired += round.repaired;
            report.waiting = round.waiting;
            report.reason = round.reason;
            if !round.last_error.is_empty() {
                report.last_error = round.last_error;
            }
        }
    }

    async fn process(
        &self,
        datasource: DatasourceId,
        stop: &CancellationToken,
        report: &mut RepairReport,
    ) {
        let mut after = None;
        loop {
            let mut batch = match self.next_batch(datasource, after).await {
                Ok(batch) => batch,
                Err(error) => {
                    report.last_error = error;
                    return;
                }
            };
            let Some(last) = batch.chunks.last().map(|placed| placed.chunk) else { return };
            most_endangered_first(&mut batch.chunks);
            self.repair_all(datasource, batch.chunks, stop, report).await;
            if !batch.more || stop.is_cancelled() {
                return;
            }
            after = last;
        }
    }

    async fn repair_all(
        &self,
        datasource: DatasourceId,
        chunks: Vec<meta::PlacedChunk>,
        stop: &CancellationToken,
        report: &mut RepairReport,
    ) {
        let repairs = chunks.into_iter().map(|placed| {
            let chunks = self.chunks.clone();
            async move { chunks.repair(datasource, &placed).await }
        });
        // On shutdown, finish the repairs in flight but start no new ones.
        let begun = futures_util::stream::iter(repairs)
            .take_while(|_next| std::future::ready(!stop.is_cancelled()));
        let mut results = begun.buffer_unordered(CONCURRENCY);
        let mut errors: BTreeMap<String, u64> = BTreeMap::new();
        while let Some(result) = results.next().await {
            match result {
                Ok(Repaired::Done) => report.repaired += 1,
                Ok(Repaired::Waits(reason)) => {
                    report.waiting += 1;
                    report.reason = reason;
                }
                Err(error) => {
                    report.waiting += 1;
                    *errors.entry(error.to_string()).or_default() += 1;
                }
            }
        }
        for (error, times) in errors {
            tracing::info!(%datasource, times, %error, "repairs failed; will retry");
            report.last_error = error;
        }
    }

    /// Fetches the next batch of a queue, in chunk id order.
    async fn next_batch(
        &self,
        datasource: DatasourceId,
        after: Option<meta::InstanceId>,
    ) -> Result<meta::RepairPage, String> {
        let mut batch = self.page(datasource, after).await?;
        while let Some(last) =
            batch.chunks.last().filter(|_| batch.more && batch.chunks.len() < BATCH_CHUNKS_MAX)
        {
            let next = self.page(datasource, last.chunk).await?;
            batch.chunks.extend(next.chunks);
            batch.more = next.more;
        }
        Ok(batch)
    }

    async fn page(
        &self,
        datasource: DatasourceId,
        after: Option<meta::InstanceId>,
    ) -> Result<meta::RepairPage, String> {
        let query = meta::Query {
            what: Some(meta::query::What::Repair(meta::RepairQuery { after, limit: PAGE })),
            reach: None,
        };
        let answer =
            self.metadata.query(GroupId::from(datasource), query, Instant::now() + DEADLINE).await;
        match answer.map_err(|error| error.to_string())?.what {
            Some(meta::answer::What::Repair(page)) => Ok(page),
            _other => Err("the group returned an unexpected reply type".into()),
        }
    }
}
