//! `manifest/content/part`: a content's chunk list, in fixed-size parts. Every part but the last is
//! full.

use skep_placement::ids::ContentId;

use crate::keys::state_key;
use crate::wire::meta::v1::ManifestPart;

state_key!(
    /// A part of a manifest.
    ManifestKey {
        /// The id of the content.
        content: ContentId,
        /// The number of the part, from 0.
        part: u64,
    } in Data, Manifest holds ManifestPart
);
