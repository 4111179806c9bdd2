//! The RPC port: one mutual-TLS listener for control calls (gRPC), lines and shard data.
//!
//! Invariant: the port fails closed. A connection without a cluster certificate reaches only the
//! services that are open to joining nodes. Every other call carries the [`PeerIdentity`] of its
//! certificate and is checked against the cluster map, so a removed node is rejected even while its
//! certificate is valid.
//!
//! Unauthenticated peers cannot starve the nodes either. Their handshakes and connections are
//! limited in number, duration, bytes and processor time, and a separate gRPC server with small
//! buffers serves them.

mod connection;
pub(crate) mod line_greeting;
mod router;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::BoxFuture;
use skep_admission::Limit;
use skep_admission::budget::{Budget, id_of_network, network_of, subnet_of};
use skep_admission::fair_share::{ConnectionMeter, FairShares, StrangerWork};
use skep_admission::log_allowance::LogAllowance;
use skep_admission::receive_buffer;
use skep_admission::slots::Slots;
use skep_placement::ids::NodeId;
use skep_raft::handle::Metadata;
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::{Instant, timeout};
use tokio_rustls::TlsAcceptor;
use tokio_rustls::server::TlsStream;
use tokio_stream::wrappers::ReceiverStream;
use tokio_util::sync::CancellationToken;

pub use connection::RpcConnection;
pub use router::RpcRouter;
pub use skep_raft::options::PeerIdentity;

use crate::tls::socket::{BufferedSocket, buffered};
use crate::tls::{Alpn, NodeTls, PeerName, TlsError};

/// The maximum number of open connections from nodes.
const CONNECTIONS_MAX: usize = 4096;
/// The maximum number of concurrent handshakes from the addresses of nodes, and from all others.
const HANDSHAKES_MAX: usize = 512;
/// The number of concurrent handshakes that each address may have even when the port is busy.
const HANDSHAKES_MODEST: usize = 8;
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a new connection may take to send its first byte.
const FIRST_BYTE_TIMEOUT: Duration = Duration::from_secs(5);
/// The maximum number of open connections without a certificate. Joining nodes use such
/// connections.
const JOINERS_MAX: usize = 32;
/// The number of such connections that each address may have even when the port is busy.
const JOINERS_MODEST: usize = 2;
/// The maximum number of connections that peers without a certificate can hold.
pub const STRANGERS_MAX: usize = HANDSHAKES_MAX + JOINERS_MAX;
/// The maximum lifetime of a connection without a certificate. A join takes less time.
const JOINER_TIME_MAX: Duration = Duration::from_secs(60);
/// The processor time that is charged for such a connection. Its bytes cannot cost more.
const JOINER_WORK: Duration = Duration::from_millis(50);
const JOINER_STREAMS_MAX: u32 = 4;
const JOINER_WINDOW_BYTES: u32 = 64 << 10;
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(5);
const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(10);
const STREAM_WINDOW_BYTES: u32 = 2 << 20;
const CONNECTION_WINDOW_BYTES: u32 = 16 << 20;
/// How often the peer of an open shard connection is checked against the cluster map.
const ADMISSION_INTERVAL: Duration = Duration::from_secs(1);
/// The pause after a failed accept, for example when file descriptors run out.
const ACCEPT_PAUSE: Duration = Duration::from_millis(100);

/// A handler for connections that use the `skep-shard/1` protocol.
pub trait ShardConnectionHandler: Send + Sync {
    /// Serves one connection until it closes, or until shortly after `stop` is cancelled.
    fn serve(
        &self,
        peer: NodeId,
        connection: TlsStream<BufferedSocket>,
        stop: CancellationToken,
    ) -> BoxFuture<'static, ()>;
}

/// Checks in the cluster map that a node with a valid certificate is still allowed to connect. The
/// error is the reason for rejecting it.
pub type Admission = Arc<dyn Fn(NodeId) -> Result<(), String> + Send + Sync>;

/// The server of the RPC port.
pub struct RpcServer {
    /// Presents this node's certificate and verifies those of peers.
    pub tls: Arc<NodeTls>,
    /// The gRPC services.
    pub router: RpcRouter,
    /// Handles connections for shard data.
    pub shards: Arc<dyn ShardConnectionHandler>,
    /// Checks that a peer is still a member of the cluster.
    pub admission: Admission,
    /// Limits the processor time of peers without a certificate.
    pub shares: FairShares,
    /// The addresses of the other nodes, as far as they are known.
    pub node_addresses: Vec<IpAddr>,
}

impl std::fmt::Debug for RpcServer {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RpcServer")
            .field("tls", &self.tls)
            .field("router", &self.router)
            .finish_non_exhaustive()
    }
}

/// An error that stopped the RPC server.
#[derive(Debug, thiserror::Error)]
pub enum RpcServerError {
    /// TLS cannot be set up.
    #[error(transparent)]
    Tls(#[from] TlsError),
    /// The gRPC server failed.
    #[error("the RPC server failed: {0}")]
    Server(#[from] tonic::transport::Error),
}

impl RpcServer {
    /// Serves until `stop` is cancelled. Calls in flight may then finish until `cut` is cancelled,
    /// which aborts the rest.
    ///
    /// # Errors
    /// [`RpcServerError`] if TLS cannot be set up or the gRPC server fails.
    pub async fn serve(
        self,
        listener: TcpListener,
        stop: CancellationToken,
        cut: CancellationToken,
    ) -> Result<(), RpcServerError> {
        let acceptor = TlsAcceptor::from(self.tls.server_config()?);
        let (control, nodes) = mpsc::channel(HANDSHAKES_MAX);
        let (to_join, joiners) = mpsc::channel(JOINERS_MAX);
        let gate = ConnectionGate {
            acceptor,
            control,
            to_join,
            shards: self.shards,
            lines: self.router.lines.clone(),
            admission: self.admission.clone(),
            cluster: self.tls.name(),
            cut,
            shares: self.shares,
            node_networks: Mutex::new(self.node_addresses.into_iter().map(subnet_of).collect()),
            log: LogAllowance::default(),
            connections: Budget::new(CONNECTIONS_MAX, CONNECTIONS_MAX)
                .named(Limit::NodeConnections),
            joiners: Budget::new(JOINERS_MAX, JOINERS_MODEST).named(Limit::NodeConnections),
        };
        let accepting = accept(listener, Arc::new(gate), stop.clone());
        let router = self.router.guarded_by(self.admission);
        let for_joiners = tonic::transport::Server::builder()
            .http2_keepalive_interval(Some(KEEP_ALIVE_INTERVAL))
            .http2_keepalive_timeout(Some(KEEP_ALIVE_TIMEOUT))
            .max_concurrent_streams(Some(JOINER_STREAMS_MAX))
            .initial_stream_window_size(JOINER_WINDOW_BYTES)
            .initial_connection_window_size(JOINER_WINDOW_BYTES)
            .serve_with_incoming_shutdown(
                router.clone(),
                ReceiverStream::new(joiners),
                stop.clone().cancelled_owned(),
            );
        let for_nodes = tonic::transport::Server::builder()
            .http2_keepalive_interval(Some(KEEP_ALIVE_INTERVAL))
            .http2_keepalive_timeout(Some(KEEP_ALIVE_TIMEOUT))
            // A node cancels a call whenever its client hangs up. That must not close a connection
            // that others share.
            .http2_max_pending_accept_reset_streams(Some(usize::MAX))
            .initial_stream_window_size(STREAM_WINDOW_BYTES)
            .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
            .serve_with_incoming_shutdown(
                router,
                ReceiverStream::new(nodes),
                stop.cancelled_owned(),
            );
        let (nodes_served, joiners_served, ()) = tokio::join!(for_nodes, for_joiners, accepting);
        nodes_served?;
        Ok(joiners_served?)
    }
}

/// Authenticates new connections and routes them to their server.
struct ConnectionGate {
    acceptor: TlsAcceptor,
    control: mpsc::Sender<io::Result<RpcConnection>>,
    to_join: mpsc::Sender<io::Result<RpcConnection>>,
    shards: Arc<dyn ShardConnectionHandler>,
    lines: Option<Metadata>,
    admission: Admission,
    cluster: PeerName,
    cut: CancellationToken,
    shares: FairShares,
    /// The networks of nodes. Their handshakes do not wait for those of strangers.
    node_networks: Mutex<BTreeSet<IpAddr>>,
    log: LogAllowance,
    connections: Budget<IpAddr>,
    joiners: Budget<IpAddr>,
}

async fn accept(listener: TcpListener, gate: Arc<ConnectionGate>, stop: CancellationToken) {
    let [of_nodes, of_others] = [(); 2]
        .map(|()| Slots::new(HANDSHAKES_MAX, HANDSHAKES_MODEST).named(Limit::NodeConnections));
    let mut tasks = JoinSet::new();
    loop {
        while tasks.try_join_next().is_some() {}
        match stop.run_until_cancelled(listener.accept()).await {
            None => break,
            Some(Ok((stream, address))) => {
                receive_buffer::lock(&stream);
                let (handshakes, work) =
                    match gate.node_networks().contains(&subnet_of(address.ip())) {
                        true => (&of_nodes, StrangerWork::Reconnecting),
                        false => (&of_others, StrangerWork::Joining),
                    };
                let Some(shaking) = handshakes.take(address.ip()) else {
                    tracing::debug!(%address, "dropped an RPC connection: too many handshakes");
                    continue;
                };
                let (gate, stop) = (gate.clone(), stop.clone());
                tasks.spawn(async move {
                    let handshake = gate.handshake(stream, address, work);
                    let admitted =
                        shaking.connection.evicted().run_until_cancelled(handshake).await;
                    drop(shaking);
                    if let Some(admitted) = admitted.flatten() {
                        gate.route(admitted, address, stop).await;
                    }
                });
            }
            Some(Err(error)) => {
                tracing::warn!(%error, "a connection on the RPC port could not be accepted");
                tokio::time::sleep(ACCEPT_PAUSE).await;
            }
        }
    }
    drop(listener);
    // Dropping the gate closes tonic's connection streams. Shard connections close on `stop`.
    let cut = gate.cut.clone();
    drop(gate);
    if cut.run_until_cancelled(async { while tasks.join_next().await.is_some() {} }).await.is_none()
    {
        tasks.shutdown().await;
    }
}

/// A connection after its handshake.
struct AcceptedConnection {
    stream: TlsStream<BufferedSocket>,
    peer: Option<NodeId>,
    alpn: Alpn,
}

impl ConnectionGate {
    async fn handshake(
        &self,
        stream: TcpStream,
        address: SocketAddr,
        work: StrangerWork,
    ) -> Option<AcceptedConnection> {
        let refused = |why: &dyn std::fmt::Display| self.log_refusal(address, why);
        if let Err(error) = stream.set_nodelay(true) {
            refused(&error);
            return None;
        }
        if !matches!(timeout(FIRST_BYTE_TIMEOUT, stream.peek(&mut [0])).await, Ok(Ok(1))) {
            tracing::debug!(%address, "an RPC connection sent no data");
            return None;
        }
        let network = id_of_network(address.ip());
        let meter = ConnectionMeter::of_network(&self.shares, network, work);
        let accepting = meter.pace(self.acceptor.accept(buffered(stream).of_stranger()));
        let mut stream = match timeout(HANDSHAKE_TIMEOUT, accepting).await {
            Ok(Ok(stream)) => stream,
            Ok(Err(error)) => {
                refused(&error);
                return None;
            }
            Err(_elapsed) => {
                refused(&"the TLS handshake took too long");
                return None;
            }
        };
        let (_tcp, session) = stream.get_ref();
        let Some(alpn) = Alpn::agreed(session.alpn_protocol()) else {
            refused(&"no supported protocol was negotiated");
            return None;
        };
        let peer = match session
            .peer_certificates()
            .and_then(|chain| chain.first())
            .map(PeerName::of_certificate)
        {
            None => None,
            Some(Ok(name)) if name.cluster == self.cluster.cluster => Some(name.node),
            Some(Ok(name)) => {
                refused(&format_args!("its certificate belongs to {name}"));
                return None;
            }
            Some(Err(error)) => {
                refused(&error);
                return None;
            }
        };
        match peer {
            Some(_) => {
                stream.get_mut().0.trust();
                self.note_node_at(address.ip());
            }
            None => meter.charge(JOINER_WORK),
        }
        Some(AcceptedConnection { stream, peer, alpn })
    }

    fn node_networks(&self) -> MutexGuard<'_, BTreeSet<IpAddr>> {
        self.node_networks.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn note_node_at(&self, address: IpAddr) {
        let mut networks = self.node_networks();
        if networks.len() < CONNECTIONS_MAX {
            networks.insert(subnet_of(address));
        }
    }

    fn log_refusal(&self, address: SocketAddr, why: &dyn std::fmt::Display) {
        if let Some(omitted_before) = self.log.take(Instant::now()) {
            tracing::info!(%address, omitted_before, "refused an RPC connection: {why}");
        }
    }

    /// Waits until a node is no longer admitted, and returns the reason.
    async fn wait_for_rejection(&self, node: NodeId) -> String {
        loop {
            tokio::time::sleep(ADMISSION_INTERVAL).await;
            if let Err(why) = (self.admission)(node) {
                return why;
            }
        }
    }

    /// Serves a line. Consensus checks the sender of each call on it again.
    async fn serve_line(&self, node: NodeId, mut stream: TlsStream<BufferedSocket>) {
        let metadata = self.lines.as_ref().filter(|_| (self.admission)(node).is_ok());
        let admits =
            |version: &str| metadata.is_some_and(|it| it.level().admit_peer(version).is_ok());
        let greeted = timeout(FIRST_BYTE_TIMEOUT, line_greeting::answer(&mut stream, admits)).await;
        if let (Ok(Ok(true)), Some(metadata)) = (greeted, metadata) {
            metadata.serve_line(PeerIdentity { node }, stream).await;
        }
    }

    async fn route(
        &self,
        admitted: AcceptedConnection,
        address: SocketAddr,
        stop: CancellationToken,
    ) {
        let AcceptedConnection { stream, peer, alpn } = admitted;
        let budget = if peer.is_some() { &self.connections } else { &self.joiners };
        let Some(slot) = budget.try_take(&network_of(address.ip()), 1) else {
            return self.log_refusal(address, &"too many are open");
        };
        match (peer, alpn) {
            // Sending fails only during shutdown.
            (Some(node), Alpn::Control) => drop(
                self.control.send(Ok(RpcConnection::of_node(node, stream, slot, &self.cut))).await,
            ),
            (None, Alpn::Control) => {
                drop(
                    self.to_join.send(Ok(RpcConnection::of_joiner(stream, slot, &self.cut))).await,
                );
            }
            (Some(node), Alpn::Shard) => match (self.admission)(node) {
                Ok(()) => {
                    tokio::select! {
                        () = self.shards.serve(node, stream, stop) => {}
                        why = self.wait_for_rejection(node) => {
                            tracing::info!(%node, "a shard connection was closed: {why}");
                        }
                    }
                    drop(slot);
                }
                Err(why) => tracing::info!(%node, "a shard connection was refused: {why}"),
            },
            (Some(node), Alpn::Line) => Box::pin(self.serve_line(node, stream)).await,
            (None, Alpn::Line) => self.log_refusal(address, &"lines need a certificate"),
            (None, Alpn::Shard) => self.log_refusal(address, &"shards need a certificate"),
        }
    }
}
