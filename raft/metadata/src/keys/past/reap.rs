//! `reap/stamp/entry`: the queue of permanently deleted entries whose rows are yet to be removed.

use skep_placement::ids::{EntryId, Stamp};

use crate::keys::state_key;
use crate::wire::meta::v1::ReapRecord;

state_key!(
    /// An entry's position in the reap queue.
    ReapKey {
        /// The stamp of the deletion.
        since: Stamp,
        /// The id of the deleted entry.
        entry: EntryId,
    } in Tree, Reap holds ReapRecord
);
