//! `link-by-hash/hash` in the system group, and `download-count/link` in a datasource's group.

use bytes::Bytes;
use skep_placement::ids::RecordId;

use crate::keys::{TrailingName, state_key};

state_key!(
    /// Maps the hash of a public link to the id of its workspace. If no link has the hash any
    /// more, the value is the id of its last owner.
    LinkByHashKey {
        /// The secret part of the link's URL.
        hash: TrailingName,
    } in Meta, LinkByHash holds Bytes
);

state_key!(
    /// The number of downloads through a public link.
    DownloadCountKey {
        /// The id of the link's workspace, or of one of its recipients.
        link: RecordId,
    } in Meta, DownloadCount holds u64
);
