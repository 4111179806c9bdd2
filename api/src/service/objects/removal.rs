//! Deletes keys, through the recycle bin if their workspace has one.
//!
//! Invariant: an implicit folder that a share, a grant or a policy names is never removed with its
//! last key. The next write would recreate it without them.

use bytes::Bytes;
use skep_metadata::state::implicit::NamedFolders;
use skep_metadata::state::rights;
use skep_metadata::wire::meta::v1::{
    ObjectVersion, Precondition, RemoveKey, Restrictions, key_command,
};
use skep_ports::error_code::{ErrorCode, Failure};

use super::{ObjectPath, on_keys, scoped};
use crate::app::Caller;
use crate::auth::rights::WriteTree;
use crate::service::files::tree::DeleteRequest;
use crate::service::paths::place::Place;

/// The attempts to delete a version while other requests keep moving it into the tree and out.
const ATTEMPTS_MAX: usize = 8;

/// Deletes one key, and never the keys below it. In a versioned bucket, this writes a marker or
/// deletes the version `wanted.object_id`, and returns that.
pub(crate) async fn remove(
    caller: &Caller,
    object: &ObjectPath,
    condition: Option<Precondition>,
    mut wanted: RemoveKey,
) -> Result<Option<ObjectVersion>, Failure> {
    for attempt in 0..ATTEMPTS_MAX {
        // Few promotions need this list, which can be long.
        if attempt == 1 && wanted.object_id.is_some() {
            let entries = rights::restrictions(caller.view())?.entries;
            wanted.restricted = Some(Restrictions { entries, ..Restrictions::default() });
        }
        match try_remove(caller, object, condition.clone(), wanted.clone()).await {
            Err(failure)
                if failure.code == ErrorCode::PreconditionFailed && condition.is_none() => {}
            result => return result,
        }
    }
    Err(Failure::new(ErrorCode::TooBusy, format!("{} keeps changing", object.path)))
}

async fn try_remove(
    caller: &Caller,
    object: &ObjectPath,
    condition: Option<Precondition>,
    mut wanted: RemoveKey,
) -> Result<Option<ObjectVersion>, Failure> {
    let (service, proof) = (caller.service(), caller.at::<WriteTree>(&object.path)?);
    let place = proof.subject();
    if place.is_workspace_root() {
        let why = format!("{}: a workspace root cannot be deleted", place.path());
        return Err(Failure::new(ErrorCode::Forbidden, why));
    }
    if object.is_folder {
        Box::pin(scoped::check_removal(caller, place)).await?;
    }
    let parents = parents(caller, place).await?;
    if wanted.object_id.is_some() {
        wanted.seen_parent = parents.first().cloned().unwrap_or_default();
    }
    let removable = removable_parents(caller, place, parents)?;
    let request = DeleteRequest { condition, ..DeleteRequest::default() };
    let (delete, kind) = (Some(service.delete_command(place, request)), object.kind().into());
    let remove = key_command::What::Remove(RemoveKey { delete, kind, removable, ..wanted });
    Ok(service.propose_tree(&proof, on_keys(remove), caller.context()).await?.done.object)
}

/// Returns the folders between a place and its root, from the bottom up.
async fn parents(caller: &Caller, place: &Place) -> Result<Vec<Bytes>, Failure> {
    let depth = place.below().len() - 1;
    if depth == 0 {
        return Ok(Vec::new());
    }
    let located = caller.service().located_at(place, &[place.entry()], caller.context()).await?;
    Ok(located.into_iter().flat_map(|found| found.ancestors).rev().take(depth).collect())
}

/// Returns the first of those folders, as far as the system group does not refer to them.
fn removable_parents(
    caller: &Caller,
    place: &Place,
    parents: Vec<Bytes>,
) -> Result<Vec<Bytes>, Failure> {
    if parents.is_empty() {
        return Ok(parents);
    }
    let named = NamedFolders::of(caller.view(), place.datasource(), place.id())?;
    // The scopes of keys from before level 4 are not indexed.
    Ok(named.removable(parents.into_iter().take_while(|id| !scoped::is_scope(caller, id)))?)
}
