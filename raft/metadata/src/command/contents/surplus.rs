//! The surplus list, which holds the old copies of shards that have moved.
//!
//! Invariant, as in the `shard_move` model: **no chunk record ever depends on a copy that the list
//! allows to be deleted**, however late the delete request reaches the device.
//!
//! Revisions ensure this. When a copy is put on the list, the revision of its chunk record is
//! raised to the index of the log entry. The device deletes the copy only if it was written for
//! that revision or a lower one. If the shard later moves back to the same device, the mover must
//! have read the new revision, or its compare-and-set on the record fails. The mover first stores
//! its copy for a higher revision, so the old delete request cannot remove that copy.

use super::repair::{check_revision, record_of};
use crate::keys::SurplusKey;
use crate::state::limits;
use crate::state::rejection::{Stop, invalid, required};
use crate::state::transaction::{Transaction, take};
use crate::store::StateError;
use crate::wire::meta::v1::{
    ChunkRecord, Done, ReleaseCopy, ShardCopy, SurplusDeleted, SurplusRecord,
};

/// Adds a copy to the surplus list, and raises the revision of `record`. The record must not refer
/// to that copy. The caller must store the changed record.
pub(crate) fn list(
    transaction: &mut Transaction<'_>,
    record: &mut ChunkRecord,
    copy: ShardCopy,
) -> Result<(), StateError> {
    let (key, bytes) = (SurplusKey::from(copy), record.shard_bytes());
    let (since, index) = (transaction.stamp(), transaction.position().index);
    record.revision = index;
    let added = u64::from(transaction.get(&key)?.is_none());
    transaction.put(&key, &SurplusRecord { copy: Some(copy), index, since, bytes });
    transaction.count(|totals| {
        totals.surplus_copies += added;
        totals.surplus_bytes += added * bytes;
        Ok(())
    })
}

/// Puts a stray copy that the sweep has found on the surplus list. This raises the chunk's
/// revision, so if a move was about to record this copy, that move fails.
pub(crate) fn release(
    transaction: &mut Transaction<'_>,
    command: &ReleaseCopy,
) -> Result<Done, Stop> {
    let copy = *required(command.copy.as_ref(), "copy")?;
    let (key, mut record) = record_of(transaction, command.chunk.as_ref(), copy.instance.as_ref())?;
    check_revision(&record, command.revision)?;
    let named = record.devices.get(usize::try_from(copy.shard).unwrap_or(usize::MAX));
    if named.is_none_or(|named| *named == copy.device) || record.missing != 0 {
        return Err(invalid("the chunk may still need this copy"));
    }
    list(transaction, &mut record, copy)?;
    transaction.put(&key, &record);
    Ok(Done::default())
}

/// Removes deleted copies from the list.
pub(crate) fn deleted(
    transaction: &mut Transaction<'_>,
    command: &SurplusDeleted,
) -> Result<Done, Stop> {
    if command.copies.len() > limits::INSTANCES_NAMED_MAX {
        return Err(invalid("the command lists too many copies"));
    }
    if command.leaves_shards {
        super::collect::note_abandoned(transaction)?;
    }
    for deleted in &command.copies {
        let key = SurplusKey::from(deleted.copy.unwrap_or_default());
        if transaction.get(&key)? == Some(*deleted) {
            transaction.delete(&key);
            transaction.count(|totals| {
                take(&mut totals.surplus_copies, 1, "the surplus list")?;
                take(&mut totals.surplus_bytes, deleted.bytes, "bytes on the surplus list")
            })?;
        }
    }
    Ok(Done::default())
}
