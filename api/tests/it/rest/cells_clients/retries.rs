//! After a failed upload, `cec` sends the rest of the file as a new one.

use std::io;

use axum::body::Body;
use bytes::Bytes;
use futures_util::stream;
use http::Request;
use serde_json::json;
use skep_ports::error_code::ErrorCode;

use super::{CEC, OLD_CEC, ok};
use crate::harness::{By, Node, TestResponse};

const FILE: &str = "/dav/common-files/f";

#[derive(Clone, Copy)]
struct Uploader<'a> {
    node: &'a Node,
    token: &'a str,
    agent: &'a str,
    name: &'a str,
}

impl Uploader<'_> {
    fn request(&self, length: usize, body: Body) -> Request<Body> {
        let uri = format!("/io/common-files/{}?x-id=PutObject", self.name);
        let request = By::Stranger.request("PUT", &uri).header("x-pydio-bearer", self.token);
        request
            .header("user-agent", self.agent)
            .header("content-length", &length.to_string())
            .body(body)
            .build()
    }

    async fn send(&self, length: usize, body: Body) -> TestResponse {
        self.node.send(self.request(length, body)).await
    }

    async fn put(&self, length: usize) -> u16 {
        self.send(length, "x".repeat(length).into()).await.status.as_u16()
    }

    async fn must_send_whole(&self, length: usize) {
        for rest in [length - 1, 0, 0] {
            assert_eq!(self.put(rest).await, 400, "{rest}");
        }
        assert_eq!(self.put(length).await, 200, "an upload of {length} bytes");
        assert_eq!(self.put(1).await, 200, "a success ends the failure");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_retry_stores_the_rest_of_a_file_over_the_quota() {
    let node = Node::start().await;
    let admin = node.admin().await;
    let bob = node.person("bob").await;
    let quota = json!({"Attributes": r#"{"QUOTA": "10000"}"#});
    ok(&node, CEC, "PUT /a/workspace/common-files", quota).await;
    let cec = Uploader { node: &node, token: &admin.token, agent: CEC, name: "f" };
    assert_eq!(cec.put(20_000).await, 403);
    for other in [
        Uploader { name: "g", ..cec },
        Uploader { agent: "rclone", ..cec },
        Uploader { token: &bob.token, ..cec },
    ] {
        assert_eq!(other.put(3).await, 200);
    }
    for _ in 0..3 {
        let refusal = cec.send(0, Body::empty()).await.text();
        assert!(refusal.contains(ErrorCode::QuotaExceeded.title()), "{refusal}");
        node.skip_seconds(35).await;
    }
    assert_eq!(node.dav("GET", FILE, &[], "").await.text(), "xxx");
    node.skip_seconds(35).await;
    assert_eq!(cec.put(0).await, 200);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_kind_of_failure_counts() {
    let node = Node::start().await;
    let admin = node.admin().await;
    let cec = Uploader { node: &node, token: &admin.token, agent: OLD_CEC, name: "f" };
    assert_eq!(Uploader { token: "expired", ..cec }.put(9_000).await, 403);
    cec.must_send_whole(9_000).await;

    let lock = "<lockinfo xmlns='DAV:'><lockscope><exclusive/></lockscope>\
                <locktype><write/></locktype></lockinfo>";
    let locked = node.dav("LOCK", FILE, &[], lock).await;
    assert_eq!(cec.put(100).await, 403);
    node.dav("UNLOCK", FILE, &[("lock-token", locked.header("lock-token"))], "").await;
    cec.must_send_whole(100).await;

    let broken = stream::iter([Ok(Bytes::from("x")), Err(io::Error::other("reset"))]);
    assert_eq!(cec.send(9_000, Body::from_stream(broken)).await.status, 400);
    cec.must_send_whole(9_000).await;

    // The node has not noticed that the client is gone, and later drops the request.
    let (reading, is_read) = tokio::sync::oneshot::channel();
    let silent = stream::once(async move {
        reading.send(()).expect("the test waits");
        std::future::pending::<io::Result<Bytes>>().await
    });
    let retry = async {
        is_read.await.expect("the body is read");
        cec.put(10).await
    };
    tokio::select! {
        answer = cec.send(9_000, Body::from_stream(silent)) => panic!("{answer:?}"),
        status = retry => assert_eq!(status, 400),
    }
    cec.must_send_whole(9_000).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_failure_and_its_end_count_on_other_nodes() {
    let node = Node::start().await;
    let admin = node.admin().await;
    let peer = node.peer();
    let cec = Uploader { node: &node, token: &admin.token, agent: CEC, name: "f" };
    let repaired = Uploader { name: "g", ..cec };
    assert_eq!(peer.send(repaired.request(9_000, "x".into())).await, 400);
    assert_eq!(peer.send(repaired.request(9_000, "x".repeat(9_000).into())).await, 200);
    assert_eq!(peer.send(cec.request(9_000, "x".into())).await, 400);
    node.eventually("the report", async || cec.put(1).await == 400).await;
    cec.must_send_whole(9_000).await;
    assert_eq!(repaired.put(1).await, 200);
    peer.stop().await;
    node.stop().await;
}
