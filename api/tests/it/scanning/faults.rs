//! A scanner that is gone, hangs or talks nonsense keeps back only unscanned contents.

use std::sync::Arc;

use serde_json::json;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::Semaphore;
use tokio::task::JoinSet;

use super::clamd::{Clamd, MARKER};
use crate::harness::{FakePort, Node};
use crate::sign_in::smtp::report_skipped;

/// Starts a server that gives every client this answer, and then keeps the connection open.
async fn answering(servers: &mut JoinSet<()>, answer: Vec<u8>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("an address").to_string();
    servers.spawn(async move {
        let mut open = Vec::new();
        for _client in 0..500 {
            let (mut socket, _) = listener.accept().await.expect("a client");
            let _may_have_left = socket.write_all(&answer).await;
            open.push(socket);
        }
    });
    address
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_faulty_scanner_passes_nothing_and_stops_nothing_else() {
    let Some(clamd) = Clamd::finding(MARKER).await else { return };
    let port = Arc::new(FakePort::default());
    let node = Node::start_behind(Arc::clone(&port)).await;
    let warnings = || -> String {
        port.outages.warnings(&node.metadata.system_stale()).into_iter().map(|it| it.text).collect()
    };
    node.scan_with(&clamd).await;
    node.write("common-files/scanned", "text").await;
    assert!(node.read("common-files/scanned").await.is_ok());
    let mut servers = JoinSet::new();
    let answers = [&b"stream: ERROR\0"[..], b"OK\0", b"stream: OK \0", &[0xff; 9_000], b""];
    for answer in answers {
        let address = answering(&mut servers, answer.to_vec()).await;
        node.set_scanner(json!({"Address": address, "Force": true})).await;
        node.write("common-files/new", "text").await;
        let refusal = node.dav("GET", "/dav/common-files/new", &[], "").await;
        assert_eq!((refusal.status.as_u16(), refusal.header("retry-after")), (503, "10"));
        assert!(warnings().contains(&address) && !refusal.text().contains(&address));
        let desktop = [("user-agent", "mirall/3.7.3")];
        let synced = node.dav("GET", "/remote.php/webdav/common-files/new", &desktop, "").await;
        assert_eq!(synced.status, 502);
        assert_eq!(node.dav("GET", "/a/skep/archive?path=common-files", &[], "").await.status, 503);
        assert_eq!(node.dav("HEAD", "/dav/common-files/new", &[], "").await.status, 200);
        assert!(node.read("common-files/scanned").await.is_ok());
    }

    // The background scan has kept its place.
    let address = answering(&mut servers, b"nonsense\0".to_vec()).await;
    node.set_scanner(json!({"Address": address, "Force": true})).await;
    assert!(node.scan_status().await["Error"].to_string().contains("nonsense"));
    node.write("common-files/marked", MARKER).await;
    let reads = || node.chunks.reads.load(std::sync::atomic::Ordering::Relaxed);
    let before = reads();
    let worker = node.start_worker();
    node.eventually("a failed scan", async || reads() > before + 12).await;
    node.scan_with(&clamd).await;
    node.wait_for_findings(1).await;
    node.eventually("the end of the warning", async || warnings().is_empty()).await;
    assert!(node.read("common-files/new").await.is_ok());
    worker.stop().await;
    node.stop().await;
}

/// Answers a question at once, and calls a large content clean once it gets a permit.
async fn answer_slowly(socket: TcpStream, permits: Arc<Semaphore>) -> std::io::Result<()> {
    let mut socket = BufReader::new(socket);
    let mut command = Vec::new();
    socket.read_until(0, &mut command).await?;
    if command != b"zINSTREAM\0" {
        return socket.write_all(b"PONG\0").await;
    }
    let mut bytes = Vec::new();
    while let length @ 1.. = socket.read_u32().await? {
        (&mut socket).take(length.into()).read_to_end(&mut bytes).await?;
    }
    if bytes.len() > 1 << 20 {
        permits.acquire().await.expect("it is open").forget();
    }
    socket.write_all(b"stream: OK\0").await
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_scan_of_a_large_file_goes_on_after_its_reader_is_put_off() {
    const PIECE: usize = 2 << 20;
    if std::env::var_os("SKEP_LONG").is_none() {
        return report_skipped("the scan of a large file is slow: `cargo xtask test --long`");
    }
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a port");
    let address = listener.local_addr().expect("an address").to_string();
    let permits = Arc::new(Semaphore::new(0));
    let shared = Arc::clone(&permits);
    let mut server = JoinSet::new();
    server.spawn(async move {
        let mut clients = JoinSet::new();
        for _client in 0..500 {
            let (socket, _) = listener.accept().await.expect("a client");
            clients.spawn(answer_slowly(socket, Arc::clone(&shared)));
        }
    });
    let node = Node::start().await;
    let settings = json!({
        "Enabled": true, "Address": address, "MaxBytes": PIECE, "RefuseUnscannable": false,
        "Force": true
    });
    node.set_scanner(settings).await;
    node.write("common-files/large", &"x".repeat(PIECE + 1)).await;

    let refusal = node.dav("GET", "/dav/common-files/large", &[], "").await;
    assert_eq!((refusal.status.as_u16(), refusal.header("retry-after")), (503, "10"));
    assert!(refusal.text().contains("still being scanned"), "{}", refusal.text());
    permits.add_permits(3);
    node.eventually("the whole file and both pieces", async || permits.available_permits() == 0)
        .await;
    assert!(node.read("common-files/large").await.is_ok(), "no further scan is needed");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bad_settings_are_refused_and_leave_scanning_off() {
    let node = Node::start().await;
    let mut servers = JoinSet::new();
    let other = answering(&mut servers, b"220 a mail server\0".to_vec()).await;
    for (settings, reason) in [
        (json!({"Enabled": true}), "HOST:PORT"),
        (json!({"Address": "tcp://localhost:3310"}), "HOST:PORT"),
        (json!({"Address": "localhost:0"}), "HOST:PORT"),
        (json!({"Address": "run/clamd.ctl"}), "whole path"),
        (json!({"Address": "/x".repeat(60)}), "whole path"),
        (json!({"MaxBytes": 0}), "MaxBytes"),
        (json!({"ExemptDatasources": ["misspelt"]}), "misspelt"),
        (json!({"Enabled": true, "Address": other}), "a mail server"),
    ] {
        let answer = node.scanner("PUT", "", settings).await;
        assert!(answer.status.is_client_error() && answer.text().contains(reason), "{answer:?}");
    }
    for id in ["1", "1-1", "99-1", "x-y"] {
        assert_eq!(node.release(id).await, 404, "{id}");
    }
    assert_eq!(node.scan_status().await["Enabled"], false);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nothing_unscanned_reaches_a_datasource_that_is_not_scanned() {
    let Some(clamd) = Clamd::finding(MARKER).await else { return };
    let node = Node::start().await;
    let mut servers = JoinSet::new();
    let address = answering(&mut servers, b"nonsense\0".to_vec()).await;
    let exempt = ["personal"];
    let settings =
        json!({"Enabled": true, "Address": address, "ExemptDatasources": exempt, "Force": true});
    node.set_scanner(settings).await;
    node.write("common-files/marked", MARKER).await;
    let worker = node.start_worker();
    let target = [("destination", "/dav/personal-files/copy")];
    let copy = async || node.dav("COPY", "/dav/common-files/marked", &target, "").await.status;
    let read = async || node.dav("GET", "/dav/personal-files/copy", &[], "").await.status;
    assert!(copy().await.is_server_error());
    assert_eq!(read().await, 404);
    node.scan_with(&clamd).await;
    assert_eq!(copy().await, 201);
    assert_eq!(read().await, 403);
    worker.stop().await;
    node.stop().await;
}
