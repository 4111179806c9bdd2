//! Tests the server over the connections of a trusted proxy, which its clients use in turn.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use skep_admission::budget::id_of_network;
use skep_admission::fair_share::{ConnectionMeter, StrangerWork};
use skep_api::app::AppOptions;
use skep_api::server::{Drained, ServerOptions, serve};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::task::JoinHandle;
use tokio_util::sync::CancellationToken;

use crate::harness::Node;

/// The start of a request that needs no credentials and reads its body.
const SIGN_IN: &str = "POST /a/frontend/session HTTP/1.1\r\nhost: here\r\nexpect: 100-continue\r\n";

/// A node with 64 connections, which takes every local address for a proxy.
struct ProxiedNode {
    node: Node,
    address: SocketAddr,
    stop: CancellationToken,
    server: JoinHandle<Drained>,
}

impl ProxiedNode {
    async fn start() -> Self {
        let trusted_proxies = vec!["127.0.0.0/8".parse().expect("a network")];
        let node = Node::start_with(AppOptions { trusted_proxies, ..AppOptions::default() }).await;
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has ports");
        let address = listener.local_addr().expect("it is bound");
        let options = ServerOptions { connections: 64, ..ServerOptions::default() };
        let stop = CancellationToken::new();
        let server = tokio::spawn(serve(options, listener, None, node.app.clone(), stop.clone()));
        Self { node, address, stop, server }
    }

    async fn connect(&self) -> TcpStream {
        TcpStream::connect(self.address).await.expect("it listens")
    }

    async fn stop(self) {
        self.stop.cancel();
        self.server.await.expect("the server stops");
        self.node.stop().await;
    }
}

/// Sends `text`, and returns the head of the next response.
pub(super) async fn exchange(stream: &mut TcpStream, text: &str) -> String {
    stream.write_all(text.as_bytes()).await.expect("sent");
    let mut head = Vec::new();
    while !head.ends_with(b"\r\n\r\n") {
        head.push(stream.read_u8().await.expect("an answer"));
    }
    let head = String::from_utf8(head).expect("text");
    let length = head.lines().find_map(|line| line.strip_prefix("content-length: "));
    let mut body = vec![0; length.map_or(0, |length| length.parse().expect("a number"))];
    stream.read_exact(&mut body).await.expect("a body");
    head
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_that_holds_all_connections_loses_some_with_a_response() {
    let proxied = ProxiedNode::start().await;
    let mut stalled = Vec::new();
    for _ in 0..80 {
        let mut stream = proxied.connect().await;
        let head = format!("{SIGN_IN}x-forwarded-for: 192.0.2.66\r\ncontent-length: 9\r\n\r\n");
        exchange(&mut stream, &head).await;
        stalled.push(stream);
    }
    let other = "GET /healthz HTTP/1.1\r\nhost: here\r\nx-forwarded-for: 192.0.2.77\r\n\r\n";
    let served = exchange(&mut proxied.connect().await, other).await;
    assert!(served.starts_with("HTTP/1.1 200"), "{served}");
    let evicted = exchange(&mut stalled[0], "").await;
    assert!(evicted.starts_with("HTTP/1.1 504"), "{evicted}");
    drop(stalled);
    proxied.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_request_does_not_spoil_the_next_one_on_its_connection() {
    let proxied = ProxiedNode::start().await;
    let mut stream = proxied.connect().await;
    exchange(&mut stream, &format!("{SIGN_IN}content-length: 13\r\n\r\n")).await;
    assert!(!exchange(&mut stream, "GET /healthz#").await.contains("connection: close"));
    let next = exchange(&mut stream, "GET /healthz HTTP/1.1\r\nhost: here\r\n\r\n").await;
    assert!(next.starts_with("HTTP/1.1 200"), "{next}");
    let with_body = "GET /healthz HTTP/1.1\r\nhost: here\r\ncontent-length: 9\r\n\r\n";
    let unread = exchange(&mut stream, with_body).await;
    assert!(unread.contains("connection: close"), "{unread}");
    proxied.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_large_refused_upload_gets_its_response() {
    let proxied = ProxiedNode::start().await;
    let body = "a".repeat(32 << 20);
    let upload = format!(
        "PUT /dav/common-files/a HTTP/1.1\r\nhost: here\r\ncontent-length: {}\r\n\r\n{body}",
        body.len()
    );
    let refused = exchange(&mut proxied.connect().await, &upload).await;
    assert!(refused.starts_with("HTTP/1.1 401"), "{refused}");
    proxied.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_health_check_does_not_wait_for_the_debts_of_strangers() {
    let proxied = ProxiedNode::start().await;
    let (shares, network) = (proxied.node.metadata.shares(), id_of_network(proxied.address.ip()));
    let (meter, mut stream) = (
        ConnectionMeter::of_network(shares, network, StrangerWork::Serving),
        proxied.connect().await,
    );
    let mut time_of = async |path: &str| {
        meter.charge(Duration::from_secs(3_600));
        let started = Instant::now();
        exchange(&mut stream, &format!("GET {path} HTTP/1.1\r\nhost: here\r\n\r\n")).await;
        started.elapsed()
    };
    let (probe, other) = (time_of("/readyz").await, time_of("/a/missing").await);
    assert!(probe < other / 2, "{probe:?} against {other:?}");
    proxied.stop().await;
}
