//! The ids of versions and markers in a versioned bucket. An id is the stamp of the write, so a
//! listing can go on after a version that has been deleted meanwhile.

use skep_placement::ids::VersionId;

use crate::wire::meta::v1::ObjectVersion;

/// The id of a version that is older than its bucket's versioning. It also names the version that
/// has replaced that one during a suspension.
pub const NULL: u64 = 0;

/// The first half of a UUID of version 8. No drawn id has that version.
const PREFIX: u64 = 0x7333_0000_0000_8000;

/// Wraps an id, so that it can stand wherever a file's version is named.
#[must_use]
pub fn to_version(id: u64) -> VersionId {
    VersionId((u128::from(PREFIX) << 64 | u128::from(id)).to_be_bytes())
}

/// Returns an id as S3 shows it.
#[must_use]
pub fn text(id: u64) -> String {
    if id == NULL { "null".to_owned() } else { to_version(id).to_string() }
}

/// Unwraps the result of [`to_version`]. Returns `None` for any other version id.
#[must_use]
pub fn of_version(version: &[u8]) -> Option<u64> {
    version.strip_prefix(&PREFIX.to_be_bytes())?.try_into().ok().map(u64::from_be_bytes)
}

impl ObjectVersion {
    /// Returns the id by which clients know this version.
    #[must_use]
    pub fn public_id(&self) -> u64 {
        if self.is_null { NULL } else { self.id }
    }
}
