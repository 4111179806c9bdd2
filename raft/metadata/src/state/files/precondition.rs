//! Preconditions such as ETags and fences, evaluated atomically with the change that they guard.

use crate::keys::ByIdKey;
use crate::level::Level;
use crate::state::access::path_pin;
use crate::state::files::path::Located;
use crate::state::files::{entry, lock};
use crate::state::rejection::{Stop, id, refuse};
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::{Precondition, RejectionCode};

/// Checks each part of the condition that is set. `existing` is the entry now at the path, and
/// `folder` is the path's parent, if known.
pub(crate) fn check(
    transaction: &Transaction<'_>,
    condition: Option<&Precondition>,
    existing: Option<&Located>,
    folder: Option<&Located>,
) -> Result<(), Stop> {
    let Some(condition) = condition else { return Ok(()) };
    if condition.fence != 0 {
        lock::check_fence(transaction, condition.fence, existing, folder)?;
    }
    for above in &condition.within {
        let above = id(above, "folder id")?;
        if !folder.or(existing).is_some_and(|place| place.is_within(above)) {
            let detail = "a folder on the path has been moved or deleted";
            return Err(refuse(RejectionCode::ParentNotFound, detail));
        }
    }
    if let Some(pin) = &condition.parents_pin {
        path_pin::check_parents(transaction.state(), pin)?;
    }
    check_entry(transaction, condition, existing)?;
    // This comes last, because it may ask for a second attempt.
    condition.path_pin.as_ref().map_or(Ok(()), |pin| path_pin::check(transaction.state(), pin))
}

/// Checks the parts of a condition that concern the entry itself.
fn check_entry(
    transaction: &Transaction<'_>,
    condition: &Precondition,
    existing: Option<&Located>,
) -> Result<(), Stop> {
    let Some(existing) = existing else {
        let wants_one = condition.must_exist
            || !condition.entry.is_empty()
            || !condition.etags_any.is_empty()
            || condition.unmodified_since != 0
            || condition.notes_unchanged_since != 0;
        return if wants_one { Err(failed("there is no such entry")) } else { Ok(()) };
    };
    if condition.must_not_exist {
        return Err(failed("the entry already exists"));
    }
    if !condition.entry.is_empty() && condition.entry != existing.current.entry {
        return Err(failed("another entry has that name now"));
    }
    if !condition.etags_any.is_empty() || !condition.etags_none.is_empty() {
        let etag = entry::etag(transaction.state(), existing)?;
        if !condition.etags_any.is_empty() && !condition.etags_any.contains(&etag) {
            return Err(failed(format!("the entry has the ETag {etag} now")));
        }
        if condition.etags_none.contains(&etag) {
            return Err(failed(format!("the entry still has the ETag {etag}")));
        }
    }
    if condition.unmodified_since != 0 {
        // A condition names the epoch as its first second.
        let modified = (existing.current.mtime / 1_000_000).max(1);
        if modified > condition.unmodified_since {
            return Err(failed("the entry was modified after the given time"));
        }
        // An older file may have taken the place of the one that the client has seen.
        if modified < condition.unmodified_since && transaction.level() >= Level::FIVE {
            return Err(failed("the entry has another modification time than the given one"));
        }
    }
    if condition.notes_unchanged_since != 0 {
        let record = transaction.get(&ByIdKey { entry: existing.entry })?.unwrap_or_default();
        if record.notes_changed_at > condition.notes_unchanged_since {
            return Err(failed("the entry's notes or modification time have changed"));
        }
    }
    Ok(())
}

fn failed(detail: impl Into<String>) -> Stop {
    refuse(RejectionCode::PreconditionFailed, detail)
}
