//! Records the results of chunk repair (rewritten shards, replaced instances and detected damage),
//! and advances the collection horizon. An instance whose write started before that horizon can no
//! longer be recorded.
//!
//! Invariant: each report identifies the instance that its sender saw, and is rejected if the chunk
//! now has a different one.

use skep_placement::ids::ChunkId;

use super::surplus;
use crate::keys::{ChunkKey, HorizonKey};
use crate::state::contents::{chunk, repair_queue};
use crate::state::machines::closed_devices;
use crate::state::rejection::{Stop, invalid, refuse, required};
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::{
    self, AdvanceHorizon, ChunkRecord, CountSilent, Done, Reencoded, RejectionCode, ReportDamage,
    ShardCopy, ShardRepaired,
};

/// Records that shards of an instance have become durable, and puts the copies that they replace on
/// the surplus list, for deletion.
pub(crate) fn shard_repaired(
    transaction: &mut Transaction<'_>,
    command: &ShardRepaired,
) -> Result<Done, Stop> {
    let (key, mut record) =
        record_of(transaction, command.chunk.as_ref(), command.instance.as_ref())?;
    check_revision(&record, command.revision_was)?;
    if record.missing != command.missing_was {
        let detail =
            format!("shards {:#b} are missing now, not {:#b}", record.missing, command.missing_was);
        return Err(refuse(RejectionCode::Stale, detail));
    }
    if record.damage_reports != command.damage_reports_was {
        // The repair may have read a shard that has since been reported as damaged.
        return Err(refuse(
            RejectionCode::Stale,
            "damage was reported while the chunk was repaired",
        ));
    }
    let code = chunk::code(record.code.as_ref(), 0)?;
    chunk::check_missing(command.missing, code, 0)?;
    chunk::check_devices(&command.devices, code, 0)?;
    let added = command.devices.iter().filter(|device| !record.devices.contains(device));
    closed_devices::check(transaction, added, command.topology)?;
    let were = std::mem::replace(&mut record.devices, command.devices.clone());
    for (shard, (device, now)) in (0_u32..).zip(were.into_iter().zip(&command.devices)) {
        if device == *now {
            continue;
        }
        if command.missing & (1 << shard) != 0 {
            return Err(invalid("a shard must be durable on the device that it moves to"));
        }
        let copy = ShardCopy { instance: record.instance, shard, device };
        surplus::list(transaction, &mut record, copy)?;
    }
    let ShardRepaired { missing, away, below_profile, harmless, topology, .. } = *command;
    let record = ChunkRecord { missing, away, below_profile, harmless, topology, ..record };
    repair_queue::put_placed(transaction, key.chunk, record)?;
    Ok(Done::default())
}

/// Replaces a chunk's instance with a re-encoded one, and puts the old one on the delete list.
pub(crate) fn reencoded(
    transaction: &mut Transaction<'_>,
    command: &Reencoded,
) -> Result<Done, Stop> {
    let stored = required(command.instance.as_ref(), "instance")?;
    let named = chunk::validate(stored, 0)?;
    if stored.chunk != command.chunk || stored.missing != 0 {
        return Err(invalid("a re-encoding must be for the same chunk and have no missing shards"));
    }
    let (_, record) = record_of(transaction, command.chunk.as_ref(), command.replaces.as_ref())?;
    chunk::check_begun(transaction, stored.begun, 0)?;
    closed_devices::check(transaction, &stored.devices, stored.topology)?;
    if (stored.length, &stored.blake3) != (record.length, &record.blake3) {
        return Err(refuse(
            RejectionCode::SizeMismatch,
            format!(
                "the new instance does not match the {} bytes of chunk {}",
                record.length, named.chunk
            ),
        ));
    }
    chunk::replace(transaction, &named, &record)?;
    Ok(Done::default())
}

/// Records that shards of an instance are corrupt or missing.
pub(crate) fn report_damage(
    transaction: &mut Transaction<'_>,
    command: &ReportDamage,
) -> Result<Done, Stop> {
    let (key, mut record) =
        record_of(transaction, command.chunk.as_ref(), command.instance.as_ref())?;
    chunk::check_missing(command.missing, chunk::code(record.code.as_ref(), 0)?, 0)?;
    if command.missing == 0 {
        return Err(invalid("the damage report lists no shards"));
    }
    if let Some(revision) = command.revision {
        check_revision(&record, revision)?;
    }
    record.missing |= command.missing;
    record.damage_reports = record.damage_reports.wrapping_add(1);
    repair_queue::put(transaction, key.chunk, &record)?;
    Ok(Done::default())
}

/// Records how many chunks have shards on unresponsive devices.
pub(crate) fn count_silent(
    transaction: &mut Transaction<'_>,
    command: &CountSilent,
) -> Result<Done, Stop> {
    transaction.count(|totals| {
        totals.silent_chunks = command.chunks;
        Ok(())
    })?;
    Ok(Done::default())
}

/// Rejects a command if the chunk's revision has changed since its sender read the record. The
/// revision changes whenever a copy of one of its shards is put on the surplus list.
pub(crate) fn check_revision(record: &ChunkRecord, seen: u64) -> Result<(), Stop> {
    if record.revision == seen {
        return Ok(());
    }
    let detail = format!("the chunk is at revision {} now, not {seen}", record.revision);
    Err(refuse(RejectionCode::Stale, detail))
}

/// Returns a chunk's record, provided that it still has the instance that the sender saw.
pub(crate) fn record_of(
    transaction: &Transaction<'_>,
    chunk: Option<&v1::InstanceId>,
    instance: Option<&v1::InstanceId>,
) -> Result<(ChunkKey, ChunkRecord), Stop> {
    let key = ChunkKey { chunk: ChunkId(chunk::instance_id(chunk, "chunk id", 0)?) };
    let instance = chunk::instance_id(instance, "instance id", 0)?;
    let gone = |detail: String| refuse(RejectionCode::InstanceGone, detail);
    let record =
        transaction.get(&key)?.ok_or_else(|| gone(format!("there is no chunk {}", key.chunk)))?;
    let current = chunk::stored_instance(&record)?;
    if current != instance {
        return Err(gone(format!("chunk {} has the instance {current} now", key.chunk)));
    }
    Ok((key, record))
}

/// Advances the collection horizon. It never moves backwards.
pub(crate) fn advance_horizon(
    transaction: &mut Transaction<'_>,
    command: &AdvanceHorizon,
) -> Result<Done, Stop> {
    if command.collection > transaction.stamp() {
        return Err(invalid(format!(
            "the horizon {} is later than the current stamp {}",
            command.collection,
            transaction.stamp()
        )));
    }
    let horizon = transaction.get(&HorizonKey {})?.unwrap_or(0).max(command.collection);
    transaction.put(&HorizonKey {}, &horizon);
    Ok(Done { number: horizon, ..Done::default() })
}
