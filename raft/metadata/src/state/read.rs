//! Typed reads from a snapshot: point lookups, and ordered scans over one kind of key.

use std::cell::Cell;
use std::ops::Bound;

use bytes::{Bytes, BytesMut};
use prost::Message;

use crate::keys::{self, KeyPart, StateKey};
use crate::store::{Direction, ReadState, StateError};

/// The largest buffer for keys that a thread keeps.
const KEY_BUFFER_BYTES_MAX: usize = 1_024;

thread_local! {
    /// The buffer in which this thread encodes the keys of point lookups.
    static KEY_BUFFER: Cell<Option<BytesMut>> = const { Cell::new(None) };
}

/// A key with its record.
type TypedRow<K> = Result<(K, <K as StateKey>::Record), StateError>;

/// Returns the record stored under a key, if any.
///
/// # Errors
/// The store failed, or a record is corrupt; the node must stop.
pub fn get<K: StateKey>(state: &dyn ReadState, key: &K) -> Result<Option<K::Record>, StateError> {
    let mut bytes = KEY_BUFFER.take().unwrap_or_default();
    bytes.clear();
    key.write(&mut bytes);
    let value = state.get(K::FAMILY, &bytes);
    KEY_BUFFER.set((bytes.capacity() <= KEY_BUFFER_BYTES_MAX).then_some(bytes));
    let Some(value) = value? else { return Ok(None) };
    K::Record::decode(value).map(Some).map_err(|error| undecodable::<K>(&key.to_bytes(), &error))
}

/// Returns a record that must exist because another one refers to it. A missing record is reported
/// as corruption.
pub(crate) fn expect<K: StateKey>(state: &dyn ReadState, key: &K) -> Result<K::Record, StateError> {
    get(state, key)?.ok_or_else(|| {
        StateError::corrupt(format!(
            "a required record is missing: {:?} {:02x?}",
            K::KIND,
            key.to_bytes()
        ))
    })
}

/// Scans the rows of kind `K` whose keys start with `parts`.
pub fn rows<'a, K: StateKey + 'a>(
    state: &'a dyn ReadState,
    parts: &[&dyn KeyPart],
    direction: Direction,
) -> impl Iterator<Item = Result<(K, K::Record), StateError>> + use<'a, K> {
    let prefix = keys::prefix::<K>(parts);
    let end = keys::after_prefix(&prefix);
    range::<K>(state, Bound::Included(prefix), Bound::Excluded(end), direction)
}

/// Scans forward over the rows whose keys start with `parts` and sort after `after`.
pub fn rows_after<'a, K: StateKey + 'a>(
    state: &'a dyn ReadState,
    parts: &[&dyn KeyPart],
    after: &K,
) -> impl Iterator<Item = Result<(K, K::Record), StateError>> + use<'a, K> {
    let end = keys::after_prefix(&keys::prefix::<K>(parts));
    range::<K>(state, Bound::Excluded(after.to_bytes()), Bound::Excluded(end), Direction::Forward)
}

/// Scans forward over the rows whose keys start with `parts`, starting at `from` inclusive.
pub(crate) fn rows_from<'a, K: StateKey + 'a>(
    state: &'a dyn ReadState,
    parts: &[&dyn KeyPart],
    from: &K,
) -> impl Iterator<Item = Result<(K, K::Record), StateError>> + use<'a, K> {
    let end = keys::after_prefix(&keys::prefix::<K>(parts));
    range::<K>(state, Bound::Included(from.to_bytes()), Bound::Excluded(end), Direction::Forward)
}

/// Scans backward over the rows of kind `K` whose keys sort before `before`.
pub(crate) fn rows_before<'a, K: StateKey + 'a>(
    state: &'a dyn ReadState,
    before: &K,
) -> impl Iterator<Item = Result<(K, K::Record), StateError>> + use<'a, K> {
    let start = Bound::Included(keys::prefix::<K>(&[]));
    range::<K>(state, start, Bound::Excluded(before.to_bytes()), Direction::Backward)
}

/// The rows to skip at the start of a scan.
#[derive(Clone, Copy)]
pub(crate) struct SkippedRows {
    /// The number of rows to skip.
    pub(crate) rows: usize,
    /// The interval at which the keys of skipped rows are returned as resume points. Must not be 0.
    pub(crate) mark_every: usize,
}

/// Scans like `rows_after`, but first skips rows without decoding them. Also returns the key of
/// every `mark_every`th skipped row, as resume points for later scans.
pub(crate) fn rows_after_skipping<'a, K: StateKey + 'a>(
    state: &'a dyn ReadState,
    parts: &[&dyn KeyPart],
    after: &K,
    skip: SkippedRows,
) -> Result<(Vec<K>, impl Iterator<Item = TypedRow<K>> + use<'a, K>), StateError> {
    let end = keys::after_prefix(&keys::prefix::<K>(parts));
    let (start, end) = (Bound::Excluded(after.to_bytes()), Bound::Excluded(end));
    let mut rows = state.scan(
        K::FAMILY,
        start.as_ref().map(Bytes::as_ref),
        end.as_ref().map(Bytes::as_ref),
        Direction::Forward,
    );
    let mut marks = Vec::new();
    for _ in 0..skip.rows / skip.mark_every {
        let Some(row) = rows.nth(skip.mark_every - 1) else { break };
        marks.push(K::from_bytes(&row?.0)?);
    }
    let first = rows.nth(skip.rows % skip.mark_every);
    let rows = first.into_iter().chain(rows).map(|row| {
        let (key, value) = row?;
        Ok((K::from_bytes(&key)?, decode::<K>(&key, value)?))
    });
    Ok((marks, rows))
}

/// Counts the rows of kind `K` whose keys start with `parts`.
pub(crate) fn count<K: StateKey>(
    state: &dyn ReadState,
    parts: &[&dyn KeyPart],
) -> Result<u64, StateError> {
    let prefix = keys::prefix::<K>(parts);
    let end = keys::after_prefix(&prefix);
    state.count(K::FAMILY, Bound::Included(&prefix), Bound::Excluded(&end))
}

fn range<'a, K: StateKey + 'a>(
    state: &'a dyn ReadState,
    start: Bound<Bytes>,
    end: Bound<Bytes>,
    direction: Direction,
) -> impl Iterator<Item = Result<(K, K::Record), StateError>> + use<'a, K> {
    state
        .scan(
            K::FAMILY,
            start.as_ref().map(Bytes::as_ref),
            end.as_ref().map(Bytes::as_ref),
            direction,
        )
        .map(|row| {
            let (key, value) = row?;
            Ok((K::from_bytes(&key)?, decode::<K>(&key, value)?))
        })
}

pub(crate) fn decode<K: StateKey>(key: &[u8], value: Bytes) -> Result<K::Record, StateError> {
    K::Record::decode(value).map_err(|error| undecodable::<K>(key, &error))
}

fn undecodable<K: StateKey>(key: &[u8], error: &prost::DecodeError) -> StateError {
    StateError::corrupt(format!("the record of {:?} {key:02x?}: {error}", K::KIND))
}

/// Parses an id from a stored record. A wrong length is reported as corruption.
pub(crate) fn stored_id<'a, T: TryFrom<&'a [u8]>>(
    bytes: &'a [u8],
    what: &str,
) -> Result<T, StateError> {
    T::try_from(bytes)
        .map_err(|_wrong_length| StateError::corrupt(format!("{what} of {} bytes", bytes.len())))
}
