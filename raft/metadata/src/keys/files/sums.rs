//! `sums/folder`: recursive sums of a folder.

use skep_placement::ids::EntryId;

use crate::keys::state_key;
use crate::wire::meta::v1::FolderSums;

state_key!(
    /// The sums of a folder.
    SumsKey {
        /// The id of the folder.
        folder: EntryId,
    } in Tree, Sums holds FolderSums
);
