//! Idempotency keys, which let a client retry a request safely. Each command (step) of the request
//! runs once, and retries return the stored result until the key expires.
//!
//! Invariants: a key belongs to one request. A step that succeeded never runs again while its key
//! is retained. A rejected step changed nothing and can be retried.

use bytes::Bytes;
use prost::Message;
use skep_placement::ids::Stamp;

use crate::keys::{IdempotentExpiryKey, IdempotentKey};
use crate::state::rejection::{Stop, id, invalid, refuse};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::outcome::What;
use crate::wire::meta::v1::{Done, Idempotency, IdempotentRecord, PruneMeta, RejectionCode};

/// The reserved step id of the row that represents the request as a whole.
const REQUEST: [u8; 32] = [0; 32];

/// Returns the stored result of a step, if it has already succeeded.
pub(crate) fn replay(
    transaction: &mut Transaction<'_>,
    asked: &Idempotency,
) -> Result<Option<Done>, Stop> {
    let key = keys(asked)?;
    let stamp = transaction.stamp();
    let first = IdempotentKey { key: key.key, step: REQUEST };
    match transaction.get(&first)? {
        Some(record) if is_over(record.stamp, stamp) => {
            forget(
                transaction,
                &IdempotentExpiryKey { since: Stamp(record.stamp), key: key.key },
                usize::MAX,
            )?;
            Ok(None)
        }
        Some(record) if record.request != asked.request => {
            let detail = "this Idempotency-Key was sent with another request within the last day; \
                 use a new key for each request";
            Err(refuse(RejectionCode::KeyReused, detail))
        }
        Some(_) => {
            let Some(kept) = transaction.get(&key)? else { return Ok(None) };
            Ok(kept.result(stamp)?)
        }
        None => Ok(None),
    }
}

/// Returns the stored result of one step of the request that has used a key.
pub(crate) fn find(
    state: &dyn ReadState,
    key: &[u8],
) -> Result<Option<IdempotentRecord>, StateError> {
    let Ok(key) = <[u8; 32]>::try_from(key) else { return Ok(None) };
    let step = read::rows_after(state, &[&key], &IdempotentKey { key, step: REQUEST }).next();
    Ok(step.transpose()?.map(|(_, record)| record))
}

impl IdempotentRecord {
    /// Returns the stored result, or `None` if it has expired by the stamp `now`.
    ///
    /// # Errors
    /// The record is corrupt.
    pub fn result(&self, now: u64) -> Result<Option<Done>, StateError> {
        let done = Done::decode(self.done.clone()).map_err(|error| {
            StateError::corrupt(format!("cannot decode a stored result: {error}"))
        })?;
        Ok((!is_over(self.stamp, now)).then_some(Done { replayed: true, ..done }))
    }
}

/// Stores the result of a successful step.
pub(crate) fn keep(
    transaction: &mut Transaction<'_>,
    asked: &Idempotency,
    outcome: &What,
) -> Result<(), Stop> {
    let What::Done(done) = outcome else { return Ok(()) };
    let key = keys(asked)?;
    let stamp = transaction.stamp();
    let first = IdempotentKey { key: key.key, step: REQUEST };
    if transaction.get(&first)?.is_none() {
        transaction.put(
            &first,
            &IdempotentRecord { request: asked.request.clone(), done: Bytes::new(), stamp },
        );
        transaction.put(&IdempotentExpiryKey { since: Stamp(stamp), key: key.key }, &());
    }
    transaction.put(
        &key,
        &IdempotentRecord {
            request: asked.request.clone(),
            done: done.encode_to_vec().into(),
            stamp,
        },
    );
    Ok(())
}

/// Deletes the rows of expired keys. Returns the number deleted.
pub(crate) fn prune(transaction: &mut Transaction<'_>, command: &PruneMeta) -> Result<u64, Stop> {
    let limit = usize::try_from(command.limit).unwrap_or(usize::MAX).min(limits::PAGE_MAX);
    let stamp = transaction.stamp();
    let rows = read::rows::<IdempotentExpiryKey>(transaction.state(), &[], Direction::Forward);
    let over = rows
        .take(limit)
        .map(|row| row.map(|(key, ())| key))
        .collect::<Result<Vec<_>, StateError>>()?;
    let mut room = limit;
    let mut dropped = 0;
    for key in over.into_iter().filter(|key| is_over(key.since.0, stamp)) {
        if room == 0 || transaction.reads() > limits::UPKEEP_READS {
            break;
        }
        let rows = forget(transaction, &key, room)?;
        room = room.saturating_sub(rows);
        dropped += u64::try_from(rows).unwrap_or(u64::MAX);
    }
    Ok(dropped)
}

/// Deletes up to `most` rows of a key, leaving the request row and the expiry row for last. Returns
/// the number deleted.
fn forget(
    transaction: &mut Transaction<'_>,
    expiry: &IdempotentExpiryKey,
    most: usize,
) -> Result<usize, StateError> {
    let rows =
        read::rows::<IdempotentKey>(transaction.state(), &[&expiry.key], Direction::Backward);
    let keys = rows
        .take(most)
        .map(|row| row.map(|(key, _)| key))
        .collect::<Result<Vec<_>, StateError>>()?;
    for key in &keys {
        transaction.delete(key);
    }
    if keys.last().is_none_or(|last| last.step == REQUEST) {
        transaction.delete(expiry);
    }
    Ok(keys.len())
}

fn is_over(since: u64, stamp: u64) -> bool {
    stamp.saturating_sub(since) >= limits::IDEMPOTENT_SECONDS * 1_000_000
}

fn keys(asked: &Idempotency) -> Result<IdempotentKey, Stop> {
    if asked.request.len() != 32 {
        return Err(invalid("the hash of an idempotent request must have 32 bytes"));
    }
    let key = IdempotentKey {
        key: id(&asked.key, "idempotency key")?,
        step: id(&asked.step, "step id of an idempotent request")?,
    };
    if key.step == REQUEST {
        return Err(invalid("the step id of an idempotent request must not be all zeros"));
    }
    Ok(key)
}
