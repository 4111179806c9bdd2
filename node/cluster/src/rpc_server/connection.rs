//! A control connection for the gRPC server, which knows its peer and can be closed by force.

use std::io;
use std::net::IpAddr;
use std::pin::Pin;
use std::task::{Context, Poll};

use futures_util::future::{BoxFuture, MaybeDone, maybe_done};
use skep_admission::budget::BudgetPermit;
use skep_placement::ids::NodeId;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::server::TlsStream;
use tokio_util::sync::CancellationToken;
use tonic::transport::server::Connected;

use super::JOINER_TIME_MAX;
use crate::tls::socket::BufferedSocket;

/// A TLS connection that is aborted at a forced shutdown or, if the peer has no certificate, after
/// [`JOINER_TIME_MAX`].
pub struct RpcConnection {
    stream: TlsStream<BufferedSocket>,
    peer: Option<NodeId>,
    /// Completes when the connection must be aborted. It stays ready when it is polled again.
    cut: MaybeDone<BoxFuture<'static, ()>>,
    _slot: BudgetPermit<IpAddr>,
}

impl std::fmt::Debug for RpcConnection {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RpcConnection").field("peer", &self.peer).finish_non_exhaustive()
    }
}

impl RpcConnection {
    pub(super) fn of_node(
        node: NodeId,
        stream: TlsStream<BufferedSocket>,
        slot: BudgetPermit<IpAddr>,
        cut: &CancellationToken,
    ) -> Self {
        Self {
            stream,
            peer: Some(node),
            cut: maybe_done(Box::pin(cut.clone().cancelled_owned())),
            _slot: slot,
        }
    }

    pub(super) fn of_joiner(
        stream: TlsStream<BufferedSocket>,
        slot: BudgetPermit<IpAddr>,
        cut: &CancellationToken,
    ) -> Self {
        let cut = cut.clone();
        let ends = async move {
            // Both the timeout and the cancellation abort the connection.
            let _cut = tokio::time::timeout(JOINER_TIME_MAX, cut.cancelled()).await;
        };
        Self { stream, peer: None, cut: maybe_done(Box::pin(ends)), _slot: slot }
    }
}

/// The node whose certificate a connection presented, or `None` if it presented none.
#[derive(Clone, Copy, Debug)]
pub struct ConnectionPeer(pub(super) Option<NodeId>);

impl Connected for RpcConnection {
    type ConnectInfo = ConnectionPeer;

    fn connect_info(&self) -> ConnectionPeer {
        ConnectionPeer(self.peer)
    }
}

impl AsyncRead for RpcConnection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        buffer: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        if Pin::new(&mut self.cut).poll(context).is_ready() {
            return Poll::Ready(Err(io::Error::new(
                io::ErrorKind::ConnectionAborted,
                "the node is shutting down, or the join timed out",
            )));
        }
        Pin::new(&mut self.stream).poll_read(context, buffer)
    }
}

impl AsyncWrite for RpcConnection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        bytes: &[u8],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.stream).poll_write(context, bytes)
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}
