//! Writes current records with copies of a few fields of the by-id and version records. Ids are
//! random, so a listing would otherwise read another block of the store for each entry.
//!
//! Invariant: if a stored current record has `created_at`, that and `unnoted` equal the originals.
//! If it has `stored_at`, so do that, `author` and `content`.

use bytes::Bytes;
use skep_placement::ids::EntryId;

use crate::keys::{ByIdKey, CurrentKey};
use crate::level::Level;
use crate::state::lineage::index;
use crate::state::read;
use crate::state::transaction::Transaction;
use crate::store::StateError;
use crate::wire::meta::v1::{ByIdRecord, CurrentRecord, VersionRecord};

/// Returns the record to store for a file that gets a new current version.
pub(crate) fn new_current(
    transaction: &Transaction<'_>,
    entry: EntryId,
    version: &VersionRecord,
) -> CurrentRecord {
    let current = super::current_of(entry, version, transaction.stamp());
    if transaction.level() < Level::FIVE {
        return current;
    }
    CurrentRecord {
        author: version.author.as_ref().map(|author| author.user.clone()).unwrap_or_default(),
        stored_at: version.created_at,
        content: version.content,
        ..current
    }
}

/// Returns a record for the history, where nothing would keep the copies up to date.
pub(super) fn without_copies(current: &CurrentRecord) -> CurrentRecord {
    CurrentRecord {
        created_at: 0,
        unnoted: false,
        author: Bytes::new(),
        stored_at: 0,
        content: 0,
        ..current.clone()
    }
}

/// Writes a current record. It ignores the by-id copies in `current`, which may predate a new note.
pub(crate) fn put_current(
    transaction: &mut Transaction<'_>,
    key: &CurrentKey,
    current: &CurrentRecord,
) -> Result<(), StateError> {
    if transaction.level() < Level::FOUR {
        transaction.put(key, current);
        return Ok(());
    }
    let entry = read::stored_id(&current.entry, "an entry id")?;
    let ByIdRecord { created_at, unnoted, .. } =
        read::expect(transaction.state(), &ByIdKey { entry })?;
    transaction.put(key, &CurrentRecord { created_at, unnoted, ..current.clone() });
    Ok(())
}

/// Updates the copies at the place that a changed by-id record names.
pub(crate) fn refresh_current(
    transaction: &mut Transaction<'_>,
    record: &ByIdRecord,
) -> Result<(), StateError> {
    if transaction.level() < Level::FOUR || record.parent.is_empty() || record.unlinked_at != 0 {
        return Ok(());
    }
    let key = CurrentKey::new(read::stored_id(&record.parent, "a parent id")?, &record.name);
    transaction.get(&key)?.map_or(Ok(()), |current| put_current(transaction, &key, &current))
}

/// Removes the current record of an entry.
pub(crate) fn delete_current(
    transaction: &mut Transaction<'_>,
    place: &CurrentKey,
    entry: EntryId,
) -> Result<(), StateError> {
    transaction.delete(place);
    if let Some(key) = index::key_of(transaction, &entry.0, (place.parent, &place.name.0))? {
        transaction.delete(&key);
    }
    Ok(())
}
