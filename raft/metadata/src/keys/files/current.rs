//! `current/parent/name`: the current members of each folder, with the fields that listings need.

use skep_placement::ids::EntryId;

use crate::keys::{TrailingName, state_key};
use crate::wire::meta::v1::CurrentRecord;

state_key!(
    /// The key of a linked entry, by parent and name.
    CurrentKey {
        /// The id of the parent folder.
        parent: EntryId,
        /// The name within the folder.
        name: TrailingName,
    } in Tree, Current holds CurrentRecord
);

impl CurrentKey {
    /// Creates the key for a name in a folder.
    #[must_use]
    pub fn new(parent: EntryId, name: &str) -> Self {
        Self { parent, name: TrailingName(name.to_owned()) }
    }
}
