//! Addresses of other nodes, and authenticated connections to them.
//!
//! Invariant: a channel reaches only the node that it was created for. The peer is identified by
//! its certificate, not by its address.

pub mod diagnosis;
pub mod lookup;
pub mod stored_answers;

use std::collections::BTreeMap;
use std::fmt;
use std::io;
use std::net::SocketAddr;
use std::sync::{Arc, Mutex, PoisonError, RwLock};
use std::time::Duration;

use futures_util::future::{BoxFuture, select_ok};
use hyper_util::rt::TokioIo;
use skep_chunks::chunk_rpc::client::{ShardDialer, ShardStream};
use skep_placement::ids::NodeId;
use skep_raft::errors::PeerError;
use skep_raft::options::{ConnectingLine, LineConnection};
use tokio::net::TcpStream;
use tokio_rustls::TlsConnector;
use tokio_rustls::client::TlsStream;
use tonic::transport::{Channel, Endpoint};

use crate::rpc_server::line_greeting;
use crate::tls::session::handshake_name;
use crate::tls::socket::{BufferedSocket, SHARD_WRITE_BYTES, buffered};
use crate::tls::verify::Expected;
use crate::tls::{Alpn, NodeTls, TlsError};
use diagnosis::Diagnosis;
use lookup::Lookup;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// The time for all attempts to connect to a fixed address.
const FIXED_ADDRESS_TIMEOUT: Duration = Duration::from_secs(7);
const ADDRESS_CHECK_INTERVAL: Duration = Duration::from_secs(3);
const KEEP_ALIVE_INTERVAL: Duration = Duration::from_secs(2);
const KEEP_ALIVE_TIMEOUT: Duration = Duration::from_secs(3);
const STREAM_WINDOW_BYTES: u32 = 2 << 20;
const CONNECTION_WINDOW_BYTES: u32 = 16 << 20;

/// The RPC addresses of all nodes. They come from the cluster map or, until that is available, from
/// the join reply.
#[derive(Debug, Default)]
pub struct AddressBook {
    addresses: RwLock<BTreeMap<NodeId, String>>,
    /// The addresses from `rpc.peers`, which the cluster map never replaces.
    configured: BTreeMap<NodeId, String>,
}

impl AddressBook {
    /// Creates an address book with the given initial addresses.
    pub fn new(known: impl IntoIterator<Item = (NodeId, String)>) -> Self {
        Self { addresses: RwLock::new(known.into_iter().collect()), configured: BTreeMap::new() }
    }

    /// Sets addresses that are dialled in addition to those from the cluster map.
    #[must_use]
    pub fn with_configured(self, configured: impl IntoIterator<Item = (NodeId, String)>) -> Self {
        let configured: BTreeMap<_, _> = configured.into_iter().collect();
        self.learn(configured.clone());
        Self { configured, ..self }
    }

    /// Updates the given addresses. Other nodes keep their previous ones.
    pub fn learn(&self, addresses: impl IntoIterator<Item = (NodeId, String)>) {
        let mut known = self.addresses.write().unwrap_or_else(PoisonError::into_inner);
        known.extend(addresses.into_iter().filter(|(_node, address)| !address.is_empty()));
    }

    /// Returns the RPC address of a node as host:port.
    pub fn get(&self, node: NodeId) -> Option<String> {
        self.addresses.read().unwrap_or_else(PoisonError::into_inner).get(&node).cloned()
    }

    /// Returns every address that may be dialled.
    fn all(&self) -> Vec<String> {
        let known = self.addresses.read().unwrap_or_else(PoisonError::into_inner);
        known.values().chain(self.configured.values()).cloned().collect()
    }
}

/// An error while connecting to a node.
#[derive(Debug, thiserror::Error)]
pub enum DialError {
    /// The node's address is unknown.
    #[error("the address of node {0} is not known yet")]
    UnknownAddress(NodeId),
    /// The connection attempt timed out.
    #[error("{target} at {address} did not answer within {CONNECT_TIMEOUT:?}")]
    TimedOut {
        /// A description of the intended peer.
        target: String,
        /// The address that was dialled.
        address: String,
    },
    /// The connection or its handshake failed.
    #[error("cannot reach {target} at {address}: {source}")]
    Failed {
        /// A description of the intended peer.
        target: String,
        /// The address that was dialled.
        address: String,
        /// The underlying error.
        source: io::Error,
    },
    /// TLS cannot be set up.
    #[error(transparent)]
    Tls(#[from] TlsError),
}

/// The node's connections to the others.
#[derive(Clone)]
pub struct NodePeers {
    shared: Arc<PeerPool>,
}

struct PeerPool {
    tls: Arc<NodeTls>,
    book: Arc<AddressBook>,
    channels: Mutex<BTreeMap<(NodeId, Traffic), Channel>>,
}

/// The kinds of calls that have separate connections.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Traffic {
    Control,
    ForClients,
}

impl fmt::Debug for NodePeers {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("NodePeers")
            .field("tls", &self.shared.tls)
            .field("book", &self.shared.book)
            .finish_non_exhaustive()
    }
}

impl NodePeers {
    /// Creates a connection pool that uses the given credentials and addresses.
    pub fn new(tls: Arc<NodeTls>, book: Arc<AddressBook>) -> Self {
        Self { shared: Arc::new(PeerPool { tls, book, channels: Mutex::default() }) }
    }

    /// Returns the control channel to a node. It connects on first use and reconnects after a
    /// failure.
    ///
    /// # Errors
    /// [`DialError::UnknownAddress`] until the node is in the cluster map or the configuration.
    pub fn channel(&self, node: NodeId) -> Result<Channel, DialError> {
        self.channel_of(node, Traffic::Control)
    }

    fn channel_of(&self, node: NodeId, traffic: Traffic) -> Result<Channel, DialError> {
        let mut channels = self.shared.channels.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(channel) = channels.get(&(node, traffic)) {
            return Ok(channel.clone());
        }
        if self.shared.book.get(node).is_none() {
            return Err(DialError::UnknownAddress(node));
        }
        let shared = self.shared.clone();
        let connector = tower::service_fn(move |_uri: http::Uri| {
            let shared = shared.clone();
            async move { shared.dial(node, Alpn::Control).await.map(TokioIo::new) }
        });
        let channel = endpoint().connect_with_connector_lazy(connector);
        channels.insert((node, traffic), channel.clone());
        Ok(channel)
    }

    /// Opens a connection for shard data to a node.
    ///
    /// # Errors
    /// [`DialError`] if the node cannot be reached.
    ///
    /// # Cancel safety
    /// Dropping the future closes the connection.
    pub async fn dial_shards(&self, node: NodeId) -> Result<TlsStream<BufferedSocket>, DialError> {
        let mut stream = self.shared.dial(node, Alpn::Shard).await?;
        stream.get_mut().1.set_buffer_limit(Some(SHARD_WRITE_BYTES));
        Ok(stream)
    }
}

impl PeerPool {
    /// Returns `None` if the node runs release 0.1.0, or does not admit this one.
    async fn dial_line(&self, node: NodeId) -> io::Result<Option<Box<dyn LineConnection>>> {
        let mut stream = self.dial(node, Alpn::Line).await.map_err(io::Error::other)?;
        if Alpn::agreed(stream.get_ref().1.alpn_protocol()) != Some(Alpn::Line) {
            return Ok(None);
        }
        let version = crate::upgrade::version();
        let greeting = line_greeting::send(&mut stream, &version);
        let is_admitted = tokio::time::timeout(CONNECT_TIMEOUT, greeting).await??;
        Ok(is_admitted.then(|| Box::new(stream) as Box<dyn LineConnection>))
    }

    async fn dial(&self, node: NodeId, alpn: Alpn) -> Result<TlsStream<BufferedSocket>, DialError> {
        let address = self.book.get(node).ok_or(DialError::UnknownAddress(node))?;
        // Either address may be stale, so both are dialled. The certificate identifies the node.
        let configured = self.book.configured.get(&node).filter(|other| **other != address);
        let dial = |address| Box::pin(dial_address(&self.tls, address, Expected::Node(node), alpn));
        let mut attempts = vec![dial(address.as_str())];
        attempts.extend(configured.map(String::as_str).map(dial));
        select_ok(attempts).await.map(|(stream, _slower)| stream)
    }
}

impl skep_raft::options::Peers for NodePeers {
    fn channel(&self, node: NodeId) -> Result<Channel, PeerError> {
        NodePeers::channel(self, node).map_err(|error| PeerError { node, why: error.to_string() })
    }

    fn channel_for_clients(&self, node: NodeId) -> Result<Channel, PeerError> {
        let channel = self.channel_of(node, Traffic::ForClients);
        channel.map_err(|error| PeerError { node, why: error.to_string() })
    }

    fn connect_line(&self, node: NodeId) -> ConnectingLine<'_> {
        Box::pin(async move {
            let dialled = self.shared.dial_line(node).await;
            dialled.map_err(|error| PeerError { node, why: error.to_string() })
        })
    }

    fn address_changed(&self, node: NodeId) -> BoxFuture<'_, ()> {
        let dialled = self.shared.book.get(node);
        Box::pin(async move {
            while self.shared.book.get(node) == dialled {
                tokio::time::sleep(ADDRESS_CHECK_INTERVAL).await;
            }
        })
    }

    fn known(&self) -> Vec<NodeId> {
        let addresses = self.shared.book.addresses.read().unwrap_or_else(PoisonError::into_inner);
        addresses.keys().copied().collect()
    }
}

impl ShardDialer for NodePeers {
    fn dial(&self, node: NodeId) -> BoxFuture<'_, io::Result<Box<dyn ShardStream>>> {
        Box::pin(async move {
            let stream = self.dial_shards(node).await.map_err(io::Error::other)?;
            Ok(Box::new(stream) as Box<dyn ShardStream>)
        })
    }
}

/// Connects to an address and verifies that the peer is the expected node.
///
/// # Errors
/// [`DialError`] if the connection or the verification fails.
pub async fn dial_address(
    tls: &NodeTls,
    address: &str,
    expected: Expected,
    alpn: Alpn,
) -> Result<TlsStream<BufferedSocket>, DialError> {
    let config = tls.client_config(expected, alpn)?;
    let target = match expected {
        Expected::Node(node) => format!("node {node}"),
        Expected::AnyNode => "a node of the cluster".to_owned(),
    };
    connect(config, address, target).await
}

/// Returns a control channel to a fixed address that accepts only the `expected` peer.
pub fn channel_to(tls: Arc<NodeTls>, address: String, expected: Expected) -> Channel {
    let connector = tower::service_fn(move |_uri: http::Uri| {
        let (tls, address) = (tls.clone(), address.clone());
        async move {
            // There is no other node to turn to, so a busy one gets further chances.
            loop {
                match dial_address(&tls, &address, expected, Alpn::Control).await {
                    Err(DialError::TimedOut { .. }) => {}
                    dialled => break dialled.map(TokioIo::new),
                }
            }
        }
    });
    endpoint().connect_timeout(FIXED_ADDRESS_TIMEOUT).connect_with_connector_lazy(connector)
}

/// Opens a TLS connection. `target` describes the peer in error messages.
pub(crate) async fn connect(
    config: Arc<rustls::ClientConfig>,
    address: &str,
    target: String,
) -> Result<TlsStream<BufferedSocket>, DialError> {
    let lookup = Lookup::begin(address);
    let connecting = lookup.dial(|socket| handshake(Arc::clone(&config), socket));
    let connected = tokio::time::timeout(CONNECT_TIMEOUT, connecting).await;
    let address = address.to_owned();
    match connected {
        Ok(Ok(stream)) => Ok(stream),
        Ok(Err(source)) => Err(DialError::Failed { target, address, source }),
        Err(_elapsed) if lookup.has_answer() => Err(DialError::TimedOut { target, address }),
        Err(_elapsed) => Err(DialError::Failed { target, address, source: lookup.error() }),
    }
}

async fn handshake(
    config: Arc<rustls::ClientConfig>,
    socket: SocketAddr,
) -> io::Result<TlsStream<BufferedSocket>> {
    let tcp = TcpStream::connect(socket).await?;
    tcp.set_nodelay(true)?;
    let connected = TlsConnector::from(config).connect(handshake_name(), buffered(tcp)).await;
    connected.map_err(Diagnosis::explain_handshake)
}

/// Returns the settings of every control channel. The URI is a placeholder, because the connector
/// chooses the address.
pub(crate) fn endpoint() -> Endpoint {
    Endpoint::from_static("http://node.skep.internal")
        .user_agent(format!("skep/{}", crate::upgrade::version()))
        .expect("a version is a valid header value")
        .connect_timeout(CONNECT_TIMEOUT)
        .http2_keep_alive_interval(KEEP_ALIVE_INTERVAL)
        .keep_alive_timeout(KEEP_ALIVE_TIMEOUT)
        .keep_alive_while_idle(true)
        .initial_stream_window_size(STREAM_WINDOW_BYTES)
        .initial_connection_window_size(CONNECTION_WINDOW_BYTES)
}
