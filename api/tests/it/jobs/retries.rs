//! Tests that a retry with the same `Idempotency-Key` gets the answer of its first attempt.

use serde_json::json;

use crate::harness::Node;
use crate::harness::shortcuts::now;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_transfer_that_must_not_overwrite_is_answered_alike_twice() {
    let node = Node::start().await;
    let _worker = node.start_worker();
    node.write("common-files/a", "text").await;
    let past = format!("/dav/common-files@{}/a", now());
    for (method, from, to) in [
        ("COPY", past.as_str(), "/dav/common-files/past"),
        ("COPY", "/dav/common-files/a", "/dav/personal-files/copy"),
        ("MOVE", "/dav/common-files/a", "/dav/personal-files/moved"),
    ] {
        let headers = [("destination", to), ("overwrite", "F"), ("idempotency-key", to)];
        for attempt in 1..=2 {
            let answer = node.dav(method, from, &headers, "").await;
            assert_eq!(answer.status, 201, "{to}, attempt {attempt}: {}", answer.text());
        }
        assert_eq!(node.dav(method, "/dav/common-files/other", &headers, "").await.status, 422);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_job_that_failed_without_effect_runs_again() {
    let node = Node::start().await;
    let _worker = node.start_worker();
    node.write("common-files/a", &"a".repeat(10_000)).await;
    let headers = [("destination", "/dav/personal-files/a"), ("idempotency-key", "1")];
    for is_corrupt in [true, false] {
        node.chunks.corrupt_reads.store(is_corrupt, std::sync::atomic::Ordering::Relaxed);
        let answer = node.dav("MOVE", "/dav/common-files/a", &headers, "").await;
        assert_eq!(answer.status.is_success(), !is_corrupt, "{}", answer.text());
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_that_has_filled_the_quota_and_a_restore_can_be_repeated() {
    let node = Node::start().await;
    let quota = json!({"Attributes": {"skep:quota_bytes": "15000"}});
    assert_eq!(node.rest(&node.token().await, "PUT", "/a/user/admin", &quota).await.status, 200);
    let put = async |letter: &str, mtime: &str| {
        let headers =
            [("idempotency-key", "put"), ("content-length", "10000"), ("x-oc-mtime", mtime)];
        node.dav("PUT", "/dav/personal-files/a", &headers, letter.repeat(10_000)).await.status
    };
    assert_eq!(put("a", "1000").await, 201);
    assert_eq!(node.dav("DELETE", "/dav/personal-files/a", &[], "").await.status, 204);
    assert_eq!(
        [put("a", "1000").await, put("b", "1000").await, put("a", "2000").await],
        [201, 422, 422]
    );
    let nodes = json!({"Nodes": [{"Path": "personal-files/recycle_bin/a"}]});
    for _ in 0..2 {
        let answer = node
            .dav("POST", "/a/tree/restore", &[("idempotency-key", "back")], nodes.to_string())
            .await;
        assert_eq!(answer.status, 200, "{}", answer.text());
    }
    let nodes = json!({"Nodes": [{"Path": "personal-files/a"}, {"Path": "personal-files/none"}]});
    let partly = node.dav("POST", "/a/tree/delete", &[], nodes.to_string()).await;
    assert_eq!(partly.json()["Meta"]["done"], "1");
    node.stop().await;
}
