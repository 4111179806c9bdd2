//! Chunk records, which hold each chunk's reference count and its *instance* (one stored encoding
//! of the chunk, as a set of shards), together with the delete list.
//!
//! Invariants, as in the `collection` model:
//! - Only one command can register an instance. A command that presents a known instance as new is
//!   rejected with a rejection code that tells the writer not to delete the shards.
//! - An instance whose write started before the collection horizon is never registered, because its
//!   shards may already have been swept.
//! - A chunk has a record exactly as long as a manifest refers to it. The instance of a removed or
//!   replaced record is put on the delete list.

use skep_placement::chunk::ChunkChecksum;
use skep_placement::ids::{ChunkId, InstanceId};
use skep_placement::profile::Code;

use crate::keys::{ChunkKey, DeleteKey, HorizonKey};
use crate::state::contents::repair_queue;
use crate::state::machines::closed_devices;
use crate::state::read;
use crate::state::rejection::{Stop, refuse_at, required};
use crate::state::transaction::{Transaction, take};
use crate::store::StateError;
use crate::wire::meta::v1::{self, ChunkRecord, DeleteRecord, RejectionCode, StoredChunk};
use skep_placement::limits::CHUNK_LENGTH_BYTES_MAX;

/// The length of an AES-256-GCM nonce, in bytes.
const NONCE_LENGTH_BYTES: usize = 12;

/// A validated description of a new instance, taken from a command.
pub(crate) struct ValidatedInstance<'a> {
    pub(crate) chunk: ChunkId,
    pub(crate) stored: &'a StoredChunk,
}

/// Validates a new instance. `place` is its index in the command's list, for use in rejections.
pub(crate) fn validate(stored: &StoredChunk, place: usize) -> Result<ValidatedInstance<'_>, Stop> {
    let fault = |detail: String| refuse_at(RejectionCode::Invalid, detail, place);
    let chunk = ChunkId(instance_id(stored.chunk.as_ref(), "chunk id", place)?);
    if stored.length == 0
        || usize::try_from(stored.length).map_or(true, |length| length > CHUNK_LENGTH_BYTES_MAX)
    {
        return Err(fault(format!(
            "the chunk has {} bytes; it must have 1 to {CHUNK_LENGTH_BYTES_MAX}",
            stored.length
        )));
    }
    instance_id(stored.instance.as_ref(), "instance id", place)?;
    if ChunkChecksum::from_bytes(&stored.blake3).is_none() {
        return Err(fault(format!(
            "the chunk's BLAKE3 has {} bytes, not 32 or 36",
            stored.blake3.len()
        )));
    }
    if !matches!(stored.nonce.len(), 0 | NONCE_LENGTH_BYTES) {
        return Err(fault(format!(
            "the instance's nonce has {} bytes, not {NONCE_LENGTH_BYTES}",
            stored.nonce.len()
        )));
    }
    let code = code(stored.code.as_ref(), place)?;
    check_missing(stored.missing, code, place)?;
    if code.total().saturating_sub(count_ones(stored.missing)) < code.write_quorum() {
        return Err(fault(format!(
            "{} of {} shards are not durable: too many to acknowledge",
            count_ones(stored.missing),
            code.total()
        )));
    }
    check_devices(&stored.devices, code, place)?;
    Ok(ValidatedInstance { chunk, stored })
}

/// Parses a chunk or instance id, and rejects one that no process could have generated.
pub(crate) fn instance_id(
    id: Option<&v1::InstanceId>,
    what: &str,
    place: usize,
) -> Result<InstanceId, Stop> {
    let id = InstanceId::from(*required(id, what)?);
    if id.node.0 == 0 || id.boot.0 == 0 || id.counter == 0 {
        return Err(refuse_at(
            RejectionCode::Invalid,
            format!("{id} is not a valid {what}"),
            place,
        ));
    }
    Ok(id)
}

/// Parses the erasure code in a command.
pub(crate) fn code(code: Option<&v1::Code>, place: usize) -> Result<Code, Stop> {
    let code = required(code, "code")?;
    let no_code = || {
        refuse_at(
            RejectionCode::Invalid,
            format!("{}+{} is not a valid erasure code", code.data, code.parity),
            place,
        )
    };
    let part = |number: u32| u8::try_from(number).map_err(|_too_great| no_code());
    Code::new(part(code.data)?, part(code.parity)?).map_err(|_invalid| no_code())
}

pub(crate) fn check_missing(missing: u32, code: Code, place: usize) -> Result<(), Stop> {
    if u64::from(missing) >> code.total() != 0 {
        return Err(refuse_at(
            RejectionCode::Invalid,
            format!("the missing shards {missing:#b} are out of range for the code {code}"),
            place,
        ));
    }
    Ok(())
}

/// Checks that a device list has one distinct device per shard.
pub(crate) fn check_devices(devices: &[u64], code: Code, place: usize) -> Result<(), Stop> {
    let distinct: std::collections::BTreeSet<&u64> = devices.iter().collect();
    if distinct.len() == devices.len() && devices.len() == usize::from(code.total()) {
        return Ok(());
    }
    Err(refuse_at(
        RejectionCode::Invalid,
        format!(
            "{} devices are listed, but the code {code} needs one distinct device per shard",
            devices.len()
        ),
        place,
    ))
}

fn count_ones(mask: u32) -> u8 {
    u8::try_from(mask.count_ones()).unwrap_or(u8::MAX)
}

/// Reads the current instance of a stored record.
pub(crate) fn stored_instance(record: &ChunkRecord) -> Result<InstanceId, StateError> {
    record
        .instance
        .map(InstanceId::from)
        .ok_or_else(|| StateError::corrupt("a chunk record without an instance"))
}

/// Reads the chunk id in a stored record.
pub(crate) fn stored_chunk(chunk: Option<v1::InstanceId>) -> Result<ChunkId, StateError> {
    chunk
        .map(|id| ChunkId(id.into()))
        .ok_or_else(|| StateError::corrupt("a record is missing its chunk id"))
}

/// Returns the number of bytes that an instance's shards occupy on devices.
pub(crate) fn stored_bytes(length: u32, code: Option<v1::Code>) -> Result<u64, StateError> {
    let part = |number: u32| u8::try_from(number).ok();
    let parts = code.and_then(|code| Some((part(code.data)?, part(code.parity)?)));
    let code = parts.and_then(|(data, parity)| Code::new(data, parity).ok());
    let code = code.ok_or_else(|| StateError::corrupt("an instance without a code"))?;
    Ok((u64::from(length) * u64::from(code.total())).div_ceil(u64::from(code.data())))
}

/// Rejects an instance whose write started before the collection horizon, because its shards may
/// already have been swept.
pub(crate) fn check_begun(
    transaction: &Transaction<'_>,
    begun: u64,
    place: usize,
) -> Result<(), Stop> {
    let horizon = transaction.get(&HorizonKey {})?.unwrap_or(0);
    if begun < horizon {
        let detail = format!(
            "the instance was started at {begun}, before the collection horizon {horizon}; \
             write the chunk again"
        );
        return Err(Stop::Refused(v1::Rejection {
            code: RejectionCode::InstanceTooOld.into(),
            detail,
            place: u64::try_from(place).unwrap_or(u64::MAX),
            // Return the horizon, because a writer whose clock is behind it needs it to retry.
            value: horizon,
            ..v1::Rejection::default()
        }));
    }
    Ok(())
}

/// Creates the record of a new chunk, with one reference.
pub(crate) fn begin(
    transaction: &mut Transaction<'_>,
    named: &ValidatedInstance<'_>,
    place: usize,
) -> Result<(), Stop> {
    let key = ChunkKey { chunk: named.chunk };
    // `new_instances` has already rejected chunks that existed before this command, so a hit here
    // means that the command lists the chunk twice.
    if transaction.get(&key)?.is_some() {
        return Err(known(named.chunk, place));
    }
    check_begun(transaction, named.stored.begun, place)?;
    closed_devices::check(transaction, &named.stored.devices, named.stored.topology)?;
    let recorded_at = transaction.stamp();
    let record = ChunkRecord { contents: 1, recorded_at, ..ChunkRecord::from(named.stored) };
    count(transaction, &record)?;
    Ok(repair_queue::put_placed(transaction, named.chunk, record)?)
}

/// Builds the rejection for a known chunk presented as new. Its code stops the writer from deleting
/// the shards, which the existing record needs.
pub(crate) fn known(chunk: ChunkId, place: usize) -> Stop {
    refuse_at(RejectionCode::InstanceKnown, format!("chunk {chunk} was already registered"), place)
}

/// Returns true if a chunk is erasure-coded, and false if its shards are full copies.
pub(crate) fn is_coded(record: &ChunkRecord) -> bool {
    record.code.is_some_and(|code| code.data > 1)
}

pub(in crate::state) fn count(
    transaction: &mut Transaction<'_>,
    record: &ChunkRecord,
) -> Result<(), StateError> {
    let stored = stored_bytes(record.length, record.code)?;
    transaction.count(|totals| {
        totals.chunks += 1;
        totals.chunk_bytes += u64::from(record.length);
        totals.stored_bytes += stored;
        if is_coded(record) {
            totals.coded_bytes += u64::from(record.length);
            totals.coded_stored_bytes += stored;
        }
        Ok(())
    })
}

pub(in crate::state) fn uncount(
    transaction: &mut Transaction<'_>,
    record: &ChunkRecord,
) -> Result<(), StateError> {
    let stored = stored_bytes(record.length, record.code)?;
    transaction.count(|totals| {
        take(&mut totals.chunks, 1, "chunks")?;
        take(&mut totals.chunk_bytes, u64::from(record.length), "chunk bytes")?;
        if is_coded(record) {
            take(&mut totals.coded_bytes, u64::from(record.length), "coded bytes")?;
            take(&mut totals.coded_stored_bytes, stored, "stored bytes of coded chunks")?;
        }
        take(&mut totals.stored_bytes, stored, "stored bytes")
    })
}

/// Releases one reference on a chunk. Releasing the last one removes the record and puts the
/// instance on the delete list.
pub(crate) fn release(transaction: &mut Transaction<'_>, chunk: ChunkId) -> Result<(), StateError> {
    let key = ChunkKey { chunk };
    let mut record = read::expect(transaction.state(), &key)?;
    take(&mut record.contents, 1, "contents of a chunk")?;
    if record.contents > 0 {
        transaction.put(&key, &record);
        return Ok(());
    }
    repair_queue::remove(transaction, chunk)?;
    uncount(transaction, &record)?;
    list(transaction, chunk, &record)
}

/// Puts the instance of a removed or replaced record on the delete list.
fn list(
    transaction: &mut Transaction<'_>,
    chunk: ChunkId,
    record: &ChunkRecord,
) -> Result<(), StateError> {
    let key = DeleteKey { instance: stored_instance(record)? };
    let (since, index) = (transaction.stamp(), transaction.position().index);
    transaction.put(&key, &DeleteRecord { instance: Some(as_stored(chunk, record)), since, index });
    let stored = stored_bytes(record.length, record.code)?;
    transaction.count(|totals| {
        totals.delete_list += 1;
        totals.delete_list_stored_bytes += stored;
        Ok(())
    })
}

/// Removes an instance from the delete list. Returns true if it was listed.
pub(crate) fn unlist(
    transaction: &mut Transaction<'_>,
    instance: InstanceId,
) -> Result<bool, StateError> {
    let key = DeleteKey { instance };
    let Some(record) = transaction.get(&key)? else { return Ok(false) };
    let deleted = record
        .instance
        .ok_or_else(|| StateError::corrupt("an entry of the delete list without an instance"))?;
    let stored = stored_bytes(deleted.length, deleted.code)?;
    transaction.delete(&key);
    transaction.count(|totals| {
        take(&mut totals.delete_list, 1, "the delete list")?;
        take(&mut totals.delete_list_stored_bytes, stored, "stored bytes on the delete list")
    })?;
    Ok(true)
}

/// Replaces a chunk's instance with a complete new one, and puts the old one on the delete list.
pub(crate) fn replace(
    transaction: &mut Transaction<'_>,
    named: &ValidatedInstance<'_>,
    record: &ChunkRecord,
) -> Result<(), StateError> {
    // `new_instances` has rejected a re-encoding that presents the current instance as new.
    assert_ne!(named.stored.instance, record.instance, "the live instance would be deleted");
    let ChunkRecord { contents, recorded_at, crc64, .. } = *record;
    let replacing = ChunkRecord { contents, recorded_at, crc64, ..ChunkRecord::from(named.stored) };
    uncount(transaction, record)?;
    count(transaction, &replacing)?;
    repair_queue::put_placed(transaction, named.chunk, replacing)?;
    list(transaction, named.chunk, record)
}

/// Converts a chunk record to the form used in commands.
fn as_stored(chunk: ChunkId, record: &ChunkRecord) -> StoredChunk {
    StoredChunk {
        chunk: Some(chunk.0.into()),
        length: record.length,
        instance: record.instance,
        begun: record.begun,
        code: record.code,
        away: record.away,
        topology: record.topology,
        devices: record.devices.clone(),
        missing: record.missing,
        key_version: record.key_version,
        blake3: record.blake3.clone(),
        crc64: record.crc64,
        below_profile: record.below_profile,
        harmless: record.harmless,
        nonce: record.nonce.clone(),
    }
}
