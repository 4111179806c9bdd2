//! Tracks the versions that were deleted by their ids. Any writer can do that, so such a version is
//! only *hidden* until the history has passed its deletion.
//!
//! Invariants:
//! - A hidden version is not current, and has one row in each of the two indexes.
//! - It counts as gone, unless an administrator reads or restores an instant at which it stood.
//! - The versioning policy treats it like any other, so hiding takes nothing from the history.

use skep_placement::ids::{EntryId, Stamp};

use crate::keys::{Descending, HiddenExpiryKey, HiddenKey, VersionKey};
use crate::state::read;
use crate::state::transaction::Transaction;
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::{CurrentRecord, VersionRecord};

impl VersionRecord {
    /// Returns true if the version was deleted by its id.
    pub(crate) fn is_hidden(&self) -> bool {
        self.hidden_at != 0
    }
}

/// Returns the index keys of a version if it is hidden.
pub(crate) fn keys(
    entry: EntryId,
    version: &VersionRecord,
) -> Option<(HiddenKey, HiddenExpiryKey)> {
    let number = version.number;
    let since = Stamp(version.hidden_at);
    let expiry = HiddenExpiryKey { since, entry, number };
    version.is_hidden().then_some((HiddenKey { entry, since, number }, expiry))
}

/// Adds a version to the indexes if it is hidden.
pub(crate) fn list(transaction: &mut Transaction<'_>, entry: EntryId, version: &VersionRecord) {
    if let Some((by_file, expiry)) = keys(entry, version) {
        transaction.put(&by_file, &());
        transaction.put(&expiry, &());
    }
}

/// Removes a version from the indexes if it is hidden.
pub(crate) fn unlist(transaction: &mut Transaction<'_>, entry: EntryId, version: &VersionRecord) {
    if let Some((by_file, expiry)) = keys(entry, version) {
        transaction.delete(&by_file);
        transaction.delete(&expiry);
    }
}

/// Iterates over the versions of a file that were hidden by the stamp `until`.
pub(crate) fn of_file(
    state: &dyn ReadState,
    entry: EntryId,
    until: u64,
) -> impl Iterator<Item = Result<(VersionKey, VersionRecord), StateError>> {
    read::rows::<HiddenKey>(state, &[&entry], Direction::Forward)
        .take_while(move |row| !row.as_ref().is_ok_and(|(key, ())| key.since.0 > until))
        .map(move |row| {
            let key = VersionKey { entry, number: Descending(row?.0.number) };
            read::expect(state, &key).map(|version| (key, version))
        })
}

/// Returns true if the version that a file's record names is gone, or counts as gone.
pub(crate) fn is_missing(
    state: &dyn ReadState,
    file: &CurrentRecord,
    with_hidden: bool,
) -> Result<bool, StateError> {
    let entry = read::stored_id(&file.entry, "an entry id")?;
    let version = read::get(state, &VersionKey { entry, number: Descending(file.version_number) })?;
    Ok(version.is_none_or(|version| version.is_hidden() && !with_hidden))
}
