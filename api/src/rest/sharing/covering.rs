//! Finds the workspaces and shares that contain an entry.
//!
//! A client cannot do this by walking up a path, which ends at the root of its cell or workspace.

use std::collections::BTreeSet;

use skep_placement::ids::{EntryId, RecordId};
use skep_ports::error_code::Failure;

use super::messages::ListSharesRequest;
use crate::app::Caller;
use crate::service::paths::by_id::place_of_text;
use crate::service::people::identity::record_id;

/// Returns the workspaces and shares at the request's entry, and if it asks for them, those above.
/// They include some that the caller may not see. Returns `None` if the request names no entry.
pub(super) async fn find(
    caller: &Caller,
    sent: &ListSharesRequest,
) -> Result<Option<BTreeSet<RecordId>>, Failure> {
    if sent.node_uuid.is_empty() {
        return Ok(None);
    }
    let view = caller.view();
    let place = place_of_text(caller, &sent.node_uuid).await?;
    let datasource = place.datasource();
    let entry = EntryId(sent.node_uuid.parse::<RecordId>().unwrap_or_default().0);
    let mut found = BTreeSet::from_iter(view.workspaces_at(datasource, entry)?);
    if sent.with_above && !place.is_top_level() {
        // Clients know the top folder of a workspace by the workspace's id.
        let entry = place.root_id().filter(|_| place.id().0 == entry.0).unwrap_or(entry);
        let located = caller.service().locate(datasource, entry, caller.context()).await?;
        for id in located.into_iter().flat_map(|(_, above)| above).chain([entry]) {
            found.extend(view.workspaces_at(datasource, id)?);
        }
        found.extend(view.workspaces_at(view.whole_of(datasource)?, EntryId::ROOT)?);
        // One workspace lies above all homes, but it opens only the caller's own.
        for id in found.clone().into_iter().filter(|id| *id != place.id()) {
            let workspace = view.shared_workspace(id)?;
            if workspace.is_some_and(|it| it.roots.iter().any(|root| root.folder_per_user)) {
                found.remove(&id);
            }
        }
    }
    Ok(Some(found))
}

/// Returns the ids of those workspaces and cells that the caller can open.
pub(super) fn open_to(caller: &Caller, ids: &BTreeSet<RecordId>) -> Result<Vec<String>, Failure> {
    let seen = caller.service().workspaces_of(caller.own()?, caller.view())?;
    let open = seen.iter().map(|seen| record_id(&seen.record.id));
    Ok(open.filter(|id| ids.contains(id)).map(|id| id.to_string()).collect())
}
