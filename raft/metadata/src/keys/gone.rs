//! `gone/parent/name`: tombstones for names that have history but no current entry.

use skep_placement::ids::EntryId;

use super::{NameRest, state_key};
use crate::wire::meta::v1::GoneRecord;

state_key!(
    /// The key of a name's tombstone.
    GoneKey {
        /// The id of the parent folder.
        parent: EntryId,
        /// The name within the folder.
        name: NameRest,
    } in Tree, Gone holds GoneRecord
);

impl GoneKey {
    /// Creates the key for a name in a folder.
    #[must_use]
    pub fn new(parent: EntryId, name: &str) -> Self {
        Self { parent, name: NameRest(name.to_owned()) }
    }
}
