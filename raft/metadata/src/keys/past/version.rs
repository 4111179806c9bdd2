//! `version/entry/¬number`: the versions of each file, newest first, with an index by version id.

use skep_placement::ids::{EntryId, VersionId};

use crate::keys::{Descending, state_key};
use crate::wire::meta::v1::VersionRecord;

state_key!(
    /// The key of a version record.
    VersionKey {
        /// The id of the file.
        entry: EntryId,
        /// The version number, starting at 1.
        number: Descending,
    } in Data, Version holds VersionRecord
);

state_key!(
    /// Maps a version's id to its number. From level 4 on, a first version gets no such row.
    VersionByIdKey {
        /// The id of the file.
        entry: EntryId,
        /// The id of the version.
        version: VersionId,
    } in Data, VersionById holds u64
);
