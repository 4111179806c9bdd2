//! Releases folders that were the roots of deleted workspaces.
//!
//! A datasource's group protects each folder that is marked as a workspace root, but cannot see
//! when the workspace is deleted. So when this protection blocks a request, the gateway checks
//! whether the workspace still has that root.

use skep_metadata::wire::meta::v1::{
    Actor, HeldRoot, Rejection, ReleaseRoot, TreeCommand, command, tree_command,
};
use skep_placement::ids::{GroupId, RecordId};
use skep_raft::errors::ProposeError;

use crate::request::context::RequestContext;
use crate::service::{Service, command_of};

impl Service {
    /// Releases the root that blocked a command, if its workspace no longer has it. Returns true if
    /// the command should be retried.
    pub(in crate::service) async fn release_orphaned_root(
        &self,
        group: GroupId,
        error: &ProposeError,
        context: &RequestContext,
    ) -> bool {
        let ProposeError::Rejected(Rejection { held: Some(held), .. }) = error else {
            return false;
        };
        let Ok(workspace) = RecordId::try_from(held.workspace.as_ref()) else { return false };
        let Ok(view) = self.metadata().system(context.deadline()).await else { return false };
        let is_gone = view.workspace(workspace).is_ok_and(|workspace| {
            workspace
                .is_none_or(|workspace| workspace.roots.iter().all(|root| root.entry != held.entry))
        });
        is_gone && self.release_root(group, held.clone(), false, context).await
    }

    /// Removes the protection from the root folder of a workspace that does not exist. If the
    /// workspace is known to have existed (`was_made`), there is no grace period. Returns true on
    /// success. Otherwise the root is released when it next blocks a command.
    pub(in crate::service) async fn release_root(
        &self,
        group: GroupId,
        held: HeldRoot,
        was_made: bool,
        context: &RequestContext,
    ) -> bool {
        let release = ReleaseRoot { entry: held.entry, workspace: held.workspace, was_made };
        let what = command::What::Tree(TreeCommand {
            what: Some(tree_command::What::ReleaseRoot(release)),
        });
        let command = command_of(Actor::default(), 0, what, &context.aside());
        match self.metadata().propose(group, command, context.deadline()).await {
            Ok(_done) => true,
            Err(error) => {
                tracing::debug!(%error, "could not release the root of a deleted workspace yet");
                false
            }
        }
    }
}
