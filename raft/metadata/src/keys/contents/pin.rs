//! `pin/content`: contents that a reader needs for longer than the grace period.

use skep_placement::ids::ContentId;

use crate::keys::state_key;
use crate::wire::meta::v1::PinRecord;

state_key!(
    /// A pinned content.
    PinKey {
        /// The id of the content.
        content: ContentId,
    } in Data, Pin holds PinRecord
);
