//! Finds the number of a file's version from its id.
//!
//! Most files have one version, so from level 4 on the first one gets no row in the index by id.
//!
//! Invariant: every version but the first has such a row.

use crate::keys::{Descending, VersionByIdKey, VersionKey};
use crate::level::Level;
use crate::state::read;
use crate::state::transaction::Transaction;
use crate::store::{ReadState, StateError};

/// The number of a file's first version.
pub(crate) const FIRST: u64 = 1;

/// Returns the number of a version, or `None` if the file has none with this id.
pub(crate) fn find(state: &dyn ReadState, key: &VersionByIdKey) -> Result<Option<u64>, StateError> {
    if let Some(number) = read::get(state, key)? {
        return Ok(Some(number));
    }
    let first = read::get(state, &VersionKey { entry: key.entry, number: Descending(FIRST) })?;
    Ok(first.filter(|first| first.version == key.version.0[..]).map(|_| FIRST))
}

/// Like [`find`], for a command. Its reads are counted, so earlier levels must make no further one.
pub(crate) fn find_counted(
    transaction: &Transaction<'_>,
    key: &VersionByIdKey,
) -> Result<Option<u64>, StateError> {
    if transaction.level() < Level::FOUR {
        return transaction.get(key);
    }
    find(transaction.state(), key)
}

/// Makes a version findable by its id.
pub(crate) fn list(transaction: &mut Transaction<'_>, key: &VersionByIdKey, number: u64) {
    if number != FIRST || transaction.level() < Level::FOUR {
        transaction.put(key, &number);
    }
}
