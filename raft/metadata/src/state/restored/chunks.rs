//! Points the chunk records of a backup at the shards that the devices hold now.
//!
//! A chunk keeps its id when it moves or is re-encoded, and every shard names its chunk. All
//! instances of a chunk have the same plaintext, so any instance with enough shards will do.
//!
//! Invariants: a record names shards of one instance only, and none of them is on the delete list
//! or the surplus list.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use skep_placement::ids::{ChunkId, DatasourceId, DeviceId, InstanceId, Revision, Stamp};
use skep_placement::profile::Code;

use crate::keys::{ChunkKey, SurplusKey};
use crate::state::contents::{chunk, repair_queue};
use crate::state::transaction::{Transaction, take};
use crate::state::{ApplyPosition, GroupKind, limits, read};
use crate::store::{Changes, Direction, ReadState, StateError};
use crate::wire::meta::v1::{self, ChunkRecord};

/// The first placeholder id for missing shards, whose devices are unknown. No real device gets such
/// an id.
const UNKNOWN_DEVICE: u64 = 1 << 40;

/// A copy of a shard on a surviving device.
#[derive(Clone, Copy, Debug)]
pub struct FoundShard {
    /// The device that holds the copy.
    pub device: DeviceId,
    /// The instance that the shard belongs to.
    pub instance: InstanceId,
    /// The shard's index in the erasure code.
    pub shard: u8,
    /// The erasure code of the instance.
    pub code: Code,
    /// The stamp at which the write of the instance began.
    pub began: Stamp,
    /// The revision that the copy was written for.
    pub revision: Revision,
}

/// The numbers of chunks, by what has happened to them since the backup.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct ChunkCounts {
    /// The readable chunks whose remaining shards are where the backup says.
    pub in_place: u64,
    /// The chunks with a shard on another device.
    pub moved: u64,
    /// The chunks whose records now point to another instance.
    pub reencoded: u64,
    /// The chunks with too few shards.
    pub lost: u64,
}

/// Corrects one page of records after the chunk `after`. Returns the changes and the page's last
/// chunk, or `None` if no record is left.
///
/// # Errors
/// The store or `find` failed, or a record is corrupt.
pub fn relocate(
    state: &dyn ReadState,
    datasource: DatasourceId,
    after: ChunkId,
    find: &dyn Fn(ChunkId) -> Result<Vec<FoundShard>, StateError>,
    counts: &mut ChunkCounts,
) -> Result<Option<(Changes, ChunkId)>, StateError> {
    let outside_the_log = ApplyPosition { index: 0, term: 0 };
    let kind = GroupKind::Datasource(datasource);
    let mut transaction = Transaction::begin(state, kind, outside_the_log)?;
    let mut last = None;
    for row in read::rows_after(state, &[], &ChunkKey { chunk: after }).take(limits::PAGE_MAX) {
        let (ChunkKey { chunk }, was) = row?;
        let record = best_record(&was, find(chunk)?);
        let count = match spare(&record) {
            None => &mut counts.lost,
            Some(_) if record.instance != was.instance => &mut counts.reencoded,
            Some(_) if record.devices != was.devices => &mut counts.moved,
            Some(_) => &mut counts.in_place,
        };
        *count += 1;
        cancel_deletions(&mut transaction, chunk::stored_instance(&record)?)?;
        if record != was {
            chunk::uncount(&mut transaction, &was)?;
            chunk::count(&mut transaction, &record)?;
            repair_queue::put(&mut transaction, chunk, &record)?;
        }
        transaction.keep();
        last = Some(chunk);
    }
    Ok(last.map(|last| (transaction.into_changes(), last)))
}

/// Returns how many more shards a chunk can lose, or `None` if it is unreadable.
pub(super) fn spare(record: &ChunkRecord) -> Option<u32> {
    record.code?.parity.checked_sub(record.missing.count_ones())
}

/// Returns the record for the instance that can lose the most shards. In a tie, prefers the
/// instance that the backup records.
fn best_record(was: &ChunkRecord, mut found: Vec<FoundShard>) -> ChunkRecord {
    found.sort_by_key(|copy| (copy.instance, Reverse(copy.revision)));
    let mut best = on_devices(was.clone(), &[]);
    let rank = |record: &ChunkRecord| (spare(record), record.instance == was.instance);
    for copies in found.chunk_by(|one, other| one.instance == other.instance) {
        let Some(FoundShard { instance, code, began, .. }) = copies.first().copied() else {
            continue;
        };
        let code = Some(v1::Code { data: code.data().into(), parity: code.parity().into() });
        let instance = Some(instance.into());
        let record = ChunkRecord { instance, code, begun: began.0, ..was.clone() };
        let record = on_devices(record, copies);
        if rank(&record) >= rank(&best) {
            best = record;
        }
    }
    best
}

/// Sets the devices and the missing shards of a record from the copies of its instance.
fn on_devices(record: ChunkRecord, copies: &[FoundShard]) -> ChunkRecord {
    let code = record.code.unwrap_or_default();
    let shards = 0..u8::try_from(code.data + code.parity).unwrap_or_default();
    let mut holders = BTreeMap::new();
    for shard in shards.clone() {
        assign(shard, copies, &mut holders, &mut BTreeSet::new());
    }
    let (mut devices, mut missing) = (Vec::new(), 0);
    for shard in shards {
        let holder = holders.iter().find(|(_, held)| **held == shard).map(|(device, _)| device.0);
        missing |= u32::from(holder.is_none()) << shard;
        let recorded = record.devices.get(usize::from(shard)).copied();
        let recorded = recorded.filter(|device| !holders.contains_key(&DeviceId(*device)));
        devices.push(holder.or(recorded).unwrap_or_else(|| UNKNOWN_DEVICE + u64::from(shard)));
    }
    ChunkRecord { devices, missing, ..record }
}

/// Assigns a shard to a device that no other shard uses. Leftovers of moves can put two shards on
/// one device, so an earlier shard may have to switch to another of its copies (an augmenting
/// path).
fn assign(
    shard: u8,
    copies: &[FoundShard],
    holders: &mut BTreeMap<DeviceId, u8>,
    tried: &mut BTreeSet<DeviceId>,
) -> bool {
    for copy in copies.iter().filter(|copy| copy.shard == shard) {
        let other = holders.get(&copy.device).copied();
        if tried.insert(copy.device)
            && other.is_none_or(|other| assign(other, copies, holders, tried))
        {
            holders.insert(copy.device, shard);
            return true;
        }
    }
    false
}

/// Removes an instance from the backup's delete list and surplus list. The orphan sweep later finds
/// any copies that are not needed.
fn cancel_deletions(
    transaction: &mut Transaction<'_>,
    instance: InstanceId,
) -> Result<(), StateError> {
    chunk::unlist(transaction, instance)?;
    let listed = read::rows::<SurplusKey>(transaction.state(), &[&instance], Direction::Forward)
        .collect::<Result<Vec<_>, StateError>>()?;
    for (key, surplus) in listed {
        transaction.delete(&key);
        transaction.count(|totals| {
            take(&mut totals.surplus_copies, 1, "the surplus list")?;
            take(&mut totals.surplus_bytes, surplus.bytes, "bytes on the surplus list")
        })?;
    }
    Ok(())
}
