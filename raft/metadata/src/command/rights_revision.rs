//! Rejects system group commands that were authorized before the latest change of rights.
//!
//! A gateway authorizes a request against a snapshot, and the command is applied slightly later.
//! Invariant: a user's command takes effect only if no rights changed in between. Otherwise the
//! gateway authorizes it again and retries, so only a user who really lost the right notices.

use crate::keys::RightsRevisionKey;
use crate::state::rejection::{Stop, refuse};
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::RejectionCode;

/// Records that the current command changes access rights. Creating an object on which no one has
/// rights yet does not count.
pub(super) fn raise(transaction: &mut Transaction<'_>) {
    let index = transaction.position().index;
    transaction.put(&RightsRevisionKey {}, &index);
}

/// Rejects a user's command that was authorized before the latest change of rights. Internal and
/// operator commands are exempt, because their rights cannot change.
pub(super) fn check(transaction: &Transaction<'_>) -> Result<(), Stop> {
    if transaction.actor().user.is_empty() || transaction.rights_index() == 0 {
        return Ok(());
    }
    let changed_at = transaction.get(&RightsRevisionKey {})?.unwrap_or(0);
    if transaction.rights_index() >= changed_at {
        return Ok(());
    }
    let detail = format!(
        "authorized at index {}, but rights changed at {changed_at}",
        transaction.rights_index()
    );
    Err(refuse(RejectionCode::RightsStale, detail))
}
