//! The options of a write that only some protocols have.

use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{EditorSave, VersionProperties};

/// The additions to a [`PutRequest`](super::PutRequest).
#[derive(Clone, Debug, Default)]
pub(crate) struct PutExtras {
    pub(crate) properties: VersionProperties,
    /// A checksum that the protocol verifies. It replaces that of `properties`, and is read only
    /// after the body has ended, because it may arrive in a trailer.
    pub(crate) checksum: Arc<OnceLock<String>>,
    /// Computes the MD5 even if the client has sent none.
    pub(crate) want_md5: bool,
    /// Marks the parents that the write creates as implicit.
    pub(crate) implicit_parents: bool,
    /// The marks by which a link's visitor may fill their own empty file.
    pub(crate) visitor_marks: Vec<Bytes>,
    /// The conditions of an office editor's save.
    pub(crate) editor: Option<Box<EditorSave>>,
}

/// Public: these are plain values.
impl PutExtras {
    /// Returns the options that only store a checksum, such as `CRC32:0a1b2c3d`.
    pub(crate) fn with_checksum(checksum: String) -> Self {
        Self { checksum: Arc::new(checksum.into()), ..Self::default() }
    }

    /// Returns the properties to store, or `None` if there are none or the level has none.
    pub(super) fn into_properties(mut self) -> Option<VersionProperties> {
        if let Some(checksum) = self.checksum.get() {
            self.properties.checksum.clone_from(checksum);
        }
        Some(self.properties).filter(|it| *it != VersionProperties::default())
    }
}
