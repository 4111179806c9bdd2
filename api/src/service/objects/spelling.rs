//! Keeps two spellings of a key apart when other protocols move or copy it.
//!
//! Invariant: an entry that is taken from a bucket under its own name keeps the bytes of that name.
//! Composed, it could replace the entry with the other spelling, or be replaced by it.

use skep_metadata::state::name::{composed, is_composed};
use skep_metadata::wire::meta::v1::WorkspaceRecord;
use skep_ports::error_code::Failure;

use super::buckets::is_bucket;
use crate::app::Caller;
use crate::auth::rights::ReadTree;
use crate::service::files::tree::StatRequest;
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;

/// Returns true if S3 takes the keys of a workspace byte for byte.
pub(crate) fn has_exact_keys(workspace: &WorkspaceRecord) -> bool {
    is_bucket(workspace)
}

/// Returns the target of a move or copy, for a source that is named as it was listed.
pub(crate) fn target(from: &Place, to: UserPath) -> UserPath {
    if from.name() != to.last() || !has_exact_keys(from.workspace()) {
        return to;
    }
    let folders = to.below().len();
    to.exact_after(folders)
}

/// Like [`target`], for a client that may decompose every name that it sends, as macOS does.
pub(crate) async fn checked_target(
    caller: &Caller,
    from: &UserPath,
    to: UserPath,
) -> Result<UserPath, Failure> {
    let Some(name) = from.last().filter(|name| !is_composed(name)) else { return Ok(to) };
    let to = target(&caller.place(from.clone())?, to);
    if to.exact_count() == 0 {
        return Ok(to);
    }
    let mut proof = caller.at::<ReadTree>(from)?;
    let stat =
        caller.service().stat_if_exists(&mut proof, StatRequest::default(), caller.context());
    match Box::pin(stat).await? {
        Some(source) if source.name != name => {
            to.parent().unwrap_or_default().child(&composed(name))
        }
        Some(_) | None => Ok(to),
    }
}
