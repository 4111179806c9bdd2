//! `scanner`, `scan-progress` and `infected/content`: the rows of virus scanning.

use skep_placement::ids::ContentId;

use crate::keys::state_key;
use crate::wire::meta::v1::{InfectedRecord, ScanProgress, ScannerSettings};

state_key!(
    /// The key of the scanner's settings in the system group.
    #[non_exhaustive]
    ScannerKey {} in Meta, Organisation as Scanner holds ScannerSettings
);

state_key!(
    /// The key of the position of a group's background scan.
    #[non_exhaustive]
    ScanProgressKey {} in Meta, Scrub as ScanProgress holds ScanProgress
);

state_key!(
    /// Lists a content whose verdict is "infected".
    #[non_exhaustive]
    InfectedKey {
        /// The id of the content.
        content: ContentId,
    } in Data, Content as Infected holds InfectedRecord
);
