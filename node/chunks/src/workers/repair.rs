//! Works through the repair queues of the datasources that this node leads.
//!
//! The leader only chooses the order and the pace. It hands each chunk to the node that is to
//! receive a shard, so all nodes rebuild in parallel and a moved shard crosses the network once.
//!
//! Invariant: the queue is replicated and the worker has no essential state, so any other node can
//! take over.

use std::collections::BTreeMap;
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use futures_util::{StreamExt, stream};
use skep_metadata::keys::DamagedKey;
use skep_metadata::wire::meta::v1 as meta;
use skep_metadata::wire::meta::v1::query::What;
use skep_placement::ids::{ChunkId, DatasourceId, DeviceId};
use skep_placement::repair_plan::{RepairPlan, WaitReason};
use skep_raft::handle::Metadata;
use skep_raft::workers::{Transfers, WorkerHandle, WorkerName};
use tokio::sync::{Semaphore, watch};
use tokio::time::Instant;

use super::backlog::Backlog;
use super::calls::{GroupCallError, GroupCalls, end_of};
use crate::chunk_io::{Chunks, LACKS_ROOM, RepairError, Repaired};
use crate::chunk_rpc::client::ShardClient;

/// The number of chunks requested per query.
const PAGE: u32 = 1_000;
/// The number of chunks that one worker has in flight for each device of the cluster.
const IN_FLIGHT_PER_DEVICE: usize = 4;
/// The most chunks that one worker has in flight. Each takes a connection.
const IN_FLIGHT_MAX: usize = 256;
/// The most of them that go to one device. More would time out in the queue of a single new disk.
const IN_FLIGHT_PER_RECEIVER_MAX: usize = 32;
/// How long repairs continue before the worker looks for more urgent chunks.
const REORDER_AFTER: Duration = Duration::from_secs(30);
/// The longest pause after a pass in which every chunk had to wait.
const BACK_OFF_MAX: Duration = Duration::from_secs(10);

/// A part of the repair queue that has its own worker, so that no rebuild waits behind moves.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Lane {
    /// The chunks that lack shards, most endangered first.
    Repair,
    /// The chunks that only need other devices or another erasure code.
    Move,
}

impl Lane {
    pub(super) fn worker(self) -> WorkerName {
        match self {
            Lane::Repair => WorkerName::Repair,
            Lane::Move => WorkerName::Move,
        }
    }

    pub(super) fn chunks(self, totals: &meta::GroupTotals) -> u64 {
        match self {
            Lane::Repair => totals.damaged_chunks,
            Lane::Move => totals.repair_queue - totals.damaged_chunks,
        }
    }
}

/// The worker of one lane.
#[derive(Debug)]
pub struct RepairWorker {
    lane: Lane,
    metadata: Metadata,
    chunks: Chunks,
    nodes: Arc<ShardClient>,
    worker: WorkerHandle,
}

/// The results of one pass through the queues.
#[derive(Debug, Default)]
struct QueuePass {
    first_done_at: Option<Instant>,
    waiting: Option<String>,
    error: Option<String>,
}

impl RepairWorker {
    /// Creates the worker without starting it.
    pub fn new(lane: Lane, metadata: Metadata, chunks: Chunks, nodes: Arc<ShardClient>) -> Self {
        Self { lane, worker: metadata.worker(lane.worker()), metadata, chunks, nodes }
    }

    /// Runs until the future is dropped.
    pub async fn run(self, mut backlog: watch::Receiver<Backlog>) {
        let mut waited_for = None;
        while backlog.changed().await.is_ok() {
            let mut led = backlog.borrow().clone();
            led.retain(|_, totals| self.lane.chunks(totals) > 0);
            if self.worker.is_paused() {
                continue;
            }
            let begun = Instant::now();
            let QueuePass { first_done_at, waiting, error } = self.pass(&led).await;
            // Report why chunks are waiting only if the pass finished no chunk at all, and only if
            // the reason has changed, or an error has taken its place in the report.
            let waiting = waiting.filter(|_| first_done_at.is_none() && error.is_none());
            let scanned = led.values().map(|totals| totals.scanned_topology).min();
            self.worker.set_stalled(scanned.filter(|_| waiting.as_deref() == Some(LACKS_ROOM)));
            let is_new = waiting != waited_for;
            waited_for.clone_from(&waiting);
            if let Some(reason) = error.or_else(|| waiting.filter(|_| is_new)) {
                tracing::info!(worker = %self.lane.worker(), %reason, "chunks stay queued");
                self.worker.failed(reason);
            }
            if first_done_at.is_none() {
                tokio::time::sleep((4 * begun.elapsed()).min(BACK_OFF_MAX)).await;
            }
        }
    }

    async fn pass(&self, led: &Backlog) -> QueuePass {
        let mut pass = QueuePass::default();
        let spare_max = if self.lane == Lane::Repair { DamagedKey::SPARE_MAX } else { 0 };
        for spare in 0..=spare_max {
            for datasource in led.keys() {
                if let Err(error) = self.process(*datasource, spare, &mut pass).await {
                    pass.error = Some(error.to_string());
                }
            }
        }
        pass
    }

    async fn process(
        &self,
        datasource: DatasourceId,
        spare: u32,
        pass: &mut QueuePass,
    ) -> Result<(), GroupCallError> {
        let mut after = None;
        while (spare == 0 || pass.first_done_at.is_none_or(|at| at.elapsed() < REORDER_AFTER))
            && self.metadata.is_leader(datasource.into()).await
        {
            let query = match self.lane {
                Lane::Repair => What::Damaged(meta::DamagedQuery { spare, after, limit: PAGE }),
                Lane::Move => What::Repair(meta::RepairQuery { after, limit: PAGE }),
            };
            let page = GroupCalls::new(&self.metadata, datasource).chunks(query).await?;
            after = end_of(&page);
            let devices = self.chunks.answering_devices().into_iter();
            let turns: BTreeMap<_, _> =
                devices.map(|id| (id, Semaphore::new(IN_FLIGHT_PER_RECEIVER_MAX))).collect();
            let in_flight = (turns.len() * IN_FLIGHT_PER_DEVICE)
                .clamp(IN_FLIGHT_PER_RECEIVER_MAX, IN_FLIGHT_MAX);
            let repairs =
                stream::iter(page.chunks).map(|placed| self.repair(datasource, placed, &turns));
            let mut results = pin!(repairs.buffer_unordered(in_flight));
            while let Some(result) = results.next().await {
                match result {
                    Ok(Some(Repaired::Done)) => {
                        pass.first_done_at.get_or_insert_with(Instant::now);
                    }
                    // A lack of room needs the operator, so no other reason may hide it.
                    Ok(Some(_)) if pass.waiting.as_deref() == Some(LACKS_ROOM) => {}
                    Ok(Some(Repaired::Waits(reason))) => pass.waiting = Some(reason),
                    Err(error) if !error.is_overtaken() => pass.error = Some(error.to_string()),
                    Ok(None) | Err(_) => {}
                }
            }
            if after.is_none() {
                break;
            }
        }
        Ok(())
    }

    /// Takes the next step for a chunk. Returns `None` if that is up to another worker.
    async fn repair(
        &self,
        datasource: DatasourceId,
        placed: meta::PlacedChunk,
        turns: &BTreeMap<DeviceId, Semaphore>,
    ) -> Result<Option<Repaired>, RepairError> {
        let chunk = ChunkId(placed.chunk.unwrap_or_default().into());
        let record = placed.record.ok_or(RepairError::Record(chunk))?;
        let leads = || self.metadata.is_leader(datasource.into());
        if (self.lane == Lane::Move && record.missing != 0) || !leads().await {
            return Ok(None);
        }
        let Some(plan) = self.chunks.plan_within_room(datasource, chunk, &record)? else {
            return Ok(Some(Repaired::Waits(LACKS_ROOM.to_owned())));
        };
        let receiver = match &plan {
            RepairPlan::Fill(shards) => shards.first().map(|(_, device)| *device),
            RepairPlan::ReEncode { devices, .. } => devices.first().copied(),
            RepairPlan::Nothing | RepairPlan::Wait(WaitReason::TooFewShards { .. }) => None,
            RepairPlan::Wait(reason) => return Ok(Some(Repaired::Waits(reason.to_string()))),
        };
        let _turn = match receiver.and_then(|device| turns.get(&device)) {
            Some(turns) => turns.acquire().await.ok(),
            None => None,
        };
        let bytes = receiver.map_or(0, |_| record.repair_bytes());
        self.worker.admit(bytes).await;
        if !leads().await {
            return Ok(None);
        }
        let _busy = self.worker.busy();
        self.worker.begin_transfers(transfers_of(&plan, &record));
        let repaired = match receiver {
            Some(to) if self.nodes.delegate_repair(to, datasource, chunk).await => Repaired::Done,
            // If there is no receiver or it did not confirm the repair, repair the chunk here. This
            // node may be able to reach devices that the receiver cannot.
            Some(_) | None => self.chunks.repair(datasource, chunk).await?,
        };
        if repaired == Repaired::Done {
            self.worker.done(bytes);
        }
        Ok(Some(repaired))
    }
}

/// Returns the devices whose shards a plan replaces, and those that get the new shards.
fn transfers_of(plan: &RepairPlan, record: &meta::ChunkRecord) -> Transfers {
    let old = record.device_ids();
    match plan {
        RepairPlan::Fill(shards) => {
            let replaced = shards.iter().filter_map(|(shard, _)| old.get(usize::from(*shard)));
            let targets = shards.iter().map(|(_, device)| *device).collect();
            Transfers { sources: replaced.copied().collect(), targets }
        }
        RepairPlan::ReEncode { devices, .. } => Transfers {
            sources: old.into_iter().collect(),
            targets: devices.iter().copied().collect(),
        },
        RepairPlan::Nothing | RepairPlan::Wait(_) => Transfers::default(),
    }
}
