//! `note-user/entry/user/namespace`: private notes indexed by entry, so that they can be deleted
//! with the entry.

use skep_placement::ids::{EntryId, RecordId};

use crate::keys::{TrailingName, state_key};

state_key!(
    /// Indexes a private note by entry. The value is empty.
    NoteUserKey {
        /// The id of the entry.
        entry: EntryId,
        /// The id of the user.
        user: RecordId,
        /// The note's namespace.
        namespace: TrailingName,
    } in Tree, NoteUser holds ()
);
