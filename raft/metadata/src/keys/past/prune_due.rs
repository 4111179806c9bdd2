//! `prune-due/stamp/entry`: the queue of files whose versions are to be evaluated for pruning.

use skep_placement::ids::{EntryId, Stamp};

use crate::keys::state_key;

state_key!(
    /// A file's position in the pruning queue. The value is empty.
    PruneDueKey {
        /// The time at which the file is due.
        due: Stamp,
        /// The id of the file.
        entry: EntryId,
    } in Data, PruneDue holds ()
);
