//! Keeps two spellings of a key apart when other protocols move or copy it.
//!
//! Invariant: an entry that is taken from a bucket under its own name keeps the bytes of that name.
//! Composed, it could replace the entry with the other spelling, or be replaced by it.

use skep_metadata::level::Level;
use skep_metadata::state::name::{composed, is_composed};
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{EntryPath, WorkspaceRecord};

use super::buckets::is_bucket;
use crate::app::Caller;
use crate::auth::rights::ReadTree;
use crate::error_code::Failure;
use crate::service::Service;
use crate::service::files::tree::StatRequest;
use crate::service::paths::place::Place;
use crate::service::paths::user_path::UserPath;

/// Returns true if S3 takes the keys of a workspace byte for byte.
pub(crate) fn has_exact_keys(
    view: &SystemView,
    workspace: &WorkspaceRecord,
) -> Result<bool, Failure> {
    Ok(is_bucket(workspace) && view.level()? >= Level::THREE)
}

/// Returns the target of a move or copy, for a source that is named as it was listed.
pub(crate) fn target(view: &SystemView, from: &Place, to: UserPath) -> Result<UserPath, Failure> {
    if from.name() != to.last() || !has_exact_keys(view, from.workspace())? {
        return Ok(to);
    }
    let folders = to.below().len();
    Ok(to.exact_after(folders))
}

/// Like [`target`], for a client that may decompose every name that it sends, as macOS does.
pub(crate) async fn checked_target(
    caller: &Caller,
    from: &UserPath,
    to: UserPath,
) -> Result<UserPath, Failure> {
    let Some(name) = from.last().filter(|name| !is_composed(name)) else { return Ok(to) };
    let to = target(caller.view(), &caller.place(from.clone())?, to)?;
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

/// Marks a path of names that were read from the tree, if the cluster's level allows it.
pub(crate) fn as_stored(service: &Service, path: EntryPath) -> EntryPath {
    if service.metadata().level() >= Level::THREE { path.exact() } else { path }
}
