//! Tests that the space which a bucket takes can be seen and freed.

use serde_json::{Value, json};

use super::Office;
use super::bucket_fixture::restore_of;
use crate::harness::now_micros;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_bucket_without_keys_loses_its_bin() {
    let office = Office::with_bucket().await;
    let Office { admin, ana, .. } = &office;
    office.expect_s3(ana, "PUT pics/old x 200").await;
    let before = now_micros();
    office.expect_s3(ana, "PUT pics/new x 200").await;
    office.run_restore(restore_of("pics", before)).await.unwrap();
    assert_eq!(office.sdk(admin, "DELETE /pics", "").await.status, 409);
    office.expect(ana, "GET pics/recycle_bin/new 200\nDELETE pics/old 204").await;
    assert_eq!(office.sdk(admin, "DELETE /pics", "").await.status, 204);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bytes_behind_a_marker_are_shown() {
    let office = Office::with_bucket().await;
    let Office { node, admin, ana, .. } = &office;
    office.enable_versioning().await;
    office.expect_s3(ana, "PUT pics/a 12345 200\nDELETE pics/a 204").await;
    assert_eq!(office.stat(ana, "pics").await["MetaStore"]["ws_quota_usage"], "5");
    assert_eq!(office.bucket_status().await, "");
    node.call_as(admin, "DELETE", "/a/workspace/pics", Value::Null).await;
    let status = office.bucket_status().await;
    assert!(status.contains("pics still holds 5 bytes"), "{status}");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_retention_beyond_a_century_needs_a_higher_limit() {
    let office = Office::with_bucket().await;
    let Office { node, admin, ana, .. } = &office;
    office.enable_versioning().await;
    let lock = "<ObjectLockConfiguration><ObjectLockEnabled>Enabled</ObjectLockEnabled>\
                </ObjectLockConfiguration>";
    assert_eq!(office.sdk(admin, "PUT /pics?object-lock", lock).await.status, 200);
    office.expect_s3(ana, "PUT pics/a x 200").await;
    let hold = "<Retention><Mode>COMPLIANCE</Mode>\
                <RetainUntilDate>2200-01-01T00:00:00Z</RetainUntilDate></Retention>";
    assert_eq!(office.sdk(ana, "PUT /pics/a?retention", hold).await.status, 403);
    assert!(office.bucket_status().await.contains("S3_RETENTION_DAYS_MAX"));
    let limit = json!({"Attributes": json!({"S3_RETENTION_DAYS_MAX": 99_000}).to_string()});
    node.call_as(admin, "PUT", "/a/workspace/pics", limit).await;
    assert_eq!(office.sdk(ana, "PUT /pics/a?retention", hold).await.status, 200);
    assert_eq!(office.bucket_status().await, "");
    office.node.stop().await;
}
