//! Reads and shows the ids of versions and delete markers.

use http::HeaderMap;
use s3s::S3ErrorCode as Code;
use skep_metadata::state::object_id;
pub(super) use skep_metadata::state::object_id::text as shown;
use skep_metadata::wire::meta::v1::Entry;
use skep_placement::ids::VersionId;

use super::call::set_header;
use super::failure::{S3Result, refuse};

pub(super) const HEADER: &str = "x-amz-version-id";
pub(super) const MARKER_HEADER: &str = "x-amz-delete-marker";
pub(super) const NULL: &str = "null";

/// Parses an id.
pub(super) fn parse(text: Option<&str>) -> S3Result<Option<VersionId>> {
    let Some(text) = text else { return Ok(None) };
    let id = match uuid::Uuid::try_parse(text) {
        Ok(id) => VersionId(id.into_bytes()),
        Err(_) if text != NULL => {
            return refuse(Code::InvalidArgument, format!("{text:?} is not a version id"));
        }
        Err(_) => object_id::to_version(object_id::NULL),
    };
    Ok(Some(id))
}

/// Returns the header `name` with the id that a versioned bucket has reported, or else with the one
/// that was sent, if any.
pub(super) fn header(name: &'static str, id: Option<u64>, sent: Option<&str>) -> HeaderMap {
    let mut headers = HeaderMap::new();
    if let Some(text) = id.map(shown).as_deref().or(sent) {
        set_header(&mut headers, name, text);
    }
    headers
}

/// Returns the header that names a new version, unless that is `null`.
pub(super) fn of_write(id: Option<u64>) -> HeaderMap {
    header(HEADER, id.filter(|id| *id != object_id::NULL), None)
}

/// Returns the id of a version that has just been written, unless it is `null`.
pub(super) fn of_entry(entry: &Entry) -> Option<u64> {
    entry.object_id.filter(|_| !entry.is_null)
}
