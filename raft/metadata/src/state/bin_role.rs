//! Decides which entries are recycle bins. A bin is known by its name, so this module guards that
//! name. `command::recycle` fills and empties the bins.
//!
//! Invariant: an entry is a bin from its creation to its end, or never. A bin therefore has no
//! share, grant or workspace from a time when it was an ordinary folder, and its entries never
//! lose the protection that they have in a bin. Any folder can become the root of a cell, so this
//! holds everywhere in the tree:
//! - Only a new, empty folder gets the name. No file has it, so a bin can always be created.
//! - A bin moves only with its parent, or by being deleted and restored.
//! - A bin does not become the root of a workspace.

use crate::keys::ByIdKey;
use crate::state::path::Located;
use crate::state::reach::{BIN, origin};
use crate::state::read;
use crate::state::rejection::{Stop, refuse};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::RejectionCode;

/// Returns true if an entry is a recycle bin.
pub(crate) fn is_bin(state: &dyn ReadState, located: &Located) -> Result<bool, StateError> {
    let has_name = located.place.as_ref().is_some_and(|(_, name)| name == BIN);
    Ok(located.is_folder() && (has_name || is_deleted_bin(state, located)?))
}

/// Returns true if an entry is a bin that was deleted into another bin. It may have got a number
/// there, so only the name that it had before tells it from an ordinary folder.
pub(crate) fn is_deleted_bin(state: &dyn ReadState, located: &Located) -> Result<bool, StateError> {
    if !located.is_folder() || !origin::may_be_bin(located) {
        return Ok(false);
    }
    let record = read::get(state, &ByIdKey { entry: located.entry })?.unwrap_or_default();
    Ok(record.recycled_as.rsplit('/').next() == Some(BIN))
}

/// Rejects the name of a bin, which is about to be used for something else.
pub(crate) fn check_name(name: &str) -> Result<(), Stop> {
    if name == BIN {
        return Err(refuse(RejectionCode::Forbidden, format!("the name {BIN} is reserved")));
    }
    Ok(())
}

/// Rejects the move of an entry if it is a bin.
pub(crate) fn check_movable(state: &dyn ReadState, located: &Located) -> Result<(), Stop> {
    if is_bin(state, located)? {
        let detail = "a recycle bin cannot be moved or renamed; move its entries instead";
        return Err(refuse(RejectionCode::Forbidden, detail));
    }
    Ok(())
}
