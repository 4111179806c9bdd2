//! Writes current records with copies of two fields of the by-id record. Ids are random, so a
//! listing would otherwise read another block of the store for each entry.
//!
//! Invariant: if a stored current record has `created_at`, that and `unnoted` equal the originals.

use crate::keys::{ByIdKey, CurrentKey};
use crate::level::Level;
use crate::state::read;
use crate::state::transaction::Transaction;
use crate::store::StateError;
use crate::wire::meta::v1::{ByIdRecord, CurrentRecord};

/// Writes a current record. It ignores the copies in `current`, which may predate a new note.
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
