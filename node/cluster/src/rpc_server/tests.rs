//! Tests the RPC port's access control over real sockets.

use std::collections::BTreeSet;
use std::convert::Infallible;
use std::future::Ready;
use std::sync::{Arc, Mutex};
use std::task::{Context, Poll};

use futures_util::FutureExt;
use http::{Request, Response};
use hyper_util::rt::TokioIo;
use rustix::process::{Resource, Rlimit, getrlimit, setrlimit};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tonic::body::Body;
use tonic::server::NamedService;
use tonic::transport::Channel;
use tower::{Service, ServiceExt};

use super::*;
use crate::peers::{self, AddressBook, NodePeers};
use crate::tls::authority::fingerprint;
use crate::tls::session::joining_client_config;
use crate::tls::socket::STRANGER_BYTES_MAX;
use crate::tls::testing::{CLUSTER, authority, credentials, node, now};

/// A service that responds with the caller's node id.
#[derive(Clone)]
struct WhoAmI;
/// Like `WhoAmI`, but open to joining nodes.
#[derive(Clone)]
struct JoinerService;

impl NamedService for WhoAmI {
    const NAME: &'static str = "test.WhoAmI";
}
impl NamedService for JoinerService {
    const NAME: &'static str = "test.Open";
}

fn answer(request: &Request<Body>) -> Response<Body> {
    let caller = request
        .extensions()
        .get::<PeerIdentity>()
        .map_or_else(|| "nobody".to_owned(), |peer| peer.node.to_string());
    Response::builder()
        .header("caller", caller)
        .header("grpc-status", "0")
        .body(Body::empty())
        .unwrap()
}

macro_rules! answering {
    ($name:ty) => {
        impl Service<Request<Body>> for $name {
            type Response = Response<Body>;
            type Error = Infallible;
            type Future = Ready<Result<Response<Body>, Infallible>>;

            fn poll_ready(&mut self, _context: &mut Context<'_>) -> Poll<Result<(), Infallible>> {
                Poll::Ready(Ok(()))
            }

            fn call(&mut self, request: Request<Body>) -> Self::Future {
                std::future::ready(Ok(answer(&request)))
            }
        }
    };
}
answering!(WhoAmI);
answering!(JoinerService);

/// A shard handler that echoes bytes and records its peers.
#[derive(Default)]
struct Echo(Mutex<Vec<NodeId>>);

impl ShardConnectionHandler for Arc<Echo> {
    fn serve(
        &self,
        peer: NodeId,
        mut connection: TlsStream<BufferedSocket>,
        stop: CancellationToken,
    ) -> BoxFuture<'static, ()> {
        self.0.lock().unwrap().push(peer);
        async move {
            let _stopped = stop.run_until_cancelled(async {
                while let Ok(byte) = connection.read_u8().await {
                    connection.write_u8(byte).await.unwrap();
                    connection.flush().await.unwrap();
                }
            });
            _stopped.await;
        }
        .boxed()
    }
}

struct TestRpcServer {
    address: String,
    stop: CancellationToken,
    cut: CancellationToken,
    shards: Arc<Echo>,
    removed: Arc<Mutex<BTreeSet<NodeId>>>,
    task: tokio::task::JoinHandle<Result<(), RpcServerError>>,
}

async fn start(tls: Arc<NodeTls>) -> TestRpcServer {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap().to_string();
    let shards = Arc::new(Echo::default());
    let removed: Arc<Mutex<BTreeSet<NodeId>>> = Arc::default();
    let shut_out = removed.clone();
    let admission: Admission =
        Arc::new(move |node| match shut_out.lock().unwrap().contains(&node) {
            true => Err(format!("node {node} was removed")),
            false => Ok(()),
        });
    let router = RpcRouter::new().with(WhoAmI).with_open_to_joiners(JoinerService);
    let server = RpcServer {
        tls,
        router,
        shards: Arc::new(shards.clone()),
        admission,
        shares: FairShares::default(),
        node_addresses: Vec::new(),
    };
    let (stop, cut) = (CancellationToken::new(), CancellationToken::new());
    let task = tokio::spawn(server.serve(listener, stop.clone(), cut.clone()));
    TestRpcServer { address, stop, cut, shards, removed, task }
}

/// Calls a path. Returns the caller as the server saw it, or the gRPC status.
async fn call(channel: Channel, path: &str) -> Result<String, String> {
    let request = Request::post(format!("http://x/{path}")).body(Body::empty()).unwrap();
    let response = channel.oneshot(request).await.map_err(|error| format!("{:?}", error))?;
    let header =
        |name: &str| response.headers().get(name).map(|value| value.to_str().unwrap().to_owned());
    header("caller").ok_or_else(|| header("grpc-status").unwrap_or_default())
}

fn peers_of(tls: &Arc<NodeTls>, id: u64, address: &str) -> NodePeers {
    NodePeers::new(tls.clone(), Arc::new(AddressBook::new([(NodeId(id), address.to_owned())])))
}

#[tokio::test]
async fn callers_are_identified_by_certificate_and_joiners_reach_one_service() {
    let ca = authority();
    let one = Arc::new(NodeTls::new(&node(&ca, 1)).unwrap());
    let two = Arc::new(NodeTls::new(&node(&ca, 2)).unwrap());
    let server = start(one.clone()).await;
    let channel = peers_of(&two, 1, &server.address).channel(NodeId(1)).unwrap();
    assert_eq!(call(channel.clone(), "test.WhoAmI/Call").await.unwrap(), "2");
    assert_eq!(call(channel.clone(), "test.Unknown/Call").await.unwrap_err(), "12");
    assert!(
        peers_of(&two, 1, &server.address).channel(NodeId(5)).is_err(),
        "the address is unknown"
    );
    let wrong_node = peers_of(&two, 3, &server.address).channel(NodeId(3)).unwrap();
    assert!(call(wrong_node, "test.WhoAmI/Call").await.unwrap_err().contains("NotValidForName"));

    let config = joining_client_config(fingerprint(ca.certificate()), CLUSTER).unwrap();
    let address = server.address.clone();
    let connector = tower::service_fn(move |_uri: http::Uri| {
        let (config, address) = (config.clone(), address.clone());
        let target = "the cluster".to_owned();
        async move { peers::connect(config, &address, target).await.map(TokioIo::new) }
    });
    let joiner = peers::endpoint().connect_with_connector_lazy(connector);
    assert_eq!(call(joiner.clone(), "test.Open/Call").await.unwrap(), "nobody");
    assert_eq!(call(joiner.clone(), "test.WhoAmI/Call").await.unwrap_err(), "16");
    assert_eq!(call(joiner, "test.Unknown/Call").await.unwrap_err(), "16");

    server.removed.lock().unwrap().insert(NodeId(2));
    assert_eq!(
        call(channel, "test.WhoAmI/Call").await.unwrap_err(),
        "7",
        "a removed node is shut out at once"
    );
    server.stop.cancel();
    server.cut.cancel();
    server.task.await.unwrap().unwrap();
}

#[tokio::test]
async fn shard_connections_need_a_certificate_and_end_with_the_server() {
    let ca = authority();
    let one = Arc::new(NodeTls::new(&node(&ca, 1)).unwrap());
    let two = Arc::new(NodeTls::new(&node(&ca, 2)).unwrap());
    let server = start(one).await;
    let peers = peers_of(&two, 1, &server.address);
    let mut stream = peers.dial_shards(NodeId(1)).await.unwrap();
    stream.write_u8(7).await.unwrap();
    stream.flush().await.unwrap();
    assert_eq!(stream.read_u8().await.unwrap(), 7);
    assert_eq!(*server.shards.0.lock().unwrap(), [NodeId(2)]);

    let mut config = Arc::unwrap_or_clone(
        joining_client_config(fingerprint(ca.certificate()), CLUSTER).unwrap(),
    );
    config.alpn_protocols = vec![Alpn::Shard.protocol().to_vec()];
    let mut nameless =
        peers::connect(Arc::new(config.clone()), &server.address, "x".to_owned()).await.unwrap();
    assert!(
        nameless.read_u8().await.is_err(),
        "a shard connection without a certificate was served"
    );
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    assert!(
        peers::connect(Arc::new(config), &server.address, "x".to_owned()).await.is_err(),
        "another protocol was agreed on"
    );

    server.removed.lock().unwrap().insert(NodeId(2));
    let mut removed = peers.dial_shards(NodeId(1)).await.unwrap();
    assert!(removed.read_u8().await.is_err(), "a removed node was served");
    let closed = timeout(Duration::from_secs(20), stream.read_u8()).await;
    assert!(closed.expect("a removed node loses its open connections").is_err());

    server.removed.lock().unwrap().clear();
    let mut stream = peers.dial_shards(NodeId(1)).await.unwrap();
    server.stop.cancel();
    assert!(stream.read_u8().await.is_err(), "a connection outlived the server");
    server.task.await.unwrap().unwrap();
}

#[tokio::test]
async fn a_forced_shutdown_closes_all_connections() {
    let ca = authority();
    let one = Arc::new(NodeTls::new(&node(&ca, 1)).unwrap());
    let two = Arc::new(NodeTls::new(&credentials(&ca, CLUSTER, 2, now())).unwrap());
    let server = start(one).await;
    let mut idle = peers::dial_address(
        &two,
        &server.address,
        crate::tls::verify::Expected::Node(NodeId(1)),
        Alpn::Control,
    )
    .await
    .unwrap();
    server.stop.cancel();
    server.cut.cancel();
    timeout(Duration::from_secs(20), server.task)
        .await
        .expect("it stops in time")
        .unwrap()
        .unwrap();
    let mut rest = Vec::new();
    // The connection must close, cleanly or not.
    let _ended = timeout(Duration::from_secs(20), idle.read_to_end(&mut rest))
        .await
        .expect("it stops in time");
}

#[tokio::test]
async fn idle_unauthenticated_connections_do_not_block_nodes() {
    // Both ends of these sockets exceed the usual soft limit of 1,024 open files.
    let maximum = getrlimit(Resource::Nofile).maximum;
    setrlimit(Resource::Nofile, Rlimit { current: maximum, maximum }).unwrap();
    let ca = authority();
    let one = Arc::new(NodeTls::new(&node(&ca, 1)).unwrap());
    let two = Arc::new(NodeTls::new(&node(&ca, 2)).unwrap());
    let server = start(one).await;
    let mut silent = Vec::new();
    // Each address takes as many places as it can, so together they take all.
    for host in [vec![2; 384], vec![3; 96], vec![4; 24], vec![5; 8]].concat() {
        if silent.len().is_multiple_of(32) {
            tokio::task::yield_now().await;
        }
        let socket = tokio::net::TcpSocket::new_v4().unwrap();
        socket.bind(SocketAddr::from(([127, 0, 0, host], 0))).unwrap();
        silent.push(socket.connect(server.address.parse().unwrap()).await.unwrap());
    }
    let channel = peers_of(&two, 1, &server.address).channel(NodeId(1)).unwrap();
    let called = timeout(Duration::from_secs(4), call(channel, "test.WhoAmI/Call")).await;
    assert_eq!(called.expect("idle connections do not block the call").unwrap(), "2");
    for mut stranger in silent {
        let ended = timeout(Duration::from_secs(20), stranger.read_u8()).await;
        assert!(ended.expect("an idle connection is closed").is_err());
    }
    server.stop.cancel();
    server.cut.cancel();
    server.task.await.unwrap().unwrap();
}

#[tokio::test]
async fn a_stranger_is_cut_off_after_a_few_bytes() {
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let mut client = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
    let mut socket = buffered(listener.accept().await.unwrap().0).of_stranger();
    client.write_all(&[0; STRANGER_BYTES_MAX + 1]).await.unwrap();
    socket.read_exact(&mut [0; STRANGER_BYTES_MAX]).await.unwrap();
    assert!(socket.read_u8().await.is_err());
    socket.trust();
    assert_eq!(socket.read_u8().await.unwrap(), 0);
}

#[tokio::test]
async fn an_aborted_joiner_connection_fails_every_read() {
    let tls = Arc::new(NodeTls::new(&node(&authority(), 1)).unwrap());
    let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
    let address = listener.local_addr().unwrap();
    let peers = peers_of(&tls, 1, &address.to_string());
    let acceptor = TlsAcceptor::from(tls.server_config().unwrap());
    let accepting =
        async { acceptor.accept(buffered(listener.accept().await.unwrap().0)).await.unwrap() };
    let (_client, stream) = tokio::join!(peers.dial_shards(NodeId(1)), accepting);
    let slot = Budget::new(JOINERS_MAX, JOINERS_MODEST).try_take(&address.ip(), 1).unwrap();
    let cut = CancellationToken::new();
    let mut connection = RpcConnection::of_joiner(stream, slot, &cut);
    cut.cancel();
    for _ in 0..2 {
        assert_eq!(
            connection.read_u8().await.unwrap_err().kind(),
            io::ErrorKind::ConnectionAborted
        );
    }
}

#[tokio::test]
async fn a_node_is_reached_if_either_the_map_or_the_configuration_is_right() {
    let tls = Arc::new(NodeTls::new(&node(&authority(), 1)).unwrap());
    let server = start(tls.clone()).await;
    let (right, stale) = (server.address.as_str(), "127.0.0.1:1");
    for (configured, mapped) in [(right, stale), (stale, right)] {
        let book = AddressBook::default().with_configured([(NodeId(1), configured.to_owned())]);
        book.learn([(NodeId(1), mapped.to_owned())]);
        NodePeers::new(tls.clone(), Arc::new(book)).dial_shards(NodeId(1)).await.unwrap();
    }
    server.stop.cancel();
    server.cut.cancel();
    server.task.await.unwrap().unwrap();
}
