//! `skep node lost` and `skep device lost`: stop waiting for hardware that is permanently gone.
//!
//! Invariant: a node or device that responds cannot be declared lost. Its shards would still be
//! good, and a lost node can never return under the same id.

use std::time::Duration;

use skep_metadata::wire::meta::v1 as meta;
use skep_placement::ids::NodeId;
use tokio::time::timeout;
use tonic::Status;

use super::wire::{DeclareDeviceLostRequest, DeclareLostReply, DeclareNodeLostRequest};
use super::{AdminCall, AdminParts, status};
use crate::chunk_rpc::wire::DeviceCondition;

/// The time that a node has to respond to a ping.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);
/// The number of pings in a row that must fail before a node counts as unresponsive.
const PROBES_MAX: usize = 3;
const PROBE_PAUSE: Duration = Duration::from_secs(1);

impl AdminParts {
    pub(super) async fn declare_node_lost(
        &self,
        call: AdminCall,
        request: DeclareNodeLostRequest,
    ) -> Result<DeclareLostReply, Status> {
        let nodes = call.view.nodes().map_err(|error| status(error.into()))?;
        let mut known = nodes.into_iter().filter(|node| node.state() != meta::NodeState::Removed);
        let node =
            known.find(|node| node.name == request.node || node.id.to_string() == request.node);
        let node = node.ok_or_else(|| {
            Status::not_found(format!(
                "there is no node {}; `skep status` lists all nodes",
                request.node
            ))
        })?;
        if self.devices_of(NodeId(node.id)).await.is_some() {
            return Err(Status::failed_precondition(format!(
                "node {} still answers, so it is not lost; to remove it, stop it first",
                node.name
            )));
        }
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
        let devices = call.view.devices().map_err(|error| status(error.into()))?;
        let device = devices.into_iter().find(|device| {
            device.id == request.device && device.state() != meta::DeviceState::Lost
        });
        let device = device.ok_or_else(|| {
            Status::not_found(format!(
                "there is no device {}; `skep status` lists all devices",
                request.device
            ))
        })?;
        let node = call.view.node(NodeId(device.node)).map_err(|error| status(error.into()))?;
        let answering = self.devices_of(NodeId(device.node)).await.unwrap_or_default();
        if answering.contains(&device.id) {
            return Err(Status::failed_precondition(format!(
                "device {} still answers, so it is not lost",
                device.id
            )));
        }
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

    /// Returns the working devices of a node, or `None` if the node does not respond.
    async fn devices_of(&self, node: NodeId) -> Option<Vec<u64>> {
        let report = probe(PROBE_PAUSE, || self.transport.ping(node)).await?;
        let works =
            |condition| matches!(condition, DeviceCondition::Working | DeviceCondition::Full);
        Some(
            report
                .devices
                .into_iter()
                .filter(|device| works(device.condition()))
                .map(|device| device.device)
                .collect(),
        )
    }
}

/// Returns the first successful reply to `ping`, or `None` after [`PROBES_MAX`] failures.
async fn probe<T, E, F: Future<Output = Result<T, E>>>(
    pause: Duration,
    mut ping: impl FnMut() -> F,
) -> Option<T> {
    for attempt in 0..PROBES_MAX {
        if attempt > 0 {
            tokio::time::sleep(pause).await;
        }
        if let Ok(Ok(reply)) = timeout(PROBE_TIMEOUT, ping()).await {
            return Some(reply);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_node_is_unresponsive_only_if_every_ping_fails() {
        for last in [Ok(7), Err(())] {
            let mut replies = std::iter::repeat_n(Err(()), PROBES_MAX - 1).chain([last]);
            let ping = || std::future::ready(replies.next().unwrap());
            assert_eq!(probe(Duration::ZERO, ping).await, last.ok());
        }
    }
}
