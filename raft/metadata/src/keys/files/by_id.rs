//! `by-id/entry`: the parent and name of each entry.

use skep_placement::ids::EntryId;

use crate::keys::state_key;
use crate::wire::meta::v1::ByIdRecord;

state_key!(
    /// Maps an entry id to the entry's location.
    ByIdKey {
        /// The id of the entry.
        entry: EntryId,
    } in Tree, ById holds ByIdRecord
);
