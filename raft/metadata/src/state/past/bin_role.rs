//! Decides which entries are recycle bins. `command::past::recycle` fills and empties them.
//!
//! A folder is a bin only if a deletion created it as one. Every other folder that gets such a name
//! is flagged as ordinary. A folder of level 1 has no flag until `command::past::flag_bins` reaches
//! it, and counts as a bin until then, so that nothing in it loses its protection.
//!
//! Invariant: an ordinary folder never becomes a bin. A bin moves only with its parent, or by being
//! deleted and restored, and does not become the root of a workspace.

use skep_placement::ids::{DatasourceId, EntryId};

use crate::keys::ByIdKey;
use crate::level::Level;
use crate::state::access::reach::{BIN, origin};
use crate::state::files::path::Located;
use crate::state::read;
use crate::state::rejection::{Stop, refuse};
use crate::state::rights::Target;
use crate::state::transaction::Transaction;
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{
    BinRole, ByIdRecord, CurrentRecord, Entry, EntryKind, LocateAnswer, RejectionCode, WalkEntry,
};

impl Entry {
    /// Returns true for a recycle bin, but not for a folder that only has the name of one.
    #[must_use]
    pub fn is_bin(&self) -> bool {
        self.name == BIN && can_be_bin(self.kind(), self.bin_role())
    }
}

impl WalkEntry {
    /// Returns true for a recycle bin below the walked folder, and for the entries in it.
    #[must_use]
    pub fn is_of_bin(&self) -> bool {
        has_bin_name(&self.names) && !self.has_only_bin_name
    }
}

impl LocateAnswer {
    /// Returns false if a share from the stamp `shared_at` has ended with a deletion of the entry.
    #[must_use]
    pub fn is_open_to_share(&self, shared_at: u64) -> bool {
        !self.is_of_bin() && self.shares_ended_at < shared_at.max(1)
    }

    /// Returns the entry for a question about rights. Such a question has only names to go by, so
    /// an ordinary entry with the name of a bin is marked by a final slash.
    #[must_use]
    pub fn target(&self, datasource: DatasourceId) -> Target {
        let ids = self.ancestors.iter().chain(self.entry.as_ref().map(|it| &it.entry));
        let chain = ids.filter_map(|id| EntryId::try_from(id.as_ref()).ok()).collect();
        let mut names = self.names.clone();
        for name in names.iter_mut().filter(|name| self.has_only_bin_name && name.as_str() == BIN) {
            name.push('/');
        }
        Target { datasource, chain, names }
    }

    /// Returns true for a recycle bin and the entries in it.
    #[must_use]
    pub fn is_of_bin(&self) -> bool {
        has_bin_name(&self.names) && !self.has_only_bin_name
    }
}

impl ByIdRecord {
    pub(crate) fn is_bin(&self) -> bool {
        self.name == BIN && self.can_be_bin()
    }

    pub(crate) fn can_be_bin(&self) -> bool {
        can_be_bin(self.kind(), self.bin_role())
    }
}

impl CurrentRecord {
    pub(crate) fn is_bin(&self, name: &str) -> bool {
        name == BIN && self.can_be_bin()
    }

    pub(crate) fn can_be_bin(&self) -> bool {
        can_be_bin(self.kind(), self.bin_role())
    }
}

fn can_be_bin(kind: EntryKind, role: BinRole) -> bool {
    kind == EntryKind::Folder && role != BinRole::Ordinary
}

pub(crate) fn has_bin_name(names: &[String]) -> bool {
    names.iter().any(|name| name == BIN)
}

/// Returns the flag for an ordinary folder that gets this name.
pub(crate) fn of_ordinary(transaction: &Transaction<'_>, name: &str) -> BinRole {
    if transaction.level() >= Level::TWO && origin::is_bin_name(name) {
        BinRole::Ordinary
    } else {
        BinRole::Unspecified
    }
}

/// Returns true if an entry is a recycle bin or lies in one.
pub(crate) fn is_within_bin(state: &dyn ReadState, located: &Located) -> Result<bool, StateError> {
    Ok(records_upward(state, located.entry)?.iter().any(ByIdRecord::is_bin))
}

/// Returns the records of an entry and of its ancestors, without the root of the tree.
pub(crate) fn records_upward(
    state: &dyn ReadState,
    mut entry: EntryId,
) -> Result<Vec<ByIdRecord>, StateError> {
    let mut records = Vec::new();
    while entry != EntryId::ROOT {
        let Some(record) = read::get(state, &ByIdKey { entry })? else { break };
        entry = EntryId::try_from(record.parent.as_ref()).unwrap_or(EntryId::ROOT);
        records.push(record);
    }
    Ok(records)
}

/// Returns true if an entry is a recycle bin.
pub(crate) fn is_bin(state: &dyn ReadState, located: &Located) -> Result<bool, StateError> {
    let has_name = located.place.as_ref().is_some_and(|(_, name)| name == BIN);
    Ok(located.current.can_be_bin() && (has_name || is_deleted_bin(state, located)?))
}

/// Returns true if an entry is a bin that was deleted into another bin. It may have got a number
/// there, so only the name that it had before tells it from an ordinary folder.
pub(crate) fn is_deleted_bin(state: &dyn ReadState, located: &Located) -> Result<bool, StateError> {
    if !located.is_folder() || !origin::may_be_bin(located) {
        return Ok(false);
    }
    let record = read::get(state, &ByIdKey { entry: located.entry })?.unwrap_or_default();
    Ok(record.places().name_before_bin() == Some(BIN))
}

/// Rejects the name of a bin for anything else at level 1, which knows bins only by that name.
pub(crate) fn check_name(transaction: &Transaction<'_>, name: &str) -> Result<(), Stop> {
    if name == BIN && transaction.level() < Level::TWO {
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
