//! Tracks the entries that a job has staged but never linked into the visible tree. Nobody can
//! restore them, so neither the history nor the versioning policy keeps their versions.
//!
//! Invariant: an entry is marked only if neither it nor anything below it was ever below the root.
//! - A detached folder is marked when it is created, and is empty then.
//! - An existing entry can get below it only by a move, which clears the mark for good. This covers
//!   the source of a move between datasources, and a linked copy that is hidden again.
//! - An entry inherits the mark when it is permanently deleted from a marked folder. Nothing can
//!   move into or out of it afterwards.
//!
//! The mark changes in the same transaction as the tree, so retries and crashes cannot separate
//! them. It only decides which versions a deleted file keeps. A content that another version refers
//! to is still protected by its reference count.

use skep_placement::ids::EntryId;

use super::by_id;
use crate::state::files::path::Located;
use crate::state::transaction::Transaction;
use crate::store::StateError;

/// Returns true if an entry is below a marked detached folder.
pub(super) fn holds_for(
    transaction: &Transaction<'_>,
    located: &Located,
) -> Result<bool, StateError> {
    let Some(top) = detached_top(&located.chain) else { return Ok(false) };
    Ok(by_id(transaction, top)?.1.never_visible)
}

/// Clears the mark of a detached folder if an entry moves into it from outside. `from` and `to` are
/// the entry's ancestors before and after the move.
pub(super) fn follow_move(
    transaction: &mut Transaction<'_>,
    from: &[EntryId],
    to: &[EntryId],
) -> Result<(), StateError> {
    if let Some(top) = detached_top(to).filter(|top| from.first() != Some(top)) {
        let (key, mut record) = by_id(transaction, top)?;
        record.never_visible = false;
        transaction.put(&key, &record);
    }
    Ok(())
}

fn detached_top(chain: &[EntryId]) -> Option<EntryId> {
    chain.first().copied().filter(|top| *top != EntryId::ROOT)
}
