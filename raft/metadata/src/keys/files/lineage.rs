//! `lineage/lineage` and `relative/lineage/parent/name`: the index of `state::lineage::index`.

use bytes::Bytes;
use skep_placement::ids::EntryId;

use crate::keys::{TrailingName, state_key};
use crate::state::lineage::Lineage;

state_key!(
    /// Marks an indexed lineage. It holds the next id to index, or nothing once that is complete.
    LineageKey {
        /// The common prefix of its ids.
        lineage: Lineage,
    } in Tree, Lineage holds Bytes
);

state_key!(
    /// Holds the id of an entry of such a lineage that is linked into a folder.
    RelativeKey {
        /// The common prefix of the lineage's ids.
        lineage: Lineage,
        /// The id of the folder.
        parent: EntryId,
        /// The entry's name, which saves reuse, so that they leave few tombstones in the store.
        name: TrailingName,
    } in Tree, Relative holds Bytes
);
