//! `folder-name/folder/index/sub`: the former names of renamed folders. They let the feed report
//! each path as it was at the time of the change.

use skep_placement::ids::EntryId;

use crate::keys::state_key;

state_key!(
    /// The key of the name that a folder had before a rename.
    FolderNameKey {
        /// The id of the folder.
        folder: EntryId,
        /// The index of the log entry that renamed the folder.
        index: u64,
        /// The rename's sequence number within that log entry.
        sub: u32,
    } in Tree, FolderName holds String
);
