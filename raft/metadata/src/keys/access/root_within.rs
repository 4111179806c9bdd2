//! `root-within/folder/root/workspace`: the workspace roots at or below each folder.

use skep_placement::ids::{EntryId, RecordId};

use crate::keys::state_key;
use crate::wire::meta::v1::MarkedRoot;

state_key!(
    /// Marks a folder as being or containing a workspace root.
    RootWithinKey {
        /// The root itself, or a folder above it.
        folder: EntryId,
        /// The id of the root.
        root: EntryId,
        /// The id of the workspace.
        workspace: RecordId,
    } in Tree, RootWithin holds MarkedRoot
);
