//! Garbage collection. Contents that no version refers to release their chunks after a grace
//! period, and devices report which instances they have deleted.
//!
//! Invariants: each command releases a bounded number of chunks. A content that a reader has pinned
//! is not collected. Pins expire according to the group's stamp.

use skep_placement::ids::{ContentId, InstanceId, Stamp};

use crate::keys::{CondemnedKey, ContentKey, PinKey, ScrubKey};
use crate::state::contents::{chunk, content};
use crate::state::rejection::{Stop, invalid, refuse};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{
    DeletesDone, Done, PinContent, PinRecord, RejectionCode, TakeContentsApart,
};

/// Collects condemned (unreferenced) contents, oldest first. The outcome counts the chunks
/// released. Its cursor is empty if nothing more is due.
pub(crate) fn take_apart(
    transaction: &mut Transaction<'_>,
    command: &TakeContentsApart,
) -> Result<Done, Stop> {
    if command.grace_seconds == 0 {
        return Err(invalid("the grace period must be at least one second"));
    }
    let grace = command.grace_seconds.saturating_mul(1_000_000);
    let most = u64::from(command.limit).clamp(1, limits::RELEASED_CHUNKS_MAX);
    let stamp = transaction.stamp();
    drop_expired_pins(transaction)?;
    let expired_until = transaction.ages()?.cutoff(grace);
    let rows = read::rows::<CondemnedKey>(transaction.state(), &[], Direction::Forward)
        .take(limits::PAGE_MAX);
    let rows =
        rows.take_while(|row| row.as_ref().map_or(true, |(key, ())| is_due(key, 0, expired_until)));
    let due = rows
        .map(|row| row.map(|(key, ())| key))
        .collect::<Result<Vec<CondemnedKey>, StateError>>()?;
    let mut more = due.len() == limits::PAGE_MAX;
    let mut released = 0;
    for CondemnedKey { since, content } in due {
        if released >= most {
            more = true;
            break;
        }
        let mut record = read::expect(transaction.state(), &ContentKey { content })?;
        content::dequeue_condemned(transaction, content, &record)?;
        // Pins do not apply to a content whose collection has already started (`since` is 0).
        match transaction
            .get(&PinKey { content })?
            .filter(|pin| since.0 != 0 && pin.expires_at > stamp)
        {
            // Requeue the content for when the pin expires, so that it does not block the queue.
            Some(pin) => content::condemn(
                transaction,
                content,
                &mut record,
                pin.expires_at.saturating_sub(grace).max(1),
            )?,
            None => released += content::take_apart(transaction, content, record, most - released)?,
        }
    }
    more |= read::rows::<CondemnedKey>(transaction.state(), &[&Stamp(0)], Direction::Forward)
        .next()
        .transpose()?
        .is_some();
    let cursor = if more { vec![1].into() } else { bytes::Bytes::new() };
    Ok(Done { count: released, cursor, ..Done::default() })
}

/// Returns true if a condemned content may be collected.
pub fn is_due(condemned: &CondemnedKey, grace_micros: u64, clock: u64) -> bool {
    condemned.since.0 == 0 || condemned.since.0.saturating_add(grace_micros) <= clock
}

fn drop_expired_pins(transaction: &mut Transaction<'_>) -> Result<(), StateError> {
    let stamp = transaction.stamp();
    let pins =
        read::rows::<PinKey>(transaction.state(), &[], Direction::Forward).take(limits::PAGE_MAX);
    let pins = pins.collect::<Result<Vec<(PinKey, PinRecord)>, StateError>>()?;
    for (key, _) in pins.iter().filter(|(_, pin)| pin.expires_at <= stamp) {
        transaction.delete(key);
    }
    Ok(())
}

/// Removes instances from the delete list. The outcome counts those that were on it.
pub(crate) fn deletes_done(
    transaction: &mut Transaction<'_>,
    command: &DeletesDone,
) -> Result<Done, Stop> {
    if command.instances.len() > limits::INSTANCES_NAMED_MAX {
        return Err(invalid(format!(
            "the command lists {} instances; the maximum is {}",
            command.instances.len(),
            limits::INSTANCES_NAMED_MAX
        )));
    }
    let mut count = 0;
    for instance in &command.instances {
        count += u64::from(chunk::unlist(transaction, InstanceId::from(*instance))?);
    }
    if command.leaves_shards {
        note_abandoned(transaction)?;
    }
    Ok(Done { count, ..Done::default() })
}

/// Records that old shards have become orphans, so that the sweeps look at all shards again.
pub(super) fn note_abandoned(transaction: &mut Transaction<'_>) -> Result<(), Stop> {
    let mut record = transaction.get(&ScrubKey {})?.unwrap_or_default();
    record.abandoned_index = transaction.position().index;
    transaction.put(&ScrubKey {}, &record);
    Ok(())
}

/// Protects a content from collection for the duration of a lease. The outcome contains the expiry
/// stamp.
pub(crate) fn pin(transaction: &mut Transaction<'_>, command: &PinContent) -> Result<Done, Stop> {
    if !(1..=limits::LEASE_SECONDS_MAX).contains(&command.lease_seconds) {
        return Err(invalid(format!(
            "invalid lease of {} seconds; it must be 1 to {}",
            command.lease_seconds,
            limits::LEASE_SECONDS_MAX
        )));
    }
    let content = ContentId(command.content);
    let record = transaction.get(&ContentKey { content })?.filter(content::is_readable);
    let record = record.ok_or_else(|| {
        refuse(RejectionCode::InstanceGone, format!("there is no content {content} to read"))
    })?;
    let expires_at = transaction.stamp_in(command.lease_seconds);
    let key = PinKey { content };
    let expires_at =
        transaction.get(&key)?.map_or(expires_at, |pin| pin.expires_at.max(expires_at));
    // An inline content needs no pin, because the reader already has all its bytes.
    if !record.inlined {
        transaction.put(&key, &PinRecord { expires_at });
    }
    Ok(Done { number: expires_at, ..Done::default() })
}
