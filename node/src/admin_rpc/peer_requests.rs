//! Carries a [`PeerRequest`] to another node. These calls are too frequent to be logged.

use bytes::Bytes;
use skep_api::app::App;
use skep_cluster::admin_wire::admin_client::AdminClient;
use skep_cluster::admin_wire::{AskPeerReply, AskPeerRequest};
use skep_cluster::peers::NodePeers;
use skep_placement::ids::NodeId;
use skep_ports::peer_requests::PeerRequest;
use skep_raft::options::Peers;
use tonic::{Request, Status};

use super::{PeerIdentity, status};
use crate::converter::RESULT_BYTES_MAX;

/// Returns a node's answer, or `None` if the call failed.
pub(crate) async fn ask(peers: &NodePeers, node: NodeId, request: PeerRequest) -> Option<Bytes> {
    let request = AskPeerRequest { json: serde_json::to_string(&request).ok()? };
    let client = AdminClient::new(peers.channel_for_clients(node).ok()?);
    let reply = client.max_decoding_message_size(RESULT_BYTES_MAX).ask_peer(request).await;
    let reply = reply.inspect_err(|error| tracing::debug!(%node, %error, "a peer did not help"));
    Some(reply.ok()?.into_inner().body)
}

pub(super) async fn answer(
    app: &App,
    request: Request<AskPeerRequest>,
) -> Result<AskPeerReply, Status> {
    if request.extensions().get::<PeerIdentity>().is_none() {
        return Err(Status::unauthenticated("only cluster nodes can make this call"));
    }
    let asked = serde_json::from_str(&request.get_ref().json)
        .map_err(|error| Status::invalid_argument(error.to_string()))?;
    Ok(AskPeerReply { body: app.answer_peer(asked).await.map_err(status)? })
}
