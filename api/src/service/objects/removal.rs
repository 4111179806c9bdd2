//! Deletes keys, through the recycle bin if their workspace has one.
//!
//! Invariant: an implicit folder that a share, a grant or a policy names is never removed with its
//! last key. The next write would recreate it without them.

use bytes::Bytes;
use skep_metadata::state::{lineage, rights};
use skep_metadata::wire::meta::v1::{Precondition, RemoveKey, key_command};
use skep_placement::ids::EntryId;

use super::{ObjectPath, on_keys};
use crate::app::Caller;
use crate::auth::rights::WriteTree;
use crate::error_code::{ErrorCode, Failure};
use crate::service::files::tree::DeleteRequest;
use crate::service::paths::place::Place;

/// Deletes one key, and never the keys below it.
pub(crate) async fn remove(
    caller: &Caller,
    object: &ObjectPath,
    condition: Option<Precondition>,
) -> Result<(), Failure> {
    let (service, proof) = (caller.service(), caller.at::<WriteTree>(&object.path)?);
    let place = proof.subject();
    if place.is_workspace_root() {
        let why = format!("{}: a workspace root cannot be deleted", place.path());
        return Err(Failure::new(ErrorCode::Forbidden, why));
    }
    let removable = removable_parents(caller, place).await?;
    let request = DeleteRequest { condition, ..DeleteRequest::default() };
    let (delete, kind) = (Some(service.delete_command(place, request)), object.kind().into());
    let remove = on_keys(key_command::What::Remove(RemoveKey { delete, kind, removable }));
    service.propose_tree(&proof, remove, caller.context()).await.map(drop)
}

/// Returns the folders between a place and its root that the system group does not refer to.
async fn removable_parents(caller: &Caller, place: &Place) -> Result<Vec<Bytes>, Failure> {
    let (depth, view) = (place.below().len() - 1, caller.view());
    if depth == 0 {
        return Ok(Vec::new());
    }
    let located = caller.service().located_at(place, &[place.entry()], caller.context()).await?;
    let mut named = rights::restrictions(view)?.entries;
    named.extend(view.grants_on(place.id())?.into_iter().flat_map(|it| it.at).map(|it| it.entry));
    let mut removable = Vec::new();
    for folder in located.into_iter().flat_map(|found| found.ancestors).rev().take(depth) {
        let id = EntryId::try_from(folder.as_ref()).unwrap_or_default();
        if view.is_root(place.datasource(), id)?
            || named.iter().any(|entry| lineage::are_related(entry, &folder))
        {
            break;
        }
        removable.push(folder);
    }
    Ok(removable)
}
