//! Tests that downloads wait while the metadata cannot be read.

use axum::body::{Body, BodyDataStream, to_bytes};
use futures_util::StreamExt;
use skep_api::limits::METADATA_WAIT;
use skep_placement::ids::GroupId;
use tokio::time::timeout;

use crate::harness::{By, Node};

/// Starts a download, and then changes a right, so that a check of the download is due.
async fn start_download(node: &Node, path: &str) -> BodyDataStream {
    let token = node.token().await;
    node.mkdir("common-files/d").await;
    node.write("common-files/d/a", &"x".repeat(100_000)).await;
    let response = By::Token(&token).request("GET", path).open(node).await;
    assert_eq!(response.status(), 200, "the download starts");
    let link = node.create_link(&token, "common-files/d", &["Preview"]).await;
    let path = format!("/a/share/link/{}", link.uuid);
    let deleted = node.rest(&token, "DELETE", &path, &serde_json::Value::Null).await;
    assert_eq!(deleted.status, 200, "the rights change, so the download must check them again");
    response.into_body().into_data_stream()
}

#[tokio::test]
async fn a_download_sends_nothing_during_an_outage_and_then_continues() {
    for (path, group) in [
        ("/dav/common-files/d/a", GroupId::SYSTEM),
        ("/a/skep/archive?path=common-files/d/a", GroupId(1)),
    ] {
        let node = Node::start().await;
        let mut pieces = start_download(&node, path).await;
        let outage = node.stall(group).await;
        // Long enough for a read of the metadata to fail.
        assert!(timeout(METADATA_WAIT * 5 / 4, pieces.next()).await.is_err(), "{path}");
        drop(outage);
        let rest = to_bytes(Body::from_stream(pieces), usize::MAX).await.expect("it is complete");
        assert!(rest.len() >= 100_000, "{path}");
        node.stop().await;
    }
}
