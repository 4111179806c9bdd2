//! `history/parent/name/¬stamp`: the superseded records of each name, newest first.

use skep_placement::ids::EntryId;

use crate::keys::{Descending, TerminatedName, state_key};
use crate::wire::meta::v1::HistoryRecord;

state_key!(
    /// The key of the record that a name had until a given stamp.
    HistoryKey {
        /// The id of the parent folder.
        parent: EntryId,
        /// The name within the folder.
        name: TerminatedName,
        /// The stamp of the change that superseded the record.
        until: Descending,
    } in Tree, History holds HistoryRecord
);
