//! Replaces a key's version `null` while the versioning of its bucket is suspended.
//!
//! The new version or marker is written like any other, with its stamp as its id, so it has its
//! place in the key's order. It is only called `null`.
//!
//! Invariants:
//! - A write or a marker ends the former `null` of its own key, and no other version.
//! - No held version ends: a locked root is never suspended, and the hold is checked all the same.

use super::{hold, rows};
use crate::level::Level;
use crate::state::buckets::object::ObjectName;
use crate::state::buckets::root_rules;
use crate::state::object_id;
use crate::state::rejection::{Stop, refuse};
use crate::state::rights::bits;
use crate::state::transaction::Transaction;
use crate::store::StateError;
use crate::wire::meta::v1::RejectionCode;

/// Returns true if the version or marker that this command writes is to be `null`.
pub(super) fn writes_null(
    transaction: &Transaction<'_>,
    name: &ObjectName,
) -> Result<bool, StateError> {
    Ok(transaction.level() >= Level::FOUR
        && root_rules::of(transaction.state(), name.root)?.is_suspended)
}

/// Returns the id under which the version that a command names is stored.
pub(super) fn stored_id(
    transaction: &Transaction<'_>,
    name: &ObjectName,
    id: u64,
) -> Result<u64, StateError> {
    if transaction.level() < Level::FOUR { Ok(id) } else { name.stored_id(transaction.state(), id) }
}

/// Ends the former `null`, and passes its name to what this command has written. That comes first,
/// since it may be a copy that needs the former one's content.
pub(super) fn replace_null(
    transaction: &mut Transaction<'_>,
    name: &ObjectName,
) -> Result<(), Stop> {
    let id = name.stored_id(transaction.state(), object_id::NULL)?;
    if let Some(former) = transaction.get(&name.kept(id))? {
        let needs = bits::READ | bits::REMOVE;
        if !former.is_marker() && !transaction.sight().kept_trail(name, id, &former)?.allows(needs)
        {
            let detail = "versioning is suspended, so this needs the right to remove the key's \
                          version null";
            return Err(refuse(RejectionCode::Forbidden, detail));
        }
        hold::release(transaction, name, id)?;
        rows::remove(transaction, name, id, &former)?;
        rows::hide_in_tree(transaction, name, id, &former)?;
    }
    transaction.put(&name.null_row(), &transaction.stamp());
    Ok(())
}
