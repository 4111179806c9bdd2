//! `meta-value/namespace/hash/entry`: the value index, which finds entries by the exact value of a
//! note.

use skep_placement::ids::EntryId;

use crate::keys::{TerminatedName, state_key};

state_key!(
    /// Indexes an entry by the value of one of its notes.
    MetaValueKey {
        /// The note's namespace.
        namespace: TerminatedName,
        /// The first half of the value's BLAKE3 hash.
        hash: [u8; 16],
        /// The id of the entry.
        entry: EntryId,
    } in Tree, MetaValue holds ()
);
