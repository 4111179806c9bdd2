//! `condemned/stamp/content`: unreferenced contents that await collection, oldest first.

use skep_placement::ids::{ContentId, Stamp};

use crate::keys::state_key;

state_key!(
    /// The queue position of a condemned content. The value is empty.
    CondemnedKey {
        /// The stamp at which the last reference was released, or 0 once collection has started.
        since: Stamp,
        /// The id of the content.
        content: ContentId,
    } in Data, Condemned holds ()
);
