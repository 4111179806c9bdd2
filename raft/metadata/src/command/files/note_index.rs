//! Backfills the value index with notes that were written before their namespace became indexable.
//!
//! Invariants: once a backfill has started, every new note in the namespace is indexed when it is
//! written, regardless of the scan position. A namespace is marked complete only by a full scan
//! that started no earlier than the namespace's backfill.

use std::collections::BTreeSet;

use super::note::by_value;
use crate::keys::{EntryMetaKey, NoteIndexKey, StateKey, TrailingName};
use crate::state::rejection::{Stop, invalid};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{Done, EntryMetaRecord, IndexNotes, NoteIndexRecord};

/// The maximum number of namespaces in one command: all custom ones, plus room for the built-in
/// ones.
const NAMESPACES_MAX: usize = limits::NAMESPACES_MAX + 64;

/// Runs one step of the backfill. The outcome contains the number of newly indexed notes and the
/// stamp at which the scan started. Its cursor is empty when the scan is complete.
pub(crate) fn step(transaction: &mut Transaction<'_>, command: &IndexNotes) -> Result<Done, Stop> {
    if command.namespaces.len() > NAMESPACES_MAX {
        return Err(invalid(format!(
            "the command lists {} namespaces; the maximum is {NAMESPACES_MAX}",
            command.namespaces.len()
        )));
    }
    let limit = usize::try_from(command.limit.clamp(1, limits::PRUNED_ROWS_MAX)).unwrap_or(1);
    let begun = if command.after.is_empty() {
        begin(transaction, &command.namespaces)?
    } else {
        command.begun
    };
    let incomplete = incomplete(transaction, &command.namespaces)?;
    let rows =
        if incomplete.is_empty() { Vec::new() } else { notes(transaction, &command.after, limit)? };
    let mut count = 0;
    for (key, note) in rows.iter().filter(|(key, _)| incomplete.contains(&key.namespace.0)) {
        let found = by_value(key.entry, &key.namespace.0, &note.json);
        if transaction.get(&found)?.is_none() {
            transaction.put(&found, &());
            count += 1;
        }
    }
    let done = Done { count, number: begun, ..Done::default() };
    if let Some((last, _)) = rows.last().filter(|_| rows.len() == limit) {
        return Ok(Done { cursor: last.to_bytes(), ..done });
    }
    for namespace in incomplete {
        let key = NoteIndexKey { namespace: TrailingName(namespace) };
        let record = read::expect(transaction.state(), &key)?;
        // If indexing of this namespace was restarted after this scan began (by a scan with a
        // different set of namespaces), this scan may have missed notes, so it must not mark the
        // index complete.
        if record.since <= begun {
            transaction.put(&key, &NoteIndexRecord { complete: true, ..record });
        }
    }
    Ok(done)
}

/// Enables indexing on write for exactly these namespaces. Returns the current stamp.
fn begin(transaction: &mut Transaction<'_>, namespaces: &[String]) -> Result<u64, StateError> {
    let stamp = transaction.stamp();
    let there = read::rows::<NoteIndexKey>(transaction.state(), &[], Direction::Forward)
        .collect::<Result<Vec<_>, StateError>>()?;
    for (key, _) in there.iter().filter(|(key, _)| !namespaces.contains(&key.namespace.0)) {
        transaction.delete(key);
    }
    let known: BTreeSet<&String> = there.iter().map(|(key, _)| &key.namespace.0).collect();
    for namespace in namespaces.iter().filter(|namespace| !known.contains(namespace)) {
        let key = NoteIndexKey { namespace: TrailingName(namespace.clone()) };
        transaction.put(&key, &NoteIndexRecord { since: stamp, complete: false });
    }
    Ok(stamp)
}

fn incomplete(
    transaction: &Transaction<'_>,
    namespaces: &[String],
) -> Result<BTreeSet<String>, StateError> {
    let rows = read::rows::<NoteIndexKey>(transaction.state(), &[], Direction::Forward)
        .collect::<Result<Vec<_>, StateError>>()?;
    let rows = rows.into_iter().filter(|(_, record)| !record.complete);
    Ok(rows
        .map(|(key, _)| key.namespace.0)
        .filter(|namespace| namespaces.contains(namespace))
        .collect())
}

fn notes(
    transaction: &Transaction<'_>,
    after: &[u8],
    limit: usize,
) -> Result<Vec<(EntryMetaKey, EntryMetaRecord)>, Stop> {
    let state = transaction.state();
    if after.is_empty() {
        return Ok(read::rows::<EntryMetaKey>(state, &[], Direction::Forward)
            .take(limit)
            .collect::<Result<_, _>>()?);
    }
    let after = EntryMetaKey::from_bytes(after)
        .map_err(|_not_one| invalid("the cursor is not a valid note key"))?;
    Ok(read::rows_after::<EntryMetaKey>(state, &[], &after)
        .take(limit)
        .collect::<Result<_, _>>()?)
}

/// Returns true if notes in this namespace are indexed when they are written.
pub(crate) fn is_indexed_on_write(
    transaction: &Transaction<'_>,
    namespace: &str,
) -> Result<bool, StateError> {
    Ok(transaction.get(&NoteIndexKey { namespace: TrailingName(namespace.to_owned()) })?.is_some())
}
