//! Finds the permanent deletion that has removed an entry from the tree.

use skep_placement::ids::EntryId;

use crate::keys::ByIdKey;
use crate::state::read;
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::ByIdRecord;

/// Returns the record of the entry, or of the nearest folder above it, that was permanently
/// deleted. Returns `None` for a live or recycled entry.
pub(crate) fn of(
    state: &dyn ReadState,
    mut entry: EntryId,
) -> Result<Option<ByIdRecord>, StateError> {
    while let Some(record) = read::get(state, &ByIdKey { entry })? {
        if record.unlinked_at != 0 {
            return Ok(Some(record));
        }
        let Ok(parent) = EntryId::try_from(record.parent.as_ref()) else { break };
        entry = parent;
    }
    Ok(None)
}

/// Returns the stamp of an entry's deletion if it may be purged. An overwritten entry is really an
/// old version, so it is spared for as long as the history shows it.
pub(crate) fn purgeable_since(
    state: &dyn ReadState,
    entry: EntryId,
) -> Result<Option<u64>, StateError> {
    let deleted = of(state, entry)?.filter(|deleted| deleted.reaped || !deleted.replaced);
    Ok(deleted.map(|deleted| deleted.unlinked_at))
}
