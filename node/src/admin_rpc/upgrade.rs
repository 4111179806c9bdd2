//! Admin calls for rolling upgrades.

use skep_cluster::admin_wire::{
    CheckStopReply, CheckStopRequest, FolderLevelReply, FolderLevelRequest, UpgradeReply,
    UpgradeRequest, UpgradeStep,
};
use skep_cluster::cluster_actions::find_node;
use skep_cluster::upgrade::UpgradeError;
use skep_metadata::level::Level;
use skep_metadata::wire::meta::v1::Command;
use skep_placement::ids::NodeId;
use tonic::Status;

use super::{AdminCall, AdminParts, status};

impl AdminParts {
    pub(super) async fn upgrade(
        &self,
        call: AdminCall,
        request: UpgradeRequest,
    ) -> Result<UpgradeReply, Status> {
        let author = Command {
            actor: Some(call.proof()?.actor()),
            request_id: call.context.request_id.to_string(),
            ..Command::default()
        };
        let found = match request.step() {
            UpgradeStep::Status => self.upgrade.status().await,
            UpgradeStep::Hold => self.upgrade.hold(&author).await,
            UpgradeStep::Finish => self.upgrade.finish(&author).await,
            UpgradeStep::Unspecified => return Err(Status::invalid_argument("unknown step")),
        };
        Ok(UpgradeReply { json: serde_json::json!(found.map_err(refusal)?).to_string() })
    }

    pub(super) async fn folder_level(
        &self,
        request: FolderLevelRequest,
    ) -> Result<FolderLevelReply, Status> {
        let level = self.upgrade.own_folder_level(request.raise_to.map(Level)).await;
        Ok(FolderLevelReply {
            level: level.map_err(refusal)?.0,
            version: skep_cluster::upgrade::version(),
        })
    }

    pub(super) async fn check_stop(
        &self,
        call: AdminCall,
        request: CheckStopRequest,
    ) -> Result<CheckStopReply, Status> {
        let node = NodeId(find_node(&call.view, &request.node).map_err(status)?.id);
        let mut obstacles = self.status.start_warnings(node).await;
        let groups = self.status.groups_needing(&call.view, node).await;
        obstacles.extend(groups.map_err(|error| status(error.into()))?);
        if obstacles.is_empty() {
            obstacles = self.actions.files_needing(&call.view, node).await.map_err(status)?;
        }
        Ok(CheckStopReply { obstacles })
    }
}

fn refusal(error: UpgradeError) -> Status {
    Status::failed_precondition(error.to_string())
}
