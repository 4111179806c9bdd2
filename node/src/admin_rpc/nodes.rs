//! Admin calls for the cluster status, join tokens and new device folders.

use skep_cluster::admin_wire::{
    CreateJoinTokenReply, CreateJoinTokenRequest, GreetReply, GreetRequest, OfferFolderReply,
    OfferFolderRequest, StatusReply, StatusRequest,
};
use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::{GroupId, NodeId};
use tonic::Status;

use super::{AdminCall, AdminParts, status};

impl AdminParts {
    pub(super) async fn greet(&self, request: GreetRequest) -> Result<GreetReply, Status> {
        let (node, map) = (NodeId(request.node), self.maps.current());
        Ok(GreetReply { reached: self.status.health.ping(node, &map, &*self.transport).await })
    }

    pub(super) async fn status(&self, _request: StatusRequest) -> Result<StatusReply, Status> {
        let found = self.port.status().await;
        let json =
            serde_json::to_string(&found).map_err(|error| Status::internal(error.to_string()))?;
        Ok(StatusReply { json })
    }

    pub(super) async fn offer_folder(
        &self,
        request: OfferFolderRequest,
    ) -> Result<OfferFolderReply, Status> {
        let offer = self.actions.offer(self.node, request).await;
        offer.map_err(|failure| Status::failed_precondition(failure.detail))
    }

    pub(super) async fn create_join_token(
        &self,
        call: AdminCall,
        request: CreateJoinTokenRequest,
    ) -> Result<CreateJoinTokenReply, Status> {
        let (token, put) =
            self.actions.join_token(&call.view, request.lifetime_seconds).map_err(status)?;
        let lifetime_seconds = put.lifetime_seconds;
        let proposed =
            self.propose_cluster(&call, meta::cluster_command::What::PutJoinToken(put)).await?;
        Ok(CreateJoinTokenReply {
            token: token.to_text().to_string(),
            expires_at: proposed.stamp.0 + lifetime_seconds * 1_000_000,
        })
    }

    /// Proposes a command on the cluster as the operator.
    pub(super) async fn propose_cluster(
        &self,
        call: &AdminCall,
        what: meta::cluster_command::What,
    ) -> Result<skep_raft::handle::Proposed, Status> {
        let proof = call.proof()?;
        let command = meta::Command {
            actor: Some(proof.actor()),
            rights_index: proof.index(),
            request_id: call.context.request_id.to_string(),
            what: Some(meta::command::What::Cluster(meta::ClusterCommand { what: Some(what) })),
            ..meta::Command::default()
        };
        let proposed =
            self.metadata.propose(GroupId::SYSTEM, command, call.context.deadline()).await;
        proposed.map_err(|error| status(error.into()))
    }
}
