//! `entry-meta/entry/namespace`: the shared notes (metadata values) of each entry.

use skep_placement::ids::EntryId;

use crate::keys::{TrailingName, state_key};
use crate::wire::meta::v1::EntryMetaRecord;

state_key!(
    /// The key of a shared note.
    EntryMetaKey {
        /// The id of the entry.
        entry: EntryId,
        /// The note's namespace.
        namespace: TrailingName,
    } in Tree, EntryMeta holds EntryMetaRecord
);
