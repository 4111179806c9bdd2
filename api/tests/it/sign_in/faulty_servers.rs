//! Tests outside servers that hang, or send endless or nonsensical answers. Each test plays the
//! server itself.

mod directory;
mod mail;

use std::sync::Arc;
use std::time::Duration;

use axum::body::Body;
use http::Request;
use serde_json::{Value, json};
use skep_ports::outside::{ExchangeFault, contain};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, TcpStream};

use crate::harness::{FakePort, Node};

const CONNECTOR: &str = "/a/skep/connectors/sso";

/// A node, and the socket of its outside server.
struct Stage {
    node: Node,
    port: Arc<FakePort>,
    server: TcpListener,
}

impl Stage {
    async fn start() -> Self {
        let port = Arc::new(FakePort::default());
        let server = TcpListener::bind("127.0.0.1:0").await.expect("a port");
        Self { node: Node::start_behind(Arc::clone(&port)).await, port, server }
    }

    fn url(&self, scheme: &str) -> String {
        format!("{scheme}://{}", self.server.local_addr().expect("an address"))
    }

    async fn put(&self, path: &str, body: Value) {
        self.node.call_as(&self.node.admin().await, "PUT", path, body).await;
    }

    async fn accept(&self) -> TcpStream {
        let accepted = tokio::time::timeout(Duration::from_secs(30), self.server.accept()).await;
        accepted.expect("the node calls").expect("a connection").0
    }

    /// Answers the first request of a connection, and waits until the node hangs up.
    async fn answer(&self, answer: &[u8]) {
        let mut socket = self.accept().await;
        socket.read_u8().await.expect("a request");
        let _hung_up = socket.write_all(answer).await;
        let _reset = socket.read_to_end(&mut Vec::new()).await;
    }

    fn warnings(&self) -> String {
        self.port
            .outages
            .warnings(&self.node.metadata.system_stale())
            .into_iter()
            .map(|it| it.text)
            .collect()
    }

    fn assert_warns(&self, why: &str) {
        assert!(self.warnings().contains(why), "{why} is not in {:?}", self.warnings());
    }
}

#[tokio::test]
async fn an_exchange_that_hangs_is_given_up() {
    let ended = contain::<()>(Duration::ZERO, Box::pin(std::future::pending())).await;
    assert!(matches!(ended, Err(ExchangeFault::TimedOut(_))), "{ended:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_faulty_provider_is_in_the_status_until_it_answers() {
    let stage = Stage::start().await;
    let url = stage.url("http");
    stage.put(CONNECTOR, json!({"Settings": {"Url": url, "ClientId": "skep"}})).await;
    let ok =
        |body: String| format!("HTTP/1.1 200 OK\r\ncontent-length: {}\r\n\r\n{body}", body.len());
    let good = json!({
        "issuer": url, "authorization_endpoint": url, "token_endpoint": url, "jwks_uri": url,
    });
    for (answer, why) in [
        ("  \r\n\r\n".to_owned(), "connector sso failed: cannot reach"),
        (ok("[".repeat(400_000)), "not as an OpenID provider"),
        (format!("HTTP/1.1 201 Endless\r\n\r\n{}", " ".repeat(1 << 20)), "status 201"),
        (ok(good.to_string()), ""),
    ] {
        let request = Request::get("/login/with/sso").header("host", "localhost");
        let begin = stage.node.send(request.body(Body::empty()).unwrap());
        tokio::join!(begin, stage.answer(answer.as_bytes()));
        stage.assert_warns(why);
    }
    assert_eq!(stage.warnings(), "");
    stage.node.stop().await;
}
