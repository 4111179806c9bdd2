//! Keeps the by-products of editing out of version lists and recycle bins. The history has them.

use super::{is_recent, names};
use crate::keys::{CurrentKey, Descending, VersionKey};
use crate::state::files::editor_copy::is_lock_or_swap;
use crate::state::files::path::Located;
use crate::state::files::tree;
use crate::state::past::rule::PastRule;
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::VersionRecord;

/// Marks a file's current version if it only reserved the name for `next`. The version is hidden
/// rather than dropped, because a running copy or a restore may need the instant at which it stood.
pub(in crate::command) fn mark_placeholder(
    transaction: &mut Transaction<'_>,
    file: &Located,
    next: &VersionRecord,
) -> Result<(), StateError> {
    if transaction.saver().is_none() || file.current.size != 0 {
        return Ok(());
    }
    let key = VersionKey { entry: file.entry, number: Descending(file.current.version_number) };
    let empty = read::expect(transaction.state(), &key)?;
    if empty.author == next.author
        && empty.description.is_empty()
        && is_recent(transaction, empty.created_at, limits::PLACEHOLDER_SECONDS)
    {
        transaction.put(&key, &VersionRecord { is_placeholder: true, ..empty });
    }
    Ok(())
}

/// Returns true for the temporary folder of one of the caller's saves, once it is empty.
pub(in crate::command) fn is_spent_folder(
    transaction: &Transaction<'_>,
    folder: &Located,
) -> Result<bool, StateError> {
    if !transaction.follows(PastRule::SAVES_SKIP_BINS)
        || transaction.saver().is_none()
        || !folder.is_folder()
    {
        return Ok(false);
    }
    let (_, record) = tree::by_id(transaction, folder.entry)?;
    Ok(names::is_folder_of_save(&record.name)
        && record.created_by == transaction.actor().user
        && read::rows::<CurrentKey>(transaction.state(), &[&folder.entry], Direction::Forward)
            .next()
            .transpose()?
            .is_none())
}

/// Returns true for a lock or swap file that the caller's editor created, and did not rename.
pub(in crate::command) fn is_lock_file(
    transaction: &Transaction<'_>,
    file: &Located,
) -> Result<bool, StateError> {
    let Some((_, name)) = file.place.as_ref().filter(|_| transaction.saver().is_some()) else {
        return Ok(false);
    };
    if file.is_folder() || !is_lock_or_swap(name, file.current.size) {
        return Ok(false);
    }
    let (_, record) = tree::by_id(transaction, file.entry)?;
    Ok(record.created_by == transaction.actor().user && record.freed.is_none())
}
