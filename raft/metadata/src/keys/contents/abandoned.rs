//! `abandoned/entry`: the deleted entries that were never visible, and are yet to be freed.

use skep_placement::ids::EntryId;

use crate::keys::state_key;

state_key!(
    /// Queues an entry. For a folder, the value is the name of the last member that was queued.
    AbandonedKey {
        /// The id of the entry.
        entry: EntryId,
    } in Tree, Abandoned holds String
);
