//! The repair queue, which holds the chunks that lack shards, are not on their placement group's
//! devices, or do not meet their storage profile.
//!
//! Invariants:
//! - A chunk is queued exactly as long as its record says that it needs repair.
//! - Once the scan for a new topology has begun, a chunk that was placed for an older topology is
//!   queued as soon as it is recorded. So no slow writer or mover can record a misplaced chunk that
//!   the scan misses.

use skep_placement::ids::ChunkId;

use crate::keys::{ChunkKey, DamagedKey, RepairKey};
use crate::state::transaction::{Transaction, take};
use crate::store::StateError;
use crate::wire::meta::v1::{ChunkRecord, GroupTotals, RepairRecord};

/// Stores a chunk record whose devices have just been chosen by a writer or mover, and updates the
/// queue.
pub(crate) fn put_placed(
    transaction: &mut Transaction<'_>,
    chunk: ChunkId,
    mut record: ChunkRecord,
) -> Result<(), StateError> {
    if record.topology < transaction.totals().topology {
        doubt(&mut record);
    }
    put(transaction, chunk, &record)
}

/// Marks a record as needing repair, so that a worker compares its devices with the topology.
pub(crate) fn doubt(record: &mut ChunkRecord) {
    record.harmless = false;
    if !record.needs_repair() {
        // It does not matter which shard is flagged, because the worker plans from the devices and
        // not from this mask.
        record.away = 1;
    }
}

/// Stores a record and updates the queue.
pub(crate) fn put(
    transaction: &mut Transaction<'_>,
    chunk: ChunkId,
    record: &ChunkRecord,
) -> Result<(), StateError> {
    transaction.put(&ChunkKey { chunk }, record);
    set_row(transaction, chunk, row_of(record))
}

/// Removes a record and its place in the queue.
pub(crate) fn remove(transaction: &mut Transaction<'_>, chunk: ChunkId) -> Result<(), StateError> {
    transaction.delete(&ChunkKey { chunk });
    set_row(transaction, chunk, None)
}

/// Returns the row that a chunk must have in the queue, if any.
pub(crate) fn row_of(record: &ChunkRecord) -> Option<RepairRecord> {
    record.needs_repair().then(|| {
        let parity = record.code.unwrap_or_default().parity;
        let spare = parity.saturating_sub(record.missing.count_ones()).min(DamagedKey::SPARE_MAX);
        RepairRecord {
            bytes: record.repair_bytes(),
            spare: (record.missing != 0).then_some(spare),
            unreadable: record.is_unreadable(),
            below_profile: record.below_profile,
            harmless: record.harmless && record.missing == 0,
        }
    })
}

/// Adds a row to the totals.
pub(crate) fn count(totals: &mut GroupTotals, row: RepairRecord) {
    totals.repair_queue += 1;
    totals.unreadable_chunks += u64::from(row.unreadable);
    totals.below_profile_chunks += u64::from(row.below_profile);
    totals.harmless_chunks += u64::from(row.harmless);
    if row.spare.is_some() {
        totals.damaged_chunks += 1;
        totals.damaged_bytes += row.bytes;
    } else {
        totals.misplaced_bytes += row.bytes;
    }
}

fn uncount(totals: &mut GroupTotals, row: RepairRecord) -> Result<(), StateError> {
    take(&mut totals.repair_queue, 1, "the repair queue")?;
    take(&mut totals.unreadable_chunks, row.unreadable.into(), "unreadable chunks")?;
    take(&mut totals.below_profile_chunks, row.below_profile.into(), "chunks below the profile")?;
    take(&mut totals.harmless_chunks, row.harmless.into(), "harmless chunks")?;
    if row.spare.is_none() {
        return take(&mut totals.misplaced_bytes, row.bytes, "misplaced bytes");
    }
    take(&mut totals.damaged_chunks, 1, "damaged chunks")?;
    take(&mut totals.damaged_bytes, row.bytes, "damaged bytes")
}

fn set_row(
    transaction: &mut Transaction<'_>,
    chunk: ChunkId,
    row: Option<RepairRecord>,
) -> Result<(), StateError> {
    let key = RepairKey { chunk };
    let was = transaction.get(&key)?;
    if was == row {
        return Ok(());
    }
    if let Some(spare) = was.and_then(|was| was.spare) {
        transaction.delete(&DamagedKey { spare, chunk });
    }
    if let Some(spare) = row.and_then(|row| row.spare) {
        transaction.put(&DamagedKey { spare, chunk }, &());
    }
    match &row {
        Some(row) => transaction.put(&key, row),
        None => transaction.delete(&key),
    }
    transaction.count(|totals| {
        let (damaged, misplaced) = (totals.damaged_bytes, totals.misplaced_bytes);
        was.map_or(Ok(()), |was| uncount(totals, was))?;
        if let Some(row) = row {
            count(totals, row);
        }
        let done = |done: u64, was: u64, left: u64| match left {
            0 => 0,
            _ => done + was.saturating_sub(left),
        };
        totals.repaired_bytes = done(totals.repaired_bytes, damaged, totals.damaged_bytes);
        totals.moved_bytes = done(totals.moved_bytes, misplaced, totals.misplaced_bytes);
        Ok(())
    })
}
