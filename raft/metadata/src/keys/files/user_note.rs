//! `user-note/user/namespace/entry`: notes that are private to one user, such as bookmarks.

use skep_placement::ids::{EntryId, RecordId};

use crate::keys::{TerminatedName, state_key};
use crate::wire::meta::v1::EntryMetaRecord;

state_key!(
    /// The key of a private note.
    UserNoteKey {
        /// The id of the user.
        user: RecordId,
        /// The note's namespace.
        namespace: TerminatedName,
        /// The id of the entry.
        entry: EntryId,
    } in Tree, UserNote holds EntryMetaRecord
);
