//! Lists home folders from the trees, so that it also finds those which no account names.

use skep_metadata::system_view::{SystemView, WorkspaceClass};
use skep_metadata::wire::meta::v1::{
    Entry, EntryKind, EntryPath, FolderSums, ListQuery, UserRecord, WorkspaceRoot, answer, query,
};
use skep_placement::ids::{DatasourceId, RecordId};
use skep_ports::error_code::Failure;
use skep_ports::home_name;

use crate::app::Caller;
use crate::limits;
use crate::request::context::RequestContext;
use crate::service::{Service, id_bytes};

/// A home that is not empty, and whose user has been deleted.
pub(crate) struct OwnerlessHome {
    pub(crate) user: RecordId,
    /// The slug of the workspace.
    pub(crate) workspace: String,
    pub(crate) sums: FolderSums,
}

/// Lists all homes without an owner.
pub(crate) async fn ownerless(caller: &Caller) -> Result<Vec<OwnerlessHome>, Failure> {
    let _is_administrator = caller.administer()?;
    let service = caller.service();
    let view = caller.view();
    let is_left = |user: RecordId, home: &Entry| -> Result<bool, Failure> {
        Ok(home.sums.as_ref().is_some_and(is_in_use) && view.user(user)?.is_none())
    };
    let mut found = Vec::new();
    for mut workspace in view.workspaces_in(WorkspaceClass::Homes)? {
        workspace.roots.retain(|root| root.folder_per_user);
        for root in &workspace.roots {
            let homes = matching(service, view, root, 0, &is_left).await?;
            // A user may have been created since the first view was read.
            let later = service.metadata().system(caller.context().continued().deadline()).await?;
            for (user, home) in homes {
                if later.user(user)?.is_none() {
                    let sums = home.sums.unwrap_or_default();
                    found.push(OwnerlessHome { user, workspace: workspace.slug.clone(), sums });
                }
            }
        }
    }
    Ok(found)
}

/// Lists the homes that a user has left behind. There are none while the user exists.
pub(crate) async fn left_by(
    caller: &Caller,
    user: RecordId,
    context: &RequestContext,
) -> Result<Vec<OwnerlessHome>, Failure> {
    let proof = caller.administer()?;
    let view = caller.service().metadata().system(context.deadline()).await?;
    if view.user(user)?.is_some() {
        return Ok(Vec::new());
    }
    let record = UserRecord { id: id_bytes(user.0), ..UserRecord::default() };
    let sizes = caller.service().home_sizes(proof, &view, &record, context).await?;
    let used = sizes.into_iter().filter(|(_, sums)| is_in_use(sums));
    Ok(used.map(|(it, sums)| OwnerlessHome { user, workspace: it.slug, sums }).collect())
}

fn is_in_use(sums: &FolderSums) -> bool {
    sums.files + sums.folders > 0
}

/// Returns the user whose home has this name.
///
/// Public: it is a pure function.
pub(crate) fn user_of(name: &str) -> Option<RecordId> {
    name.parse().ok().filter(|user| home_name(*user) == name)
}

/// Returns the wanted homes below a root in all its parts, at the stamp `at` or, for 0, now.
///
/// Public: only administrators and the operator get the result.
pub(in crate::service) async fn matching(
    service: &Service,
    view: &SystemView,
    homes: &WorkspaceRoot,
    at: u64,
    is_wanted: &(dyn Fn(RecordId, &Entry) -> Result<bool, Failure> + Sync),
) -> Result<Vec<(RecordId, Entry)>, Failure> {
    let mut found = Vec::new();
    for part in view.parts_of(DatasourceId(homes.datasource))? {
        let mut after = Some(String::new());
        while let Some(name) = after.take() {
            let list = query::What::List(ListQuery {
                path: Some(EntryPath::new(homes.entry.clone(), Vec::new())),
                after: name,
                limit: limits::PAGE_ENTRIES,
                at,
                ..ListQuery::default()
            });
            let answer = service.query_as_cluster(DatasourceId(part.id), list).await?;
            let Some(answer::What::List(page)) = answer.what else { break };
            after = page.entries.last().filter(|_| page.more).map(|last| last.name.clone());
            for home in page.entries {
                if let Some(user) = user_of(&home.name)
                    && home.kind() == EntryKind::Folder
                    && is_wanted(user, &home)?
                {
                    found.push((user, home));
                }
            }
        }
    }
    Ok(found)
}
