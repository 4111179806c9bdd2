//! Handles shard connections. One that arrives before the devices are open is closed, and the peer
//! retries.

use std::sync::OnceLock;

use futures_util::future::BoxFuture;
use skep_chunks::chunk_io::Chunks;
use skep_chunks::chunk_rpc::server::LocalDevices;
use skep_cluster::rpc_server::ShardConnectionHandler;
use skep_cluster::tls::socket::{BufferedSocket, SHARD_WRITE_BYTES};
use skep_placement::ids::NodeId;
use tokio_rustls::server::TlsStream;
use tokio_util::sync::CancellationToken;

/// Serves shards once it is given the devices.
#[derive(Debug, Default)]
pub(super) struct DeferredShardHandler {
    devices: OnceLock<(LocalDevices, Chunks)>,
}

impl DeferredShardHandler {
    /// Supplies the devices and starts serving them.
    pub(super) fn provide(&self, devices: LocalDevices, chunks: Chunks) {
        if self.devices.set((devices, chunks)).is_err() {
            tracing::error!("the shard service was initialised twice");
        }
    }
}

impl ShardConnectionHandler for DeferredShardHandler {
    fn serve(
        &self,
        peer: NodeId,
        mut connection: TlsStream<BufferedSocket>,
        stop: CancellationToken,
    ) -> BoxFuture<'static, ()> {
        connection.get_mut().1.set_buffer_limit(Some(SHARD_WRITE_BYTES));
        let devices = self.devices.get().cloned();
        Box::pin(async move {
            let Some((devices, chunks)) = devices else {
                tracing::debug!(%peer, "a shard connection arrived before the devices were open");
                return;
            };
            if let Some(Err(error)) =
                stop.run_until_cancelled(devices.serve(connection, &chunks)).await
            {
                tracing::debug!(%peer, %error, "a shard connection closed");
            }
        })
    }
}
