//! Lets only S3 change a versioned bucket, because any other change would keep no version.
//!
//! A command is judged by the changes that it has added to the feed, so no kind of command can be
//! forgotten. Locks and private notes change no key, and neither does emptying an old recycle bin.

use skep_placement::ids::EntryId;

use crate::keys::ChangeKey;
use crate::level::Level;
use crate::state::files::path::Located;
use crate::state::past::bin_role;
use crate::state::read;
use crate::state::rejection::{Stop, refuse};
use crate::state::transaction::Transaction;
use crate::store::StateError;
use crate::wire::meta::v1::{ByIdRecord, ChangeKind, ChangeRecord, LockRecord, RejectionCode};

/// Rejects the command that has just run if it has changed a versioned bucket. Its rows of the feed
/// follow the sequence number `after`.
pub(crate) fn check_feed(transaction: &Transaction<'_>, after: u32) -> Result<(), Stop> {
    if after == transaction.last_sub() || !applies(transaction)? {
        return Ok(());
    }
    let index = transaction.position().index;
    for sub in after + 1..=transaction.last_sub() {
        if let Some(change) = transaction.get(&ChangeKey { index, sub })?
            && changes_keys(transaction, &change)?
        {
            return Err(refusal());
        }
    }
    Ok(())
}

/// Rejects a change of an entry that the feed does not show, or that a job will make only later.
pub(crate) fn check_entry(transaction: &Transaction<'_>, located: &Located) -> Result<(), Stop> {
    if applies(transaction)? && has_versioned(transaction, located.chain.iter().copied())? {
        return Err(refusal());
    }
    Ok(())
}

/// Rejects a lock in or around a versioned bucket. Its holder could not write, and would block S3.
pub(crate) fn check_lock(
    transaction: &Transaction<'_>,
    located: &Located,
    lock: &LockRecord,
) -> Result<(), Stop> {
    if transaction.level() < Level::FOUR {
        return Ok(());
    }
    let sums = transaction.sums(located.entry)?.unwrap_or_default();
    if sums.is_versioned || (lock.deep && sums.versioned_roots != 0) {
        return Err(refusal());
    }
    check_entry(transaction, located)
}

fn applies(transaction: &Transaction<'_>) -> Result<bool, StateError> {
    Ok(transaction.level() >= Level::THREE
        && !transaction.may_change_objects()
        && holds_versioned(transaction, EntryId::ROOT)?)
}

fn changes_keys(transaction: &Transaction<'_>, change: &ChangeRecord) -> Result<bool, StateError> {
    if change.kind() == ChangeKind::Lock || !change.owner.is_empty() {
        return Ok(false);
    }
    let entry = read::stored_id(&change.entry, "an entry id")?;
    if change.from.is_some() && holds_versioned(transaction, entry)? {
        return Ok(true);
    }
    for place in change.from.iter().chain(&change.to) {
        let chain = place.chain.iter().filter_map(|id| EntryId::try_from(id.as_ref()).ok());
        if has_versioned(transaction, chain)? {
            let records = bin_role::records_upward(transaction.state(), entry)?;
            let is_of_bin = records.iter().any(ByIdRecord::is_bin);
            return Ok(change.kind() != ChangeKind::Deleted || !is_of_bin);
        }
    }
    Ok(false)
}

fn holds_versioned(transaction: &Transaction<'_>, folder: EntryId) -> Result<bool, StateError> {
    Ok(transaction.sums(folder)?.is_some_and(|sums| sums.versioned_roots != 0))
}

/// Returns true if a chain, from the top down, has a versioned root.
pub(crate) fn has_versioned(
    transaction: &Transaction<'_>,
    chain: impl Iterator<Item = EntryId>,
) -> Result<bool, StateError> {
    for folder in chain {
        let sums = transaction.sums(folder)?.unwrap_or_default();
        if sums.is_versioned || sums.versioned_roots == 0 {
            return Ok(sums.is_versioned);
        }
    }
    Ok(false)
}

fn refusal() -> Stop {
    let detail = "this would change a versioned bucket, which only S3 requests to that bucket can \
                  do; its files can be read and copied elsewhere";
    refuse(RejectionCode::Forbidden, detail)
}
