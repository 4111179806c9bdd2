//! Tests that downloads wait while the metadata cannot be read.

use axum::body::{Body, BodyDataStream, to_bytes};
use futures_util::{FutureExt, StreamExt};
use http::Request;
use skep_metadata::wire::meta::v1::{Query, TotalsQuery, query};
use skep_placement::ids::GroupId;
use skep_raft::consensus::limits::WAITING_READERS_MAX;
use tokio::task::unconstrained;
use tokio::time::Instant;

use crate::harness::Node;

/// Starts a download, and then changes a right, so that a check of the download is due.
async fn start_download(node: &Node, path: &str) -> BodyDataStream {
    let token = node.token().await;
    node.mkdir("common-files/d").await;
    node.write("common-files/d/a", &"x".repeat(100_000)).await;
    let request = Request::get(path).header("authorization", format!("Bearer {token}"));
    let response = node.open(request.body(Body::empty()).expect("a request")).await;
    assert_eq!(response.status(), 200, "the download starts");
    let link = node.create_link(&token, "common-files/d", &["Preview"]).await;
    let path = format!("/a/share/link/{}", link.uuid);
    let deleted = node.rest(&token, "DELETE", &path, &serde_json::Value::Null).await;
    assert_eq!(deleted.status, 200, "the rights change, so the download must check them again");
    response.into_body().into_data_stream()
}

/// Fills a group's queue of readers. On a single thread, it stays full until the test yields.
fn overload(node: &Node, group: GroupId) {
    let deadline = Instant::now() + skep_api::limits::METADATA_WAIT;
    for _ in 0..WAITING_READERS_MAX {
        let totals = Query { what: Some(query::What::Totals(TotalsQuery {})), reach: None };
        let _queued = unconstrained(node.metadata.query(group, totals, deadline)).now_or_never();
    }
}

#[tokio::test]
async fn a_download_sends_nothing_during_an_outage_and_then_continues() {
    for (path, group) in [
        ("/dav/common-files/d/a", GroupId::SYSTEM),
        ("/a/skep/archive?path=common-files/d/a", GroupId(1)),
    ] {
        let node = Node::start().await;
        let mut pieces = start_download(&node, path).await;
        overload(&node, group);
        assert!(unconstrained(pieces.next()).now_or_never().is_none(), "{path}");
        let rest = to_bytes(Body::from_stream(pieces), usize::MAX).await.expect("it is complete");
        assert!(rest.len() >= 100_000, "{path}");
        node.stop().await;
    }
}
