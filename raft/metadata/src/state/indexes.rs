//! Maintains the indexes through which a request finds its rows of the system group without reading
//! other people's.
//!
//! No command writes or reads them. They follow the write set of each log entry, so a command
//! cannot forget them. Each entry also indexes some older rows, and moves a cursor past those.
//!
//! Invariant: the indexes cover exactly the rows before the cursor. Readers use them only once it
//! has passed all rows.

pub(crate) mod derived;
mod writer;

use std::ops::Bound;

use bytes::Bytes;

use self::derived::SOURCES;
use self::writer::IndexWriter;
use crate::keys::indexes::{
    GrantByEntryKey, HolderByNameKey, HoldersRevisionKey, IndexCursorKey, WorkspacesRevisionKey,
};
use crate::keys::{GrantKey, RoleKey, StateKey, UserGroupKey, UserKey, WorkspaceKey};
use crate::state::{limits, read};
use crate::store::{
    Changes, Direction, Family, MemoryStore, ReadState, Row, StateError, StateStore,
};

/// The final cursor, which sorts after every key.
const END: &[u8] = &[u8::MAX];

/// Returns true if the indexes cover all rows.
pub(crate) fn are_complete(state: &dyn ReadState) -> Result<bool, StateError> {
    Ok(read::get(state, &IndexCursorKey {})?.is_some_and(|cursor| cursor == END))
}

/// Adds the changes of the indexes to those of a log entry. `before` is the state without either.
pub(crate) fn follow(
    before: &dyn ReadState,
    log_index: u64,
    changes: &mut Changes,
) -> Result<(), StateError> {
    let mut writer = IndexWriter::over(before);
    let mut cursor = read::get(before, &IndexCursorKey {})?.unwrap_or_default();
    if cursor != END {
        cursor = backfill(before, &cursor, &mut writer)?;
        writer.put(&IndexCursorKey {}, &cursor);
    }
    for (key, is) in changes.of(Family::Meta) {
        let Some(kind) = key.first() else { continue };
        if SOURCES.contains(kind) && *key < cursor {
            writer.replace(key, before.get(Family::Meta, key)?, is.clone())?;
        }
        if [WorkspaceKey::NUMBER, GrantKey::NUMBER].contains(kind) {
            writer.put(&WorkspacesRevisionKey {}, &log_index);
        }
        if [UserKey::NUMBER, RoleKey::NUMBER, UserGroupKey::NUMBER].contains(kind) {
            writer.put(&HoldersRevisionKey {}, &log_index);
        }
    }
    for (key, value) in writer.into_rows() {
        changes.set(Family::Meta, key, value);
    }
    Ok(())
}

/// Indexes a bounded number of rows from the cursor on, and returns the next cursor.
fn backfill(
    state: &dyn ReadState,
    cursor: &[u8],
    writer: &mut IndexWriter<'_>,
) -> Result<Bytes, StateError> {
    let mut bytes = 0;
    for (count, row) in sources_from(state, cursor).enumerate() {
        let (key, value) = row?;
        if count == limits::BACKFILL_ROWS_MAX || bytes >= limits::BACKFILL_BYTES_MAX {
            return Ok(key);
        }
        bytes += value.len();
        writer.replace(&key, None, Some(value))?;
    }
    Ok(Bytes::from_static(END))
}

fn sources_from(
    state: &dyn ReadState,
    cursor: &[u8],
) -> impl Iterator<Item = Result<Row, StateError>> {
    SOURCES.into_iter().filter(move |kind| Some(kind) >= cursor.first()).flat_map(move |kind| {
        let first = [kind];
        let start = Bound::Included(cursor.max(first.as_slice()));
        state.scan(Family::Meta, start, Bound::Excluded(&[kind + 1]), Direction::Forward)
    })
}

/// Builds the indexes from scratch, and describes each row in which the stored ones differ.
pub(crate) fn violations(state: &dyn ReadState) -> Result<Vec<String>, StateError> {
    let cursor = read::get(state, &IndexCursorKey {})?.unwrap_or_default();
    let empty = MemoryStore::new().snapshot();
    let mut writer = IndexWriter::over(&*empty);
    for row in sources_from(state, &[]) {
        let (key, value) = row?;
        if key < cursor {
            writer.replace(&key, None, Some(value))?;
        }
    }
    let mut expected = writer.into_rows();
    let mut found = Vec::new();
    let start = Bound::Included([GrantByEntryKey::NUMBER].as_slice());
    let end = Bound::Excluded([HolderByNameKey::NUMBER + 1].as_slice());
    for row in state.scan(Family::Meta, start, end, Direction::Forward) {
        let (key, value) = row?;
        if expected.remove(&key).flatten() != Some(value) {
            found.push(format!("the index row {key:x} is wrong"));
        }
    }
    found.extend(expected.keys().map(|key| format!("the index row {key:x} is missing")));
    Ok(found)
}
