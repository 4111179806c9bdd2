//! Rechecks durability just before a commit, because a device may have failed since it acknowledged
//! its shard.
//!
//! Invariant: afterwards each instance has a write quorum of durable shards on devices believed to
//! be in service. If needed, shards are rebuilt on other devices under the same instance id. If too
//! few failure domains remain for that, the chunk is rewritten with a smaller erasure code, or the
//! write fails.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{ChunkId, DatasourceId, DeviceId, InstanceId};
use skep_placement::repair_plan::RepairPlan;

use super::chunk_store::{DurableChunk, Plaintext, StoreError, store_as};
use crate::chunk_io::limits::REPAIR_ATTEMPTS_MAX;
use crate::chunk_io::read::chunk_reader::{ChunkReadError, ChunkSource, fetch_record, read_source};
use crate::chunk_io::repair::repairer::{ChunkRepair, RepairError};
use crate::chunk_io::{ChunkIoContext, instance_id};
use crate::cluster_map::{ClusterMap, code};

/// The chunks appended to an upload, indexed by the devices that hold their shards.
#[derive(Debug, Default)]
pub(crate) struct AppendedChunks {
    /// The counter part of each chunk id. Node and boot number are the same for all of them.
    counters: BTreeMap<DeviceId, Vec<u64>>,
    /// The id of any one chunk. Its node and boot number, plus a counter, give each full chunk id.
    like: InstanceId,
    /// The oldest topology version under which any of the chunks was placed.
    topology: Option<u64>,
}

impl AppendedChunks {
    /// Records newly appended chunks.
    pub(crate) fn note(&mut self, chunks: &[meta::StoredChunk]) {
        for stored in chunks {
            let chunk = chunk_of(stored);
            self.like = chunk.0;
            self.topology = Some(self.topology.unwrap_or(u64::MAX).min(stored.topology));
            for device in stored.devices.iter().copied().map(DeviceId) {
                self.counters.entry(device).or_default().push(chunk.0.counter);
            }
        }
    }

    /// Returns the chunks that may have a shard on one of the devices.
    fn on(&self, map: &ClusterMap, devices: &BTreeSet<DeviceId>) -> BTreeSet<ChunkId> {
        let may_have_moved = !devices.is_empty() && self.topology != Some(map.topology);
        let concerned =
            self.counters.iter().filter(|(id, _)| may_have_moved || devices.contains(id));
        let counters = concerned.flat_map(|(_, counters)| counters);
        counters.map(|counter| ChunkId(InstanceId { counter: *counter, ..self.like })).collect()
    }
}

fn chunk_of(stored: &meta::StoredChunk) -> ChunkId {
    stored.chunk.as_ref().map(|chunk| ChunkId(instance_id(chunk))).unwrap_or_default()
}

/// Checks chunks that no command references yet, and restores their write quorum if needed.
///
/// # Errors
/// [`StoreError`] if too few devices are in service.
pub(crate) async fn check_stored(
    shared: &Arc<ChunkIoContext>,
    datasource: DatasourceId,
    chunks: &mut [DurableChunk],
) -> Result<(), StoreError> {
    // Every upload comes here, so only its own devices are examined.
    let devices = chunks.iter().flat_map(|stored| &stored.chunk.devices);
    let out = out_among(shared, devices.map(|id| DeviceId(*id)));
    if out.is_empty() {
        return Ok(());
    }
    for stored in chunks {
        let (chunk, record) = (chunk_of(&stored.chunk), meta::ChunkRecord::from(&stored.chunk));
        let Some(gone) = too_many_gone(&record, &out) else { continue };
        let repair = ChunkRepair::new(shared, datasource, chunk, &record, gone)?;
        match repair.plan()? {
            RepairPlan::Fill(shards) if has_write_quorum(&record, gone, shards.len()) => {
                for (shard, device) in &shards {
                    stored.owner.note_sent(repair.key(*shard), *device);
                }
                repair.store(&shards).await?;
                let repaired = repair.recorded(&shards)?;
                stored.chunk = meta::StoredChunk {
                    devices: repaired.devices,
                    missing: repaired.missing,
                    away: repaired.away,
                    below_profile: repaired.below_profile,
                    harmless: repaired.harmless,
                    topology: repaired.topology,
                    ..std::mem::take(&mut stored.chunk)
                };
            }
            _other => *stored = rewrite_chunk(shared, datasource, chunk, &record).await?,
        }
    }
    Ok(())
}

/// Checks chunks already appended to an upload, and restores their write quorum if needed.
///
/// # Errors
/// [`StoreError`] if too few devices are in service.
pub(crate) async fn check_appended(
    shared: &Arc<ChunkIoContext>,
    datasource: DatasourceId,
    appended: &AppendedChunks,
) -> Result<(), StoreError> {
    let out = out_of_service(shared);
    let affected = appended.on(&shared.maps.current(), &out);
    for chunk in affected {
        restore_quorum(shared, datasource, chunk, &out).await?;
    }
    Ok(())
}

/// Restores the write quorum of a recorded chunk, if it has none without the devices in `out`.
pub(crate) async fn restore_quorum(
    shared: &Arc<ChunkIoContext>,
    datasource: DatasourceId,
    chunk: ChunkId,
    out: &BTreeSet<DeviceId>,
) -> Result<(), StoreError> {
    let mut attempts = 1..REPAIR_ATTEMPTS_MAX;
    while !check_recorded(shared, datasource, chunk, out).await? {
        let changing = || format!("chunk {chunk} changes faster than it can be repaired");
        attempts.next().ok_or_else(|| StoreError::Unavailable(changing()))?;
    }
    Ok(())
}

/// Makes one attempt to restore a chunk's quorum. Returns false if its record has changed.
async fn check_recorded(
    shared: &Arc<ChunkIoContext>,
    datasource: DatasourceId,
    chunk: ChunkId,
    out: &BTreeSet<DeviceId>,
) -> Result<bool, StoreError> {
    // A missing record means that the upload is gone. The commit will report that.
    let Some(record) = fetch_record(shared, datasource, chunk).await? else { return Ok(true) };
    let Some(gone) = too_many_gone(&record, out) else { return Ok(true) };
    let repair = ChunkRepair::new(shared, datasource, chunk, &record, gone)?;
    let repaired = match repair.plan()? {
        RepairPlan::Fill(shards) if has_write_quorum(&record, gone, shards.len()) => {
            repair.fill(&shards).await
        }
        _other => {
            let DurableChunk { chunk: new, owner } =
                rewrite_chunk(shared, datasource, chunk, &record).await?;
            if new.missing != 0 {
                return Err(StoreError::Unavailable(
                    "devices have failed during the upload, and others are too slow".to_owned(),
                ));
            }
            repair.replace_by(owner, new).await
        }
    };
    match repaired {
        Ok(_done) => Ok(true),
        Err(error) if error.is_overtaken() => Ok(false),
        Err(error) => Err(error.into()),
    }
}

/// Returns the devices that are currently unreadable.
pub(crate) fn out_of_service(shared: &ChunkIoContext) -> BTreeSet<DeviceId> {
    out_among(shared, shared.maps.current().view.devices().map(|device| device.id))
}

fn out_among(shared: &ChunkIoContext, ids: impl Iterator<Item = DeviceId>) -> BTreeSet<DeviceId> {
    let map = shared.maps.current();
    ids.filter(|id| !map.view.state(*id).is_readable() || !shared.health.answers(*id)).collect()
}

/// Returns a bit mask of the shards on devices in `out`, or `None` if the other shards still form a
/// write quorum.
fn too_many_gone(record: &meta::ChunkRecord, out: &BTreeSet<DeviceId>) -> Option<u32> {
    let devices = record.device_ids();
    let gone = (0..32)
        .zip(&devices)
        .filter(|(_, device)| out.contains(device))
        .fold(0, |gone, (shard, _)| gone | 1 << shard);
    (!has_write_quorum(record, gone, 0)).then_some(gone)
}

/// Returns whether the chunk has a write quorum if the shards in `gone` are lost and `made` shards
/// are rebuilt.
fn has_write_quorum(record: &meta::ChunkRecord, gone: u32, made: usize) -> bool {
    record.code.as_ref().and_then(code).is_some_and(|code| {
        let lacking = usize::try_from((record.missing | gone).count_ones()).unwrap_or(usize::MAX);
        usize::from(code.total()) + made >= usize::from(code.write_quorum()) + lacking
    })
}

/// Reads a chunk from its remaining shards and stores a new instance, with an erasure code that
/// fits the available devices.
pub(crate) async fn rewrite_chunk(
    shared: &Arc<ChunkIoContext>,
    datasource: DatasourceId,
    chunk: ChunkId,
    record: &meta::ChunkRecord,
) -> Result<DurableChunk, StoreError> {
    let source = ChunkSource::of_record(datasource, chunk, record)?;
    let bytes = read_source(shared, &source, 0..source.length).await?;
    let instance = shared.ids.draw(shared.ids.registered().await?);
    store_as(
        Arc::clone(shared),
        datasource,
        chunk,
        instance,
        Plaintext { bytes, blake3: source.blake3, crc64: record.crc64 },
    )
    .await
}

impl From<ChunkReadError> for StoreError {
    fn from(error: ChunkReadError) -> Self {
        StoreError::Unavailable(format!(
            "too many devices have failed since it was written: {error}"
        ))
    }
}

impl From<RepairError> for StoreError {
    fn from(error: RepairError) -> Self {
        StoreError::Unavailable(format!(
            "devices failed during the write, and their shards could not be rebuilt: {error}"
        ))
    }
}
