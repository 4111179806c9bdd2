//! `content/id`: contents and uncommitted uploads.

use skep_placement::ids::ContentId;

use crate::keys::state_key;
use crate::wire::meta::v1::ContentRecord;

state_key!(
    /// The key of a content record.
    ContentKey {
        /// The content id. An upload keeps its id when it is committed.
        content: ContentId,
    } in Data, Content holds ContentRecord
);
