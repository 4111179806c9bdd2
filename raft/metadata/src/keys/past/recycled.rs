//! `recycled/stamp/entry`: the queue of entries moved to recycle bins, oldest first.

use skep_placement::ids::{EntryId, Stamp};

use crate::keys::state_key;

state_key!(
    /// An entry's position in the recycle queue. The entry may have left the bin since.
    RecycledKey {
        /// The stamp at which the entry was recycled.
        since: Stamp,
        /// The id of the recycled entry.
        entry: EntryId,
    } in Tree, Recycled holds ()
);
