//! `hidden/entry/stamp/number`: the versions that were deleted by their ids, also queued by stamp.

use skep_placement::ids::{EntryId, Stamp};

use crate::keys::state_key;

state_key!(
    /// Lists a hidden version under its file.
    HiddenKey {
        /// The id of the file.
        entry: EntryId,
        /// The stamp at which the version was hidden.
        since: Stamp,
        /// The version number.
        number: u64,
    } in Data, Hidden holds ()
);

state_key!(
    /// A hidden version's position in the queue of those that wait for the history to pass them.
    HiddenExpiryKey {
        /// The stamp at which the version was hidden.
        since: Stamp,
        /// The id of the file.
        entry: EntryId,
        /// The version number.
        number: u64,
    } in Data, HiddenExpiry holds ()
);
