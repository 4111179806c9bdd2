//! The services that other nodes call.

use std::sync::Arc;

use super::Metadata;
use crate::consensus::transport::direct_line;
use crate::consensus::{MetadataService, RaftService, limits};
use crate::options::{LineConnection, PeerIdentity};
use crate::wire::raft::v1::metadata_server::MetadataServer;
use crate::wire::raft::v1::raft_server::RaftServer;

impl Metadata {
    /// Returns the service that replicas on other nodes call.
    #[must_use]
    pub fn raft_service(&self) -> RaftServer<RaftService> {
        let service = RaftServer::new(RaftService { context: Arc::clone(&self.context) });
        service
            .max_decoding_message_size(limits::MESSAGE_BYTES_MAX)
            .max_encoding_message_size(limits::MESSAGE_BYTES_MAX)
    }

    /// Returns the service that gateways on other nodes call.
    #[must_use]
    pub fn metadata_service(&self) -> MetadataServer<MetadataService> {
        let service = MetadataServer::new(MetadataService { context: Arc::clone(&self.context) });
        service
            .max_decoding_message_size(limits::MESSAGE_BYTES_MAX)
            .max_encoding_message_size(limits::MESSAGE_BYTES_MAX)
    }

    /// Serves the small calls of another node on a connection of their own, until it closes.
    pub async fn serve_line(&self, caller: PeerIdentity, connection: impl LineConnection) {
        direct_line::serve(Arc::clone(&self.context), caller, connection).await;
    }
}
