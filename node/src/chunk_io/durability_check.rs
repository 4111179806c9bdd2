//! Rechecks durability just before a commit, because a device may have failed since it acknowledged
//! its shard.
//!
//! Invariant: afterwards each instance has a write quorum of durable shards on devices believed to
//! be in service. If needed, shards are rebuilt on other devices under the same instance id. If too
//! few failure domains remain for that, the chunk is rewritten with a smaller code, or the write
//! fails.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use skep_metadata::wire::meta::v1 as meta;
use skep_placement::choose::DeviceFailure;
use skep_placement::ids::{ChunkId, DatasourceId, DeviceId, InstanceId};
use skep_placement::repair_plan::RepairPlan;

use super::chunk_reader::{ChunkReadError, ChunkSource, fetch_record, read_source};
use super::chunk_store::{DurableChunk, Plaintext, StoreError, store_as};
use super::repairer::{ChunkRepair, RepairError};
use super::{ChunkIoContext, instance_id};
use crate::cluster_map::{ClusterMap, code};
use crate::device_store::ShardKey;

/// The chunks appended to an upload, indexed by the devices that hold their shards.
#[derive(Debug, Default)]
pub(super) struct AppendedChunks {
    /// The counter part of each chunk id. Node and boot number are the same for all of them.
    counters: BTreeMap<DeviceId, Vec<u64>>,
    /// Any one of the ids, which supplies the node and boot number.
    like: InstanceId,
}

impl AppendedChunks {
    /// Records newly appended chunks.
    pub(super) fn note(&mut self, map: &ClusterMap, chunks: &[meta::StoredChunk]) {
        for stored in chunks {
            let chunk = chunk_of(stored);
            self.like = chunk.0;
            for device in map.devices_of(&chunk, &meta::ChunkRecord::from(stored)) {
                self.counters.entry(device).or_default().push(chunk.0.counter);
            }
        }
    }

    fn on(&self, devices: &BTreeSet<DeviceId>) -> BTreeSet<ChunkId> {
        let counters = devices.iter().filter_map(|device| self.counters.get(device)).flatten();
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
pub(super) async fn check_stored(
    shared: &Arc<ChunkIoContext>,
    datasource: DatasourceId,
    chunks: &mut [DurableChunk],
) -> Result<(), StoreError> {
    let out = out_of_service(shared);
    if out.is_empty() {
        return Ok(());
    }
    for stored in chunks {
        let (chunk, record) = (chunk_of(&stored.chunk), meta::ChunkRecord::from(&stored.chunk));
        let map = shared.maps.current();
        let Some(gone) = too_many_gone(&map, chunk, &record, &out) else { continue };
        let repair = ChunkRepair::new(shared, &map, datasource, chunk, &record, gone)
            .ok_or(StoreError::UnknownDatasource(datasource))?;
        match repair.plan(&map) {
            Some(RepairPlan::Fill { instance, shards, sources })
                if has_write_quorum(&record, gone, shards.len()) =>
            {
                shards.iter().for_each(|(shard, device)| {
                    stored.owner.note_sent(ShardKey { instance, shard: *shard }, *device);
                });
                let (missing, devices) = repair.store_missing(&shards, &sources).await?;
                (stored.chunk.devices, stored.chunk.epoch) = repair.recorded(&devices);
                stored.chunk.missing = missing;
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
pub(super) async fn check_appended(
    shared: &Arc<ChunkIoContext>,
    datasource: DatasourceId,
    appended: &AppendedChunks,
) -> Result<(), StoreError> {
    let out = out_of_service(shared);
    for chunk in appended.on(&out) {
        // A missing record means that the upload is gone. The commit will report that.
        let Some(record) = fetch_record(shared, datasource, chunk).await? else { continue };
        let map = shared.maps.current();
        let Some(gone) = too_many_gone(&map, chunk, &record, &out) else { continue };
        let repair = ChunkRepair::new(shared, &map, datasource, chunk, &record, gone)
            .ok_or(StoreError::UnknownDatasource(datasource))?;
        match repair.plan(&map) {
            Some(RepairPlan::Fill { shards, sources, .. })
                if has_write_quorum(&record, gone, shards.len()) =>
            {
                repair.fill(shards, sources).await?;
            }
            _other => {
                let DurableChunk { chunk: new, owner } =
                    rewrite_chunk(shared, datasource, chunk, &record).await?;
                if new.missing != 0 {
                    return Err(StoreError::Unavailable(
                        "devices have failed during the upload, and others are too slow".to_owned(),
                    ));
                }
                repair.replace_by(owner, new).await.map_err(RepairError::from)?;
            }
        }
    }
    Ok(())
}

/// Returns the devices that are currently unreadable.
fn out_of_service(shared: &ChunkIoContext) -> BTreeSet<DeviceId> {
    let map = shared.maps.current();
    let lost = map
        .view
        .devices()
        .filter(|device| !map.view.state(device.id).is_readable())
        .map(|device| device.id);
    let down = shared
        .health
        .failures()
        .into_iter()
        .filter(|(_, failure)| *failure == DeviceFailure::Down)
        .map(|(device, _)| device);
    lost.chain(down).collect()
}

/// Returns a bit mask of the shards on devices in `out`, or `None` if the other shards still form a
/// write quorum.
fn too_many_gone(
    map: &ClusterMap,
    chunk: ChunkId,
    record: &meta::ChunkRecord,
    out: &BTreeSet<DeviceId>,
) -> Option<u32> {
    let devices = map.devices_of(&chunk, record);
    let gone = (0..32)
        .zip(&devices)
        .filter(|(_, device)| out.contains(device))
        .fold(0, |gone, (shard, _)| gone | 1 << shard);
    (!has_write_quorum(record, gone, 0)).then_some(gone)
}

/// Returns whether the chunk has a write quorum without the shards in `gone` but with `made`
/// rebuilt shards.
fn has_write_quorum(record: &meta::ChunkRecord, gone: u32, made: usize) -> bool {
    record.code.as_ref().and_then(code).is_some_and(|code| {
        let lacking = usize::try_from((record.missing | gone).count_ones()).unwrap_or(usize::MAX);
        usize::from(code.total()) + made >= usize::from(code.write_quorum()) + lacking
    })
}

/// Reads a chunk from its remaining shards and stores a new instance, with a code that fits the
/// available devices.
async fn rewrite_chunk(
    shared: &Arc<ChunkIoContext>,
    datasource: DatasourceId,
    chunk: ChunkId,
    record: &meta::ChunkRecord,
) -> Result<DurableChunk, StoreError> {
    let source = ChunkSource::of_record(shared, datasource, chunk, record)?;
    let bytes = read_source(shared, &source, 0..source.length).await?;
    let instance = shared.ids.draw(shared.ids.registered().await?);
    store_as(
        Arc::clone(shared),
        datasource,
        chunk,
        instance,
        Plaintext { bytes, blake3: source.blake3 },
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
