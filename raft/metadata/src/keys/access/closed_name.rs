//! `closed-name/folder/path/lineage`: the paths of restricted entries that were deleted.

use skep_placement::ids::EntryId;

use crate::keys::{TerminatedName, state_key};
use crate::state::lineage;
use crate::wire::meta::v1::ClosedNameRecord;

state_key!(
    /// The key of a path that passes on a lineage.
    ClosedNameKey {
        /// The id of the *anchor*, the deepest folder on the path that was not deleted.
        folder: EntryId,
        /// The names below that folder, joined by slashes.
        path: TerminatedName,
        /// The lowest id of the lineage, so that all heirs share one row.
        lineage: EntryId,
    } in Tree, ClosedName holds ClosedNameRecord
);

impl ClosedNameKey {
    /// Creates the key for an entry at a path below a folder.
    #[must_use]
    pub fn new(folder: EntryId, path: &str, entry: &[u8]) -> Self {
        let lineage = EntryId(lineage::successor(entry, [0; 16]));
        Self { folder, path: TerminatedName(path.to_owned()), lineage }
    }
}
