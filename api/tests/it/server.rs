//! Tests the server over real connections, including graceful shutdown.

pub(crate) mod everyday_requests;
mod fair_shares;
mod held_memory;
mod languages;
mod lingering;
mod outages;
mod proxy;
mod routing;
mod unauthenticated;
pub(crate) mod upload_headers;
mod web;

use std::time::Duration;

use skep_api::server::{Drained, ServerOptions, serve};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};
use tokio_util::sync::CancellationToken;

use crate::harness::{Node, PASSWORD};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn in_flight_request_completes_during_shutdown() {
    use base64::Engine;
    let node = Node::start().await;
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has ports");
    let address = listener.local_addr().expect("it is bound");
    let stop = CancellationToken::new();
    let server = tokio::spawn(serve(
        ServerOptions::default(),
        listener,
        None,
        node.app.clone(),
        stop.clone(),
    ));
    let basic = base64::engine::general_purpose::STANDARD.encode(format!("admin:{PASSWORD}"));
    let mut client = TcpStream::connect(address).await.expect("it listens");
    let head = format!(
        "PUT /dav/common-files/slow HTTP/1.1\r\nhost: here\r\nauthorization: Basic {basic}\r\n\
         content-length: 10\r\nexpect: 100-continue\r\n\r\n"
    );
    client.write_all(head.as_bytes()).await.expect("sent");
    let mut go_on = [0; 25];
    client.read_exact(&mut go_on).await.expect("the server asks for the body");
    assert!(go_on.starts_with(b"HTTP/1.1 100"), "{}", String::from_utf8_lossy(&go_on));
    client.write_all(b"12345").await.expect("sent");
    stop.cancel();
    tokio::time::timeout(Duration::from_secs(10), async {
        while TcpStream::connect(address).await.is_ok() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    })
    .await
    .expect("no new connections are taken");
    client.write_all(b"67890").await.expect("sent");
    let mut answer = String::new();
    client.read_to_string(&mut answer).await.expect("answered and closed");
    assert!(answer.starts_with("HTTP/1.1 201"), "{answer}");
    assert_eq!(server.await.expect("the server stops"), Drained::All);
    let got = node.dav("GET", "/dav/common-files/slow", &[], axum::body::Body::empty()).await;
    assert_eq!(got.text(), "1234567890");
    node.stop().await;
}

/// The HTTP parser strips the fragment, which must not cause the parent folder to be deleted.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_target_with_a_fragment_is_refused() {
    use base64::Engine;
    let node = Node::start().await;
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has ports");
    let address = listener.local_addr().expect("it is bound");
    let stop = CancellationToken::new();
    let server = tokio::spawn(serve(
        ServerOptions::default(),
        listener,
        None,
        node.app.clone(),
        stop.clone(),
    ));
    assert_eq!(
        node.dav("MKCOL", "/dav/common-files/dir", &[], axum::body::Body::empty()).await.status,
        201
    );
    let basic = base64::engine::general_purpose::STANDARD.encode(format!("admin:{PASSWORD}"));
    for (target, status) in
        [("/dav/common-files/dir/#part", "400"), ("/dav/common-files/dir/", "204")]
    {
        let mut client = TcpStream::connect(address).await.expect("it listens");
        let head = format!(
            "DELETE {target} HTTP/1.1\r\nhost: here\r\nauthorization: Basic {basic}\r\n\
             connection: close\r\n\r\n"
        );
        client.write_all(head.as_bytes()).await.expect("sent");
        let mut answer = String::new();
        client.read_to_string(&mut answer).await.expect("answered and closed");
        assert!(answer.starts_with(&format!("HTTP/1.1 {status}")), "{target}: {answer}");
    }
    stop.cancel();
    assert_eq!(server.await.expect("the server stops"), Drained::All);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn client_that_connects_just_before_shutdown_is_served() {
    let node = Node::start().await;
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("loopback has ports");
    let address = listener.local_addr().expect("it is bound");
    let stop = CancellationToken::new();
    let server = tokio::spawn(serve(
        ServerOptions::default(),
        listener,
        None,
        node.app.clone(),
        stop.clone(),
    ));
    let request = b"GET /healthz HTTP/1.1\r\nhost: here\r\nconnection: close\r\n\r\n";
    let mut clients = [
        TcpStream::connect(address).await.expect("it listens"),
        TcpStream::connect(address).await.expect("it listens"),
    ];
    let mut answer = String::new();
    clients[1].write_all(request).await.expect("sent");
    clients[1].read_to_string(&mut answer).await.expect("answered and closed");
    // The second connection was answered. Connections are accepted in order, so the first one was
    // also accepted before the shutdown begins.
    stop.cancel();
    // A connection that meets a full or closing listener is retried only after a second, which is
    // all the time that the first client has. So give up on each probe early.
    let (pause, probe) = (Duration::from_millis(20), || TcpStream::connect(address));
    while !matches!(tokio::time::timeout(pause, probe()).await, Ok(Err(_))) {
        tokio::time::sleep(pause).await;
    }
    answer.clear();
    clients[0].write_all(request).await.expect("sent");
    clients[0].read_to_string(&mut answer).await.expect("answered and closed");
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    assert_eq!(server.await.expect("the server stops"), Drained::All);
    node.stop().await;
}
