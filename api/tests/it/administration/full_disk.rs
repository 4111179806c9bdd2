//! Tests the requests that must still work when the data folder's disk is full.

use std::sync::atomic::{AtomicBool, Ordering};

use axum::body::Body;
use http::Request;
use serde_json::json;
use skep_raft::options::FreeSpace;

use crate::harness::Node;

/// A disk of 1 TiB that is either empty or nearly full.
#[derive(Default)]
pub(crate) struct FakeDisk {
    is_full: AtomicBool,
}

impl FreeSpace for FakeDisk {
    fn free_and_total(&self) -> Option<(u64, u64)> {
        Some((if self.is_full.load(Ordering::Relaxed) { 100 << 20 } else { 1 << 40 }, 1 << 40))
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_full_disk_still_serves_links_and_deletes_in_batches() {
    let node = Node::start().await;
    let token = node.token().await;
    assert_eq!(node.dav("MKCOL", "/dav/common-files/d", &[], "").await.status, 201);
    assert_eq!(node.dav("PUT", "/dav/common-files/d/a", &[], "text").await.status, 201);
    let link = node.create_link(&token, "common-files/d", &["Download"]).await;
    node.disk.is_full.store(true, Ordering::Relaxed);
    node.eventually("the measurement", async || node.metadata.room_bytes() == 0).await;
    assert_eq!(node.dav("MKCOL", "/dav/common-files/e", &[], "").await.status, 507);

    let visit = Request::get(format!("{}/dav/a", link.url)).body(Body::empty()).unwrap();
    assert_eq!(node.send(visit).await.text(), "text");
    let delete = json!({"Type": "DELETE", "Path": "common-files/d/a", "RemovePermanently": true});
    let batch = json!({"Operations": [delete]});
    assert_eq!(node.rest(&token, "POST", "/a/tree/batch", &batch).await.status, 200);
    node.stop().await;
}
