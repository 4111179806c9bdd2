//! `scanner`, `scan-progress`, `infected/content` and `withheld/content`: the rows of scanning.

use skep_placement::ids::ContentId;

use crate::keys::state_key;
use crate::wire::meta::v1::{InfectedRecord, ScanProgress, ScannerSettings};

state_key!(
    /// The key of the scanner's settings in the system group.
    ScannerKey {} in Meta, Scanner holds ScannerSettings
);

state_key!(
    /// The key of the position of a group's background scan.
    ScanProgressKey {} in Meta, ScanProgress holds ScanProgress
);

state_key!(
    /// Lists a content whose verdict is "infected".
    InfectedKey {
        /// The id of the content.
        content: ContentId,
    } in Data, Infected holds InfectedRecord
);

state_key!(
    /// Lists a content whose verdict is "withheld".
    WithheldKey {
        /// The id of the content.
        content: ContentId,
    } in Data, Withheld holds InfectedRecord
);
