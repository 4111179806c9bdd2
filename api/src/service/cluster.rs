//! Carries out an administrator's changes to nodes, devices and datasources.

use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::cluster_command;
use skep_placement::ids::DatasourceId;
use skep_ports::error_code::Failure;
use skep_ports::{ActionMode, ClusterAction, NodeReplacement, PreparedAction};

use super::Service;
use crate::auth::rights::{Administer, Authorized, Cluster};
use crate::request::context::RequestContext;

pub(crate) mod backup;
pub mod datasources;
pub mod freeze;
pub(crate) mod led_groups;
pub(crate) mod placement_group;
pub(crate) mod purge;

impl Service {
    /// Checks an action, and commits it unless this is a dry run.
    ///
    /// # Errors
    /// As [`crate::node_port::NodePort::prepare`], or the system group's refusal.
    pub async fn change_cluster(
        &self,
        proof: Authorized<Administer, Cluster>,
        view: &SystemView,
        action: ClusterAction,
        mode: ActionMode,
        context: &RequestContext,
    ) -> Result<PreparedAction, Failure> {
        let mut prepared = self.node().prepare(view, action.clone(), mode).await?;
        if mode == ActionMode::DryRun {
            return Ok(PreparedAction { join_token: None, ..prepared });
        }
        // Probing a node may have used up the deadline.
        let mut context = context.continued();
        if prepared.join_token.is_some() {
            // A retry generates a new secret and returns it to the client. If the retry were
            // deduplicated, that secret would never be stored and would not work, so drop the
            // idempotency key.
            context = context.repeatable(None);
        }
        let done = self.propose_cluster(&proof, prepared.command.clone(), &context).await?;
        if matches!(prepared.command, cluster_command::What::CreateDatasource(_)) {
            self.metadata().wait_for_first_voters(DatasourceId(done.number)).await;
        }
        if matches!(action, ClusterAction::Spread { .. }) && !self.metadata().wait_for_parts().await
        {
            prepared.message.push_str("; `skep status` shows when its parts are ready");
        }
        if let ClusterAction::SetFrozen { datasource, .. } = &action
            && let Err(failure) = self.copy_freeze(datasource, &context.continued()).await
        {
            tracing::warn!(%failure, "the datasource's group will learn of its freeze later");
        }
        Ok(prepared)
    }
}

/// Checks the replacement of a dead node, and begins it unless this is a dry run.
pub(crate) async fn replace_node(
    service: &Service,
    proof: Authorized<Administer, Cluster>,
    view: &SystemView,
    replacement: NodeReplacement,
    mode: ActionMode,
    context: &RequestContext,
) -> Result<String, Failure> {
    let prepared = service.node().prepare_replacement(view, replacement, mode).await?;
    if mode == ActionMode::Apply {
        // Probing the node may have used up the deadline.
        service.propose_cluster(&proof, prepared.command, &context.continued()).await?;
    }
    Ok(prepared.message)
}
