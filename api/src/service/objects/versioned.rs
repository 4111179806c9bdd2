//! Finds single versions and markers in a versioned bucket.

use skep_metadata::state::object_id;
use skep_metadata::wire::meta::v1::{ObjectAnswer, ObjectQuery, ObjectVersion, answer, query};
use skep_placement::ids::VersionId;
use skep_ports::error_code::{ErrorCode, Failure};

use super::{ObjectPath, buckets};
use crate::app::Caller;
use crate::auth::rights::ReadTree;
use crate::service::files::tree::absent_or_fault;

/// Returns true if `version` means the current one where keys have no versions of their own.
pub(crate) fn is_null(version: Option<VersionId>) -> bool {
    version.is_none_or(|it| it == object_id::to_version(object_id::NULL))
}

/// Looks for a version, or for the latest one. Returns `None` if the bucket is not versioned.
pub(crate) async fn find(
    caller: &Caller,
    object: &ObjectPath,
    version: Option<VersionId>,
) -> Result<Option<ObjectAnswer>, Failure> {
    let mut proof = caller.at::<ReadTree>(&object.path)?;
    if !buckets::is_bucket(proof.subject().workspace()) {
        return Ok(None);
    }
    let asked = query::What::Object(ObjectQuery {
        path: Some(proof.subject().entry()),
        is_folder: object.is_folder,
        // No version has the highest id.
        id: version.map(|it| object_id::of_version(&it.0).unwrap_or(u64::MAX)),
    });
    match caller.service().ask(&mut proof, asked, &caller.context().continued()).await? {
        answer::What::Object(found) => Ok(found.is_versioned.then_some(found)),
        other => Err(absent_or_fault(proof.subject(), Some(other))),
    }
}

/// Returns the id of what was found for `asked`, unless that is nothing or a marker.
pub(crate) fn existing(
    object: &ObjectPath,
    asked: Option<VersionId>,
    found: Option<ObjectVersion>,
) -> Result<u64, Failure> {
    if let Some(found) = found.filter(|it| !it.is_marker) {
        return Ok(found.public_id());
    }
    let path = object.path.to_string();
    let failure = match asked {
        Some(_) => Failure::new(ErrorCode::VersionNotFound, format!("{path} has no such version")),
        None => Failure::not_found(&path),
    };
    let marker = found.unwrap_or_default();
    Err(Failure { marker: marker.id, is_null_marker: marker.is_null, ..failure })
}
