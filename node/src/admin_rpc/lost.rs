//! `skep node lost` and `skep device lost`: stop waiting for hardware that is permanently gone.

use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::NodeId;
use tonic::Status;

use super::wire::{DeclareDeviceLostRequest, DeclareLostReply, DeclareNodeLostRequest};
use super::{AdminCall, AdminParts, status};

impl AdminParts {
    pub(super) async fn declare_node_lost(
        &self,
        call: AdminCall,
        request: DeclareNodeLostRequest,
    ) -> Result<DeclareLostReply, Status> {
        let node = self
            .actions
            .unresponsive_node(&call.view, &request.node)
            .await
            .map_err(|failure| Status::failed_precondition(failure.detail))?;
        let devices = call.view.devices().map_err(|error| status(error.into()))?;
        let lost = devices
            .iter()
            .filter(|device| device.node == node.id && device.state() != meta::DeviceState::Lost);
        let lost = lost.map(|device| device.id).collect();
        if request.confirmed {
            // The pings may have used up the deadline.
            let call = AdminCall { context: call.context.continued(), ..call };
            let declare = meta::DeclareNodeLost { node: node.id };
            self.propose_cluster(&call, meta::cluster_command::What::DeclareNodeLost(declare))
                .await?;
        }
        Ok(DeclareLostReply { node: node.id, name: node.name, devices: lost })
    }

    pub(super) async fn declare_device_lost(
        &self,
        call: AdminCall,
        request: DeclareDeviceLostRequest,
    ) -> Result<DeclareLostReply, Status> {
        let device = self
            .actions
            .unresponsive_device(&call.view, request.device)
            .await
            .map_err(|failure| Status::failed_precondition(failure.detail))?;
        let node = call.view.node(NodeId(device.node)).map_err(|error| status(error.into()))?;
        if request.confirmed {
            // The pings may have used up the deadline.
            let call = AdminCall { context: call.context.continued(), ..call };
            let set =
                meta::SetDeviceState { device: device.id, state: meta::DeviceState::Lost.into() };
            self.propose_cluster(&call, meta::cluster_command::What::SetDeviceState(set)).await?;
        }
        Ok(DeclareLostReply {
            node: device.node,
            name: node.map(|node| node.name).unwrap_or_default(),
            devices: vec![device.id],
        })
    }
}
