//! `rules/root` and `kept/root/key/¬id`: the rules of a bucket, and the old versions of its keys.

use skep_placement::ids::EntryId;

use crate::keys::{Descending, TerminatedName, state_key};
use crate::wire::meta::v1::{FormerRows, KeptVersion, RootRules};

state_key!(
    /// The key of a root's rules.
    RootRulesKey {
        /// The id of the root folder.
        root: EntryId,
    } in Tree, RootRules holds RootRules
);

state_key!(
    /// The key of a noncurrent version or of a delete marker.
    KeptKey {
        /// The id of the versioned root.
        root: EntryId,
        /// The S3 key.
        key: TerminatedName,
        /// The id of the version.
        id: Descending,
    } in Data, Kept holds KeptVersion
);

state_key!(
    /// Lists the rows that a promoted version has left in the tree.
    FormerRowsKey {
        /// The id of the versioned root.
        root: EntryId,
        /// The S3 key.
        key: TerminatedName,
        /// The id of the version.
        id: u64,
    } in Data, FormerRows holds FormerRows
);

state_key!(
    /// Holds the id of a key's version or marker `null`, if that was written during a suspension.
    NullVersionKey {
        /// The id of the versioned root.
        root: EntryId,
        /// The S3 key.
        key: TerminatedName,
    } in Data, NullVersion holds u64
);
