//! Paged listings for background workers: the repair queue, all chunks, and what to delete.
//!
//! Each page starts after the id that the caller passes. No id is all zeros, so an absent id
//! selects the first page.

use skep_placement::ids::{ChunkId, InstanceId};

use super::{Found, page};
use crate::keys::{ChunkKey, DamagedKey, DeleteKey, RepairKey, StateKey, SurplusKey};
use crate::state::read;
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{
    ChunkRecord, CondemnedQuery, DamagedQuery, DeletePage, OnDevicesPage, OnDevicesQuery,
    PlacedChunk, PlacedQuery, RepairPage, RepairQuery, SurplusPage, SurplusQuery,
};

pub(super) fn repair(state: &dyn ReadState, query: &RepairQuery) -> Result<Found, StateError> {
    let after = RepairKey { chunk: ChunkId(query.after.unwrap_or_default().into()) };
    let (rows, more) = rows_after(state, &after, query.limit)?;
    let chunks = rows.into_iter().map(|(key, _)| {
        Ok(placed_chunk(key.chunk, read::expect(state, &ChunkKey { chunk: key.chunk })?))
    });
    Ok(Found::Repair(RepairPage { chunks: chunks.collect::<Result<_, StateError>>()?, more }))
}

/// Returns the damaged chunks that have a given number of spare shards, page by page.
pub(super) fn damaged(state: &dyn ReadState, query: &DamagedQuery) -> Result<Found, StateError> {
    let (spare, chunk) = (query.spare, ChunkId(query.after.unwrap_or_default().into()));
    let limit = page(query.limit);
    let mut chunks = Vec::new();
    for row in read::rows_after(state, &[&spare], &DamagedKey { spare, chunk }).take(limit) {
        let chunk = row?.0.chunk;
        chunks.push(placed_chunk(chunk, read::expect(state, &ChunkKey { chunk })?));
    }
    Ok(Found::Repair(RepairPage { more: chunks.len() == limit, chunks }))
}

/// Returns the surplus list, page by page.
pub(super) fn surplus(state: &dyn ReadState, query: &SurplusQuery) -> Result<Found, StateError> {
    let after = SurplusKey::from(query.after.unwrap_or_default());
    let (rows, more) = rows_after(state, &after, query.limit)?;
    let copies = rows.into_iter().map(|(_, record)| record).collect();
    Ok(Found::Surplus(SurplusPage { copies, more }))
}

/// Returns the records of all chunks, page by page.
pub(super) fn placed(state: &dyn ReadState, query: &PlacedQuery) -> Result<Found, StateError> {
    let after = ChunkKey { chunk: ChunkId(query.after.unwrap_or_default().into()) };
    let (rows, more) = rows_after(state, &after, query.limit)?;
    let chunks = rows.into_iter().map(|(key, record)| placed_chunk(key.chunk, record)).collect();
    Ok(Found::Placed(RepairPage { chunks, more }))
}

/// Examines a page of chunk records, and returns those that name one of the devices.
pub(super) fn on_devices(
    state: &dyn ReadState,
    query: &OnDevicesQuery,
) -> Result<Found, StateError> {
    let after = ChunkKey { chunk: ChunkId(query.after.unwrap_or_default().into()) };
    let (mut rows, more) = rows_after(state, &after, query.limit)?;
    let last = rows.last().filter(|_| more).map(|(key, _)| key.chunk.0.into());
    rows.retain(|(_, record)| record.devices.iter().any(|id| query.devices.contains(id)));
    let chunks = rows.into_iter().map(|(key, record)| placed_chunk(key.chunk, record)).collect();
    Ok(Found::OnDevices(OnDevicesPage { chunks, last }))
}

/// Returns the delete list, page by page.
pub(super) fn delete_list(
    state: &dyn ReadState,
    query: &CondemnedQuery,
) -> Result<Found, StateError> {
    let after = DeleteKey { instance: InstanceId::from(query.after.unwrap_or_default()) };
    let (rows, more) = rows_after(state, &after, query.limit)?;
    Ok(Found::Condemned(DeletePage {
        instances: rows.into_iter().map(|(_, record)| record).collect(),
        more,
    }))
}

fn placed_chunk(chunk: ChunkId, record: ChunkRecord) -> PlacedChunk {
    PlacedChunk { chunk: Some(chunk.0.into()), record: Some(record) }
}

/// Rows of one kind with their keys.
type QueueRows<K> = Vec<(K, <K as StateKey>::Record)>;

/// Returns a page of rows, and whether more follow.
fn rows_after<K: StateKey>(
    state: &dyn ReadState,
    after: &K,
    limit: u32,
) -> Result<(QueueRows<K>, bool), StateError> {
    let limit = page(limit);
    let mut rows = read::rows_after(state, &[], after)
        .take(limit + 1)
        .collect::<Result<Vec<_>, StateError>>()?;
    let more = rows.len() > limit;
    rows.truncate(limit);
    Ok((rows, more))
}
