//! Tests the boundaries between the protocols, and the headers that all of them share.

use std::collections::BTreeSet;

use axum::body::Body;

use crate::harness::Node;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_path_reaches_its_protocol_and_states_its_length() {
    let node = Node::start().await;
    for (path, status, kind) in [
        ("/a", 404, "json"),
        ("/a/", 404, "html"),
        ("/a/absent?x=1", 404, "json"),
        ("/a/tree/stats", 405, "json"),
        ("/a/tree/stat/", 200, "json"),
        ("/a/tree/stat/common%2Dfiles", 200, "json"),
        ("/a/tree/stat/common-files?other=1", 200, "json"),
        ("/a/tree/stat/%ff", 400, "json"),
        ("/absent", 404, "html"),
        ("/dav/common-files/absent", 404, "plain"),
        ("/davit", 404, "html"),
    ] {
        let got = node.dav("GET", path, &[], Body::empty()).await;
        assert!(got.header("content-type").contains(kind), "{path}: {}", got.text());
        let head = node.dav("HEAD", path, &[], Body::empty()).await;
        assert_eq!([got.status.as_u16(), head.status.as_u16()], [status; 2], "{path}");
        assert_eq!(got.header("content-length"), got.body.len().to_string(), "{path}");
        assert!(head.body.is_empty() && head.headers["content-length"] != "0", "{path}");
    }

    let form = [("content-type", "multipart/form-data; boundary=b")];
    for (path, is_s3) in [("/login", false), ("/dav/", false), ("/bucket", true), ("/a", true)] {
        let answer = node.dav("POST", path, &form, "--b--").await;
        assert_eq!(answer.headers.contains_key("x-amz-request-id"), is_s3, "{path}");
    }

    let mut ids = BTreeSet::new();
    for _ in 0..70 {
        let answer = node.dav("GET", "/healthz", &[], Body::empty()).await;
        assert!(ids.insert(answer.header("x-request-id").to_owned()), "an id was repeated");
    }
    node.stop().await;
}
