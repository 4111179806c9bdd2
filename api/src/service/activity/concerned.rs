//! Finds the groups that can hold notices for a user, so that the others need not be asked.

use std::collections::BTreeSet;

use skep_metadata::keys::OwnedKind;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{WorkspaceRecord, WorkspaceScope};
use skep_placement::ids::DatasourceId;
use skep_ports::error_code::Failure;

use crate::app::Caller;
use crate::auth::rights::ReadTree;

/// Returns the groups of the entries that the caller may read, and of the shares that the caller
/// can open or owns. A notice is shown only if it is about one of those, or about a mass change.
pub(crate) fn groups_of(caller: &Caller) -> Result<BTreeSet<DatasourceId>, Failure> {
    let roots = caller.roots::<ReadTree>()?;
    let mut groups: BTreeSet<_> = roots.iter().map(|root| root.subject().datasource()).collect();
    let mut add = |share: WorkspaceRecord| {
        if matches!(share.scope(), WorkspaceScope::Room | WorkspaceScope::Link) {
            let ids = share.roots.iter().map(|root| root.datasource).chain([share.chat]);
            groups.extend(ids.map(DatasourceId));
        }
    };
    caller.workspaces()?.into_iter().for_each(&mut add);
    for kind in [OwnedKind::Cell, OwnedKind::Link] {
        for id in caller.view().owned(caller.user(), kind)? {
            add(caller.view().workspace(id)?.unwrap_or_default());
        }
    }
    // Somebody without any workspace can still be told about a refused save.
    if caller.is_admin() || groups.is_empty() {
        groups.extend(administrators_group(caller.view())?);
    }
    // A link has no chat, and a broken share can name a deleted datasource.
    groups.retain(|id| !matches!(caller.view().datasource(*id), Ok(None)));
    Ok(groups)
}

/// Returns the group that holds the administrators' notices about mass changes and viruses.
pub(super) fn administrators_group(view: &SystemView) -> Result<Option<DatasourceId>, Failure> {
    Ok(view.serving_datasources()?.iter().map(|record| DatasourceId(record.id)).min())
}
