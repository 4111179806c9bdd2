//! `hold/root/key/id`: the retentions and legal holds of a locked bucket's versions.

use skep_placement::ids::EntryId;

use crate::keys::{TerminatedName, state_key};
use crate::wire::meta::v1::VersionHold;

state_key!(
    /// The hold on a version. It stays after it has ended, until the version is deleted.
    HoldKey {
        /// The folder of the bucket.
        root: EntryId,
        /// The object's key.
        key: TerminatedName,
        /// The version's id in S3.
        id: u64,
    } in Data, Hold holds VersionHold
);
