//! Tells other protocols than S3 that a versioned bucket is read-only.
//!
//! The bucket's own group enforces that. Its workspace has a copy of the rule, so that a list of
//! workspaces asks no datasource.

use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{
    Actor, PutWorkspace, WorkspaceCommand, WorkspaceRecord, WorkspaceRoot, answer, command, query,
    workspace_command,
};
use skep_placement::ids::{DatasourceId, GroupId, RecordId};
use skep_ports::error_code::Failure;

use super::buckets::is_bucket;
use crate::app::Caller;
use crate::auth::rights::WriteTree;
use crate::request::context::RequestContext;
use crate::service::paths::place::Place;
use crate::service::people::identity::record_id;
use crate::service::{Service, command_of, is_outdated};

/// Returns true if the caller can change a place through another protocol than S3.
pub(crate) fn is_editable(caller: &Caller, place: &Place) -> bool {
    caller.may::<WriteTree>(place) && !covers(caller.view(), place.workspace(), place.root_record())
}

/// Returns true if a root is that of a versioned bucket, or was shared from one.
pub(crate) fn covers(view: &SystemView, workspace: &WorkspaceRecord, root: &WorkspaceRoot) -> bool {
    let parent = RecordId::try_from(root.from_workspace.as_ref()).ok();
    let parent = parent.and_then(|id| view.shared_workspace(id).ok().flatten());
    parent.as_deref().unwrap_or(workspace).is_versioned
}

/// Marks the workspace of a bucket if its root is versioned. The sweep of shares repeats this, for
/// buckets from before level 4 and for requests that were interrupted.
pub(in crate::service) async fn mark(
    service: &Service,
    bucket: &WorkspaceRecord,
    context: &RequestContext,
) -> Result<(), Failure> {
    let [root] = bucket.roots.as_slice() else { return Ok(()) };
    if bucket.is_versioned || !is_bucket(bucket) {
        return Ok(());
    }
    let asked = query::What::RootRules(root.entry.clone());
    let found = service.query_as_cluster(DatasourceId(root.datasource), asked).await?.what;
    if !matches!(found, Some(answer::What::RootRules(rules)) if rules.versioned) {
        return Ok(());
    }
    loop {
        let view = service.metadata().system(context.deadline()).await?;
        let was = view.workspace(record_id(&bucket.id))?.filter(|was| was.roots == bucket.roots);
        let Some(was) = was else { return Ok(()) };
        let put = workspace_command::What::PutWorkspace(PutWorkspace {
            changed_at_was: was.changed_at,
            workspace: Some(WorkspaceRecord { is_versioned: true, ..was }),
            may_overlap: false,
        });
        let what = command::What::Workspace(WorkspaceCommand { what: Some(put) });
        let command = command_of(Actor::default(), 0, what, context);
        let done = service.metadata().propose(GroupId::SYSTEM, command, context.deadline()).await;
        let done = done.map(drop).map_err(Failure::from);
        if !is_outdated(&done, context) {
            return done;
        }
    }
}
