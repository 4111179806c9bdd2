//! Tests the undo of a deletion whose implicit folders have gone since.

use serde_json::json;

use super::Office;
use crate::access::now;
use crate::access::past::undoing::undo;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_key_returns_alone_although_a_colleague_has_emptied_its_folder() {
    let office = Office::with_bucket().await;
    let Office { node, ana, bob, .. } = &office;
    let worker = node.start_worker();
    office.expect_s3(bob, "PUT pics/m/n/1 x 200").await;
    office.expect_s3(bob, "PUT pics/m/n/2 x 200").await;
    let since = now();
    assert_eq!(office.sdk(ana, "DELETE /pics/m/n/1", "").await.status, 204);
    assert_eq!(office.sdk(bob, "DELETE /pics/m/n/2", "").await.status, 204);
    let done = undo(&office, ana, json!({"Since": since})).await;
    assert_eq!(done["ConflictCount"], 0, "{done}");
    let listing = office.sdk(ana, "GET /pics?list-type=2", "").await.text();
    assert_eq!(listing.matches("<Key>").count(), 1, "{listing}");
    assert!(listing.contains("<Key>m/n/1</Key>"), "{listing}");
    worker.stop().await;
    office.node.stop().await;
}
