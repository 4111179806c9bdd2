//! Tests, over real connections, the limits on resources that unauthenticated clients can hold.

use std::net::SocketAddr;
use std::time::Duration;

use http::StatusCode;
use serde_json::{Value, json};
use skep_api::limits;
use skep_api::server::{Drained, ServerOptions, serve};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpSocket, TcpStream};
use tokio::task::JoinHandle;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::harness::Node;

const LIMIT: Duration = Duration::from_secs(20);
const HEAD_WAIT: Duration = Duration::from_millis(500);
/// A second loopback address, which counts as a different client.
const OTHER_CLIENT: &str = "127.0.0.2:0";

struct Server {
    address: SocketAddr,
    stop: CancellationToken,
    task: JoinHandle<Drained>,
}

impl Server {
    async fn start(node: &Node, options: ServerOptions) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has ports");
        let address = listener.local_addr().expect("it is bound");
        let stop = CancellationToken::new();
        let task = tokio::spawn(serve(options, listener, None, node.app.clone(), stop.clone()));
        Self { address, stop, task }
    }

    async fn connect(&self, from: &str) -> TcpStream {
        let socket = TcpSocket::new_v4().expect("a socket");
        socket.bind(from.parse().expect("an address")).expect("an address of loopback");
        timeout(LIMIT, socket.connect(self.address)).await.expect("in time").expect("it listens")
    }

    /// Sends bytes and returns the first response line, which is empty if the server disconnects.
    async fn send(&self, from: &str, bytes: &[u8]) -> String {
        let mut stream = self.connect(from).await;
        // The server may close before it has read everything.
        let _closed = stream.write_all(bytes).await;
        first_line(&mut stream).await
    }

    async fn stop(self, node: Node) {
        self.stop.cancel();
        assert_eq!(
            self.task.await.expect("the server stops"),
            Drained::All,
            "no connection is left"
        );
        node.stop().await;
    }
}

async fn first_line(stream: &mut TcpStream) -> String {
    let mut line = Vec::new();
    while let Ok(Ok(byte)) = timeout(LIMIT, stream.read_u8()).await {
        if byte == b'\r' {
            break;
        }
        line.push(byte);
    }
    String::from_utf8_lossy(&line).into_owned()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn idle_connections_are_closed_and_do_not_starve_others() {
    let node = Node::start().await;
    let server = Server::start(
        &node,
        ServerOptions { connections: 40, head_wait: HEAD_WAIT, ..ServerOptions::default() },
    )
    .await;
    let healthz = b"GET /healthz HTTP/1.1\r\nhost: here\r\n\r\n";
    let mut silent = Vec::new();
    for _ in 0..30 {
        for beginning in [
            &b""[..],
            b"P",
            b"PRI * HTT",
            b"GET / HTTP/1.1\r\nhost:",
            b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0",
        ] {
            let mut stream = server.connect(OTHER_CLIENT).await;
            let _closed = stream.write_all(beginning).await;
            silent.push((beginning, stream));
        }
        assert_eq!(server.send("127.0.0.1:0", healthz).await, "HTTP/1.1 200 OK");
    }
    for (beginning, mut stream) in silent {
        let ended = timeout(LIMIT, async { while stream.read_u8().await.is_ok() {} }).await;
        assert!(ended.is_ok(), "still open after {:?}", String::from_utf8_lossy(beginning));
    }
    server.stop(node).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn large_bodies_require_authentication() {
    let node = Node::start().await;
    let server = Server::start(&node, ServerOptions::default()).await;
    let head = "POST /a/tree/stats HTTP/1.1\r\nhost: here\r\ncontent-length: 4000000\r\n\r\n";
    let beginning = [head.as_bytes(), &[b' '; 100_000]].concat();
    assert_eq!(
        server.send(OTHER_CLIENT, &beginning).await,
        "HTTP/1.1 401 Unauthorized",
        "refused before the body's end"
    );

    let token = node.token().await;
    let stats =
        |length: usize| json!({"NodePaths": ["common-files"], "Unknown": "x".repeat(length)});
    let large =
        node.rest(&token, "POST", "/a/tree/stats", &stats(limits::JSON_BODY_BYTES - 100)).await;
    assert_eq!(large.status, 200, "{}", large.text());
    let too_large =
        node.rest(&token, "POST", "/a/tree/stats", &stats(limits::JSON_BODY_BYTES)).await;
    assert_eq!(too_large.status, 413, "{}", too_large.text());
    server.stop(node).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sockets_that_never_sign_in_take_no_slots_of_the_feed() {
    let node = Node::start().await;
    let server = Server::start(&node, ServerOptions::default()).await;
    let upgrade = b"GET /ws/event HTTP/1.1\r\nhost: x\r\nupgrade: websocket\r\n\
        connection: upgrade\r\nsec-websocket-version: 13\r\n\
        sec-websocket-key: dGhlIHNhbXBsZSBub25jZQ==\r\n\r\n";
    let mut sockets = Vec::new();
    let mut refused = 0;
    for _ in 0..=limits::FEEDS_OPEN {
        let mut stream = server.connect(OTHER_CLIENT).await;
        stream.write_all(upgrade).await.expect("sent");
        match first_line(&mut stream).await.as_str() {
            "HTTP/1.1 101 Switching Protocols" => sockets.push(stream),
            "HTTP/1.1 503 Service Unavailable" => refused += 1,
            other => panic!("{other:?}"),
        }
    }
    assert!(!sockets.is_empty() && refused > 0, "{} are open", sockets.len());
    // Newcomers still find room when all slots are taken.
    for host in 3..100 {
        let mut stream = server.connect(&format!("127.0.0.{host}:0")).await;
        stream.write_all(upgrade).await.expect("sent");
        assert_eq!(first_line(&mut stream).await, "HTTP/1.1 101 Switching Protocols");
        sockets.push(stream);
    }
    let token = node.token().await;
    let feed = "/a/changes?workspace=common-files";
    let position = node.rest(&token, "GET", feed, &Value::Null).await.json()["Position"]
        .as_str()
        .expect("a position")
        .to_owned();
    let waited =
        node.rest(&token, "GET", &format!("{feed}&position={position}&wait=1"), &Value::Null).await;
    assert_eq!(waited.status, StatusCode::OK, "{}", waited.text());
    drop(sockets);
    server.stop(node).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn request_needs_exactly_one_host_header() {
    let node = Node::start().await;
    let server = Server::start(&node, ServerOptions::default()).await;
    for (version, hosts, status) in [
        ("1.1", "", "400 Bad Request"),
        ("1.1", "host: a\r\n", "200 OK"),
        ("1.1", "host: a\r\nhost: b\r\n", "400 Bad Request"),
        ("1.0", "", "200 OK"),
    ] {
        let answer = server
            .send("127.0.0.1:0", format!("GET /healthz HTTP/{version}\r\n{hosts}\r\n").as_bytes())
            .await;
        assert!(answer.ends_with(status), "HTTP/{version} with {hosts:?}: {answer}");
    }
    server.stop(node).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_newcomer_evicts_the_oldest_anonymous_connection_of_the_busiest_network() {
    let node = Node::start().await;
    let options =
        ServerOptions { connections: 4, head_wait: 10 * LIMIT, ..ServerOptions::default() };
    let server = Server::start(&node, options).await;
    let token = node.token().await;
    let request =
        format!("GET /a/user/admin HTTP/1.1\r\nhost: x\r\nauthorization: Bearer {token}\r\n\r\n");
    let mut signed_in = server.connect(OTHER_CLIENT).await;
    signed_in.write_all(request.as_bytes()).await.expect("sent");
    assert_eq!(first_line(&mut signed_in).await, "HTTP/1.1 200 OK");
    let modest = server.connect("127.0.0.3:0").await;
    let mut oldest = server.connect(OTHER_CLIENT).await;
    let newest = server.connect(OTHER_CLIENT).await;

    let healthz = b"GET /healthz HTTP/1.1\r\nhost: x\r\nconnection: close\r\n\r\n";
    assert_eq!(server.send("127.0.0.1:0", healthz).await, "HTTP/1.1 200 OK");
    timeout(LIMIT, oldest.read_u8()).await.expect("in time").expect_err("it was closed");
    for mut kept in [signed_in, modest, newest] {
        kept.write_all(healthz).await.expect("sent");
        let mut answer = String::new();
        kept.read_to_string(&mut answer).await.expect("answered and closed");
        assert!(answer.contains("HTTP/1.1 200 OK"), "{answer}");
    }
    server.stop(node).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ignored_frames_beside_an_unauthenticated_request_are_charged() {
    let node = Node::start().await;
    let server = Server::start(&node, ServerOptions::default()).await;
    let mut stream = server.connect(OTHER_CLIENT).await;
    // The preface, empty settings, and the head of a POST whose body never arrives.
    let start = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0\
        \0\0\x14\x01\x04\0\0\0\x01\x83\x86\x04\x0d/a/tree/stats\x01\x01x";
    stream.write_all(start).await.expect("sent");
    let mut ignored = vec![0_u8, 0x40, 0, 0xee, 0, 0, 0, 0, 0];
    ignored.resize(9 + 0x4000, b' ');
    let mut sent = 0;
    while stream.write_all(&ignored).await.is_ok() {
        sent += ignored.len();
        assert!(sent < limits::STREAMS_BYTES, "the connection is still open");
    }
    assert!(sent > limits::STREAMS_BYTES / 4, "closed after only {sent} bytes");
    server.stop(node).await;
}
