//! Stores one chunk by executing the decisions of a [`WritePlan`].
//!
//! Invariants:
//! - `store` returns a chunk only after the plan has acknowledged it.
//! - Every shard is registered with an [`OwnedInstances`] before it is sent, and that owner is
//!   returned with the chunk. Dropping the future or its result therefore deletes the shards.

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures_util::StreamExt;
use futures_util::future::BoxFuture;
use futures_util::stream::FuturesUnordered;
use skep_devices::device_store::ShardKey;
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::assessment::Assessment;
use skep_placement::choose::{
    DeviceFailure, Event, Placed, PlacementRequest, WriteDecision, WritePlan,
};
use skep_placement::chunk::ChunkChecksum;
use skep_placement::ids::{ChunkId, DatasourceId, DeviceId, InstanceId, PgId, Revision, Stamp};
use skep_placement::placement_map::preference_list;
use skep_placement::repair_plan::ChunkRecord;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep_until};

use super::encoded::{Encoded, InstanceHeader};
use super::instance_ids::{NotRegistered, Registered};
use super::owned_instances::{OwnedInstances, may_delete};
use crate::chunk_io::limits::LINGER;
use crate::chunk_io::metrics::{CHUNK_BYTES_STORED, CHUNK_RANKINGS, CHUNKS_SHRUNK, CHUNKS_STORED};
use crate::chunk_io::{ChunkIoContext, instance_record};
use crate::chunk_rpc::TransportError;
use crate::cluster_map::{ClusterMap, code_record};

/// An error from storing a chunk.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum StoreError {
    /// Too few failure domains are available.
    #[error("the file cannot be stored now: {0}")]
    Unavailable(String),
    /// The target devices are full.
    #[error("the devices that the file would be stored on are full: {0}")]
    NoSpace(String),
    /// This node does not know the datasource (yet).
    #[error("datasource {0} is not known to this node")]
    UnknownDatasource(DatasourceId),
    /// This process has not been assigned a boot number yet.
    #[error(transparent)]
    NotRegistered(#[from] NotRegistered),
}

/// A chunk to store, with its checksums.
#[derive(Clone, Debug)]
pub(crate) struct Plaintext {
    pub(crate) bytes: Bytes,
    pub(crate) blake3: ChunkChecksum,
    pub(crate) crc64: Option<u64>,
}

/// A durable chunk and the owner of its instance.
#[derive(Debug)]
pub(crate) struct DurableChunk {
    /// The chunk's description for the commit command.
    pub(crate) chunk: meta::StoredChunk,
    pub(crate) owner: OwnedInstances,
}

/// The result of sending one shard to a device.
struct ShardPutResult {
    instance: InstanceId,
    index: u8,
    device: DeviceId,
    took: Duration,
    result: Result<(), TransportError>,
}

type PutsInFlight = FuturesUnordered<BoxFuture<'static, ShardPutResult>>;

/// The state of one chunk write.
struct ChunkWrite {
    shared: Arc<ChunkIoContext>,
    /// The cluster map from which the devices were chosen. The chunk record must get this map's
    /// topology version, even if a newer map exists by the end of the write.
    map: Arc<ClusterMap>,
    registered: Registered,
    datasource: DatasourceId,
    chunk: ChunkId,
    began: Stamp,
    plaintext: Plaintext,
    plan: WritePlan,
    /// The failures known at the start, until the plan gets the ranking of all devices.
    unranked: Option<BTreeMap<DeviceId, DeviceFailure>>,
    encoded: Encoded,
    /// Owns every shard sent so far.
    owner: OwnedInstances,
    arrivals: PutsInFlight,
    /// The shards of the current instance that are still in flight.
    waiting: Vec<(u8, DeviceId)>,
}

/// Stores a new chunk. Returns once a write quorum of its shards is durable.
pub(crate) async fn store(
    shared: Arc<ChunkIoContext>,
    datasource: DatasourceId,
    plaintext: Plaintext,
) -> Result<DurableChunk, StoreError> {
    let registered = shared.ids.registered().await?;
    let first = shared.ids.draw(registered);
    store_as(shared, datasource, ChunkId(first), first, plaintext).await
}

/// Stores a new instance of a chunk. If too few devices are available, probes those believed to be
/// down and retries once.
pub(crate) async fn store_as(
    shared: Arc<ChunkIoContext>,
    datasource: DatasourceId,
    chunk: ChunkId,
    instance: InstanceId,
    plaintext: Plaintext,
) -> Result<DurableChunk, StoreError> {
    match store_once(Arc::clone(&shared), datasource, chunk, instance, plaintext.clone()).await {
        Err(StoreError::Unavailable(why)) => {
            if !shared.health.ask_again(&shared.maps, &*shared.transport).await {
                return Err(StoreError::Unavailable(why));
            }
            // Shards from the first attempt may still arrive, so use a new instance id.
            let instance = shared.ids.draw(shared.ids.registered().await?);
            store_once(shared, datasource, chunk, instance, plaintext).await
        }
        stored => stored,
    }
}

async fn store_once(
    shared: Arc<ChunkIoContext>,
    datasource: DatasourceId,
    chunk: ChunkId,
    instance: InstanceId,
    plaintext: Plaintext,
) -> Result<DurableChunk, StoreError> {
    let registered = shared.ids.registered().await?;
    let map = shared.maps.current();
    let failures = shared.health.failures();
    let (pg, request) = locate(&map, datasource, &chunk, &plaintext, &failures)?;
    let ((plan, decisions), unranked) = match WritePlan::begin_at_home(&request, instance) {
        Some(begun) => (begun, Some(failures)),
        None => (ranked(pg, &request, |request| WritePlan::begin(request, instance)), None),
    };
    fail::fail_point!("chunk-before-send");
    let began = shared.horizons.start_stamp(datasource);
    let writing = InstanceHeader { datasource, chunk, instance, code: plan.code(), began, pg };
    let mut storing = ChunkWrite {
        map: Arc::clone(&map),
        registered,
        datasource,
        chunk,
        began,
        plan,
        unranked,
        encoded: Encoded::new(writing, plaintext.bytes.clone()).await,
        plaintext,
        owner: OwnedInstances::new(&shared),
        arrivals: PutsInFlight::new(),
        waiting: Vec::new(),
        shared,
    };
    match storing.run(decisions.into()).await {
        Ok(()) => Ok(storing.finish()),
        Err(error) => {
            storing.finish_in_background(None);
            Err(error)
        }
    }
}

/// Returns the placement group of a chunk, and its request without a preference list.
fn locate<'a>(
    map: &'a ClusterMap,
    datasource: DatasourceId,
    chunk: &ChunkId,
    plaintext: &Plaintext,
    failures: &'a BTreeMap<DeviceId, DeviceFailure>,
) -> Result<(PgId, PlacementRequest<'a>), StoreError> {
    let ds = map.datasources.get(&datasource).ok_or(StoreError::UnknownDatasource(datasource))?;
    let (pg, group, pool) =
        map.place(ds.pool, chunk).ok_or(StoreError::UnknownDatasource(datasource))?;
    let request = PlacementRequest {
        scheme: pool.scheme,
        length: u64::try_from(plaintext.bytes.len()).expect("usize fits u64"),
        degraded_to_devices: ds.degraded_to_devices,
        group,
        preference: &[],
        view: &map.view,
        failures,
    };
    Ok((pg, request))
}

/// Calls `work` with a request whose preference list ranks all devices.
fn ranked<T>(
    pg: PgId,
    request: &PlacementRequest<'_>,
    work: impl FnOnce(&PlacementRequest<'_>) -> T,
) -> T {
    metrics::counter!(CHUNK_RANKINGS).increment(1);
    let preference = preference_list(request.view, pg, request.scheme.profile.domain);
    work(&PlacementRequest { preference: &preference, ..*request })
}

impl ChunkWrite {
    /// Runs until the chunk is acknowledged and its remaining shards have arrived or [`LINGER`] has
    /// elapsed.
    async fn run(&mut self, mut decisions: VecDeque<WriteDecision>) -> Result<(), StoreError> {
        let mut slow_at = Instant::now() + self.shared.health.slow_after();
        let mut linger_until = None;
        loop {
            while let Some(decision) = decisions.pop_front() {
                match self.execute(decision).await? {
                    WriteProgress::InProgress => {}
                    WriteProgress::Acknowledged => linger_until = Some(Instant::now() + LINGER),
                }
            }
            if linger_until.is_some_and(|until| self.plan.is_over() || Instant::now() >= until) {
                return Ok(());
            }
            let wake = linger_until.unwrap_or(slow_at);
            tokio::select! {
                arrival = self.arrivals.next() => match arrival {
                    Some(arrival) => decisions.extend(self.arrived(arrival)),
                    None if linger_until.is_some() => return Ok(()),
                    None => {
                        return Err(StoreError::Unavailable("too few shards were stored".into()));
                    }
                },
                () = sleep_until(wake), if linger_until.is_none() => {
                    slow_at = Instant::now() + self.shared.health.slow_after();
                    decisions.extend(self.mark_slow());
                }
                () = sleep_until(wake), if linger_until.is_some() => {}
            }
        }
    }

    async fn execute(&mut self, decision: WriteDecision) -> Result<WriteProgress, StoreError> {
        match decision {
            WriteDecision::Send { instance, index, device } => {
                self.send(instance, index, device);
            }
            WriteDecision::Acknowledge(_placed) => return Ok(WriteProgress::Acknowledged),
            // The record is built from the plan's final state, which includes late shards.
            WriteDecision::Late { .. } => {}
            WriteDecision::Discard { instance, device } => self.discard(instance, device),
            WriteDecision::Restart { abandoned, instance, code, .. } => {
                tracing::info!(
                    chunk = %self.chunk,
                    %code,
                    "too few failure domains are available; rewriting the chunk with a smaller \
                     code"
                );
                self.owner.abandon(abandoned);
                self.waiting.clear();
                let writing = InstanceHeader { instance, code, ..self.encoded.writing };
                self.encoded = Encoded::new(writing, self.plaintext.bytes.clone()).await;
            }
            WriteDecision::Unavailable(unavailable) => {
                let failures = self.shared.health.failures();
                let all_full = !unavailable.out.is_empty()
                    && unavailable
                        .out
                        .iter()
                        .all(|device| failures.get(device) == Some(&DeviceFailure::Full));
                return Err(match all_full {
                    true => StoreError::NoSpace(unavailable.to_string()),
                    false => StoreError::Unavailable(unavailable.to_string()),
                });
            }
        }
        Ok(WriteProgress::InProgress)
    }

    fn send(&mut self, instance: InstanceId, index: u8, device: DeviceId) {
        let Some(record) = self.encoded.record(index, Revision(0)) else { return };
        self.waiting.retain(|(other, _)| *other != index);
        self.waiting.push((index, device));
        self.owner.note_sent(record.header.key(), device);
        let transport = Arc::clone(&self.shared.transport);
        self.arrivals.push(Box::pin(async move {
            let begun = Instant::now();
            let result = transport.put(device, record).await;
            ShardPutResult { instance, index, device, took: begun.elapsed(), result }
        }));
    }

    /// Deletes a shard from a device that the write gave up on in favour of another. Only a copy of
    /// revision 0 (the original write) is deleted. So if this request arrives late, after a repair
    /// has moved the shard to that device, the moved copy is kept.
    fn discard(&self, instance: InstanceId, device: DeviceId) {
        let shared = Arc::clone(&self.shared);
        let shards = 0..self.encoded.writing.code.total();
        self.shared.background.spawn(async move {
            if !may_delete(&shared).await {
                return;
            }
            let transport = &shared.transport;
            for shard in shards {
                let key = ShardKey { instance, shard };
                let _left_to_the_sweep = transport.delete_up_to(device, key, Revision(0)).await;
            }
        });
    }

    fn arrived(&mut self, arrival: ShardPutResult) -> Vec<WriteDecision> {
        delete_if_abandoned(&self.shared, &arrival, Some(self.plan.instance()));
        let ShardPutResult { instance, index, device, took, result } = arrival;
        self.waiting.retain(|waiting| *waiting != (index, device));
        match result {
            Ok(()) => {
                self.shared.health.note_latency(took);
                self.handle(Event::Durable { instance, index, device })
            }
            Err(error) => {
                tracing::warn!(%device, %error, "a shard was not stored");
                let failure =
                    self.shared.health.note(device, &error).unwrap_or(DeviceFailure::Down);
                self.handle(Event::Failed { device, failure })
            }
        }
    }

    /// Passes an event to the plan. The first failure makes it need substitutes.
    fn handle(&mut self, event: Event) -> Vec<WriteDecision> {
        if matches!(event, Event::Failed { .. })
            && let Some(failures) = self.unranked.take()
        {
            let (pg, request) =
                locate(&self.map, self.datasource, &self.chunk, &self.plaintext, &failures)
                    .expect("the same map located the chunk when the write began");
            ranked(pg, &request, |request| self.plan.add_substitutes(request));
        }
        self.plan.handle(event, &mut || self.shared.ids.draw(self.registered))
    }

    fn mark_slow(&mut self) -> Vec<WriteDecision> {
        let mut decisions = Vec::new();
        for (_, device) in std::mem::take(&mut self.waiting) {
            self.shared.health.note_slow(device);
            let event = Event::Failed { device, failure: DeviceFailure::Slow };
            decisions.extend(self.handle(event));
        }
        decisions
    }

    /// Lets shards in flight finish in the background, and deletes those that do not belong to the
    /// current instance.
    fn finish_in_background(&mut self, current: Option<InstanceId>) -> Option<JoinHandle<()>> {
        let (late, shared) = (std::mem::take(&mut self.arrivals), Arc::clone(&self.shared));
        let arriving = move |arrival: ShardPutResult| {
            delete_if_abandoned(&shared, &arrival, current);
            std::future::ready(())
        };
        (!late.is_empty()).then(|| self.shared.background.spawn(late.for_each(arriving)))
    }

    /// Returns the acknowledged chunk. Shards still in flight continue in the background, and the
    /// repair worker confirms them later.
    fn finish(mut self) -> DurableChunk {
        fail::fail_point!("chunk-acknowledged");
        let Placed { instance, code, devices, missing } = self.plan.placed();
        if let Some(late) = self.finish_in_background(Some(instance)) {
            self.owner.note_late(instance, late);
        }
        let length = u32::try_from(self.plaintext.bytes.len()).expect("a chunk is at most 4 MiB");
        let missing = missing.iter().fold(0, |mask, index| mask | 1 << index);
        let placed = ChunkRecord { code, length: u64::from(length), devices, missing };
        // If the chunk's devices cannot be compared with its placement group, the topology version
        // defaults to 0. That is older than every real version, so the group queues the chunk for
        // repair.
        let (Assessment { away, below_profile, harmless, .. }, topology) =
            self.map.assess(self.datasource, self.chunk, &placed).unwrap_or_default();
        metrics::counter!(CHUNKS_STORED).increment(1);
        metrics::counter!(CHUNK_BYTES_STORED).increment(placed.length);
        if below_profile {
            metrics::counter!(CHUNKS_SHRUNK).increment(1);
        }
        let chunk = meta::StoredChunk {
            chunk: Some(instance_record(self.chunk.0)),
            length,
            instance: Some(instance_record(instance)),
            begun: self.began.0,
            code: Some(code_record(code)),
            away,
            topology,
            devices: placed.devices.iter().map(|device| device.0).collect(),
            missing,
            key_version: 0,
            blake3: self.plaintext.blake3.to_bytes().into(),
            crc64: self.plaintext.crc64,
            below_profile,
            harmless,
            nonce: Bytes::new(),
        };
        DurableChunk { chunk, owner: self.owner }
    }
}

/// Deletes a shard that arrived after its instance was abandoned.
fn delete_if_abandoned(
    shared: &Arc<ChunkIoContext>,
    arrival: &ShardPutResult,
    current: Option<InstanceId>,
) {
    if arrival.result.is_ok() && Some(arrival.instance) != current {
        OwnedInstances::new(shared).note_sent(
            ShardKey { instance: arrival.instance, shard: arrival.index },
            arrival.device,
        );
    }
}

enum WriteProgress {
    InProgress,
    Acknowledged,
}
