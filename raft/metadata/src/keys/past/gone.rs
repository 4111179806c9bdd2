//! `gone/parent/name`: tombstones for names that have history but no current entry.

use skep_placement::ids::EntryId;

use crate::keys::{TrailingName, state_key};
use crate::wire::meta::v1::GoneRecord;

state_key!(
    /// The key of a name's tombstone.
    GoneKey {
        /// The id of the parent folder.
        parent: EntryId,
        /// The name within the folder.
        name: TrailingName,
    } in Tree, Gone holds GoneRecord
);

impl GoneKey {
    /// Creates the key for a name in a folder.
    #[must_use]
    pub fn new(parent: EntryId, name: &str) -> Self {
        Self { parent, name: TrailingName(name.to_owned()) }
    }
}
