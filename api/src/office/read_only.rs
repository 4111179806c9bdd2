//! The reasons why a document opens only for viewing.
//!
//! Invariant: quotas are checked when a document is opened. A save may exceed them by
//! `EDITOR_OVERDRAFT_BYTES`, so that nobody is invited to do work that cannot be stored.

use serde::Serialize;
use skep_ports::error_code::Failure;
use utoipa::ToSchema;

use crate::app::Caller;
use crate::auth::rights::ReadTree;
use crate::service::paths::place::Place;

/// The reason why a document cannot be edited.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, ToSchema)]
pub(crate) enum ReadOnlyReason {
    /// The person's rights or a security policy allow no change.
    Rights,
    /// The datasource is frozen.
    Frozen,
    /// The file is an object of a versioned bucket.
    Bucket,
    /// Another person or program has locked the file.
    Locked,
    /// The quota of a person, share, workspace or datasource is used up.
    Quota,
    /// The disks have no room for another version.
    Disks,
}

/// Returns the reason why there is no room to edit a file of this size at a place.
pub(super) async fn lack_of_room(
    caller: &Caller,
    place: &Place,
    size_bytes: u64,
) -> Result<Option<ReadOnlyReason>, Failure> {
    let proof = caller.authorize::<ReadTree, _>(place.clone())?;
    if caller.service().free_bytes(&proof)?.is_some_and(|free| free <= size_bytes) {
        return Ok(Some(ReadOnlyReason::Disks));
    }
    let usage = caller.service().usage(proof, &caller.context().continued()).await?;
    Ok(usage.filter(|usage| usage.available == 0).map(|_| ReadOnlyReason::Quota))
}
