//! `note-index/namespace`: the namespaces whose notes this group indexes by value.

use crate::keys::{TrailingName, state_key};
use crate::wire::meta::v1::NoteIndexRecord;

state_key!(
    /// The key of a namespace's indexing status.
    NoteIndexKey {
        /// The name of the namespace.
        namespace: TrailingName,
    } in Meta, NoteIndex holds NoteIndexRecord
);
