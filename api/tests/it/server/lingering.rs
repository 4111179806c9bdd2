//! Tests that a client which is still sending gets its refusal, and what it can hold meanwhile.

use std::net::SocketAddr;
use std::time::{Duration, Instant};

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use skep_admission::budget::id_of_network;
use skep_admission::fair_share::{ConnectionMeter, StrangerWork};
use skep_api::limits::LINGER_WAIT;
use skep_api::server::{ServerOptions, serve};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

use super::proxy::exchange;
use crate::harness::{Node, PASSWORD};

const HEALTH: &str = "GET /healthz HTTP/1.1\r\nhost: here\r\n\r\n";
const ENDLESS: &str = "PUT /dav/a/b HTTP/1.1\r\nhost: here\r\ncontent-length: 999999999999\r\n\r\n";

/// Runs a test against a server that has room for this many connections.
async fn with_server(connections: usize, test: impl AsyncFnOnce(&Node, SocketAddr)) {
    let node = Node::start().await;
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has ports");
    let address = listener.local_addr().expect("it is bound");
    let options = ServerOptions { connections, ..ServerOptions::default() };
    let stop = CancellationToken::new();
    let server = tokio::spawn(serve(options, listener, None, node.app.clone(), stop.clone()));
    test(&node, address).await;
    stop.cancel();
    server.await.expect("the server stops");
    node.stop().await;
}

async fn connect(address: SocketAddr) -> TcpStream {
    TcpStream::connect(address).await.expect("it listens")
}

async fn is_served(address: SocketAddr) -> bool {
    let mut stream = connect(address).await;
    stream.write_all(HEALTH.as_bytes()).await.is_ok() && stream.read_u8().await.is_ok()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_client_that_reads_only_after_its_last_byte_gets_each_refusal() {
    let admin =
        format!("authorization: Basic {}\r\n", STANDARD.encode(format!("admin:{PASSWORD}")));
    let long = format!("x-long: {}\r\n", "a".repeat(200_000));
    let body = "a".repeat(16 << 20);
    with_server(64, async |_node, address| {
        for (target, header, status) in [
            ("/dav/common-files/a", "", 401),
            ("/dav/common-files/missing/a", admin.as_str(), 409),
            ("/a/skep/files/common-files/a", "", 401),
            ("/a/user/ben", admin.as_str(), 413),
            ("/io/common-files/a", "", 403),
            ("/dav/common-files/a", long.as_str(), 431),
            ("/dav/common-files/a", "no colon\r\n", 400),
        ] {
            let length = body.len();
            let upload = format!(
                "PUT {target} HTTP/1.1\r\nhost: here\r\n{header}content-length: {length}\r\n\r\n\
                 {body}"
            );
            let head = exchange(&mut connect(address).await, &upload).await;
            assert!(head.starts_with(&format!("HTTP/1.1 {status}")), "{target}: {head}");
            assert!(head.contains("connection: close"), "{target}: {head}");
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_response_says_whether_its_connection_ends() {
    with_server(64, async |_node, address| {
        let mut stream = connect(address).await;
        let head = "PROPFIND /dav/ HTTP/1.1\r\nhost: here\r\ncontent-length: 4\r\n\r\n";
        let whole = exchange(&mut stream, &format!("{head}<a/>")).await;
        assert!(whole.starts_with("HTTP/1.1 401") && !whole.contains("close"), "{whole}");
        let early = exchange(&mut stream, head).await;
        assert!(
            early.starts_with("HTTP/1.1 401") && early.contains("connection: close"),
            "{early}"
        );
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lingering_connection_keeps_its_slot_and_ends_although_its_client_sends_on() {
    with_server(1, async |node, address| {
        let mut stream = connect(address).await;
        let begun = Instant::now();
        exchange(&mut stream, ENDLESS).await;
        assert_eq!(stream.read(&mut [0]).await.expect("it ends in order"), 0);
        assert!(!is_served(address).await || begun.elapsed() >= LINGER_WAIT);
        while stream.write_all(b"a").await.is_ok() {
            assert!(begun.elapsed() < 6 * LINGER_WAIT, "it still lingers");
            sleep(Duration::from_millis(50)).await;
        }
        assert!(begun.elapsed() >= LINGER_WAIT);
        node.eventually("a free slot", async || is_served(address).await).await;
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_network_beyond_its_share_has_few_bytes_discarded() {
    with_server(64, async |node, address| {
        let mut stream = connect(address).await;
        exchange(&mut stream, ENDLESS).await;
        let network = id_of_network(address.ip());
        ConnectionMeter::of_network(node.metadata.shares(), network, StrangerWork::Serving)
            .charge(Duration::from_secs(3_600));
        let body = vec![0; 64 << 20];
        let sent = tokio::time::timeout(Duration::from_secs(1), stream.write_all(&body)).await;
        assert!(!matches!(sent, Ok(Ok(()))), "the node has read it all");
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_refusal_over_http2_comes_first_and_its_reset_waits() {
    const HEADERS: u8 = 1;
    const RESET: u8 = 3;
    with_server(64, async |_node, address| {
        let mut stream = connect(address).await;
        let preface = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
        let put = |id: u8| {
            [&b"\0\0\x13\x01\x04\0\0\0"[..], &[id], b"\x02\x03PUT\x86\x04\x08/dav/a/b\x01\x01x"]
                .concat()
        };
        let begun = Instant::now();
        stream.write_all(&[preface.to_vec(), put(1), put(3)].concat()).await.expect("sent");
        // Only the second upload ends.
        stream.write_all(b"\0\0\x01\0\x01\0\0\0\x03a").await.expect("sent");
        let mut answered = Vec::new();
        let reset = loop {
            let mut header = [0; 9];
            stream.read_exact(&mut header).await.expect("a frame");
            let mut payload = vec![0; usize::from(u16::from_be_bytes([header[1], header[2]]))];
            stream.read_exact(&mut payload).await.expect("its payload");
            answered.extend((header[3] == HEADERS).then_some(header[8]));
            if header[3] == RESET {
                break header[8];
            }
        };
        answered.sort_unstable();
        assert_eq!((answered, reset), (vec![1, 3], 1));
        assert!(begun.elapsed() >= LINGER_WAIT);
    })
    .await;
}
