//! Tests that restores and hand-overs treat a public bucket like a link.

use serde_json::{Value, json};
use skep_ports::error_code::ErrorCode;

use super::bucket_fixture::restore_of;
use super::key_setup::signed;
use super::{Office, request};
use crate::harness::now_micros;

async fn publish(office: &Office, key: &str) {
    let policy = json!({"Version": "2012-10-17", "Statement": [{
        "Effect": "Allow", "Principal": "*", "Action": "s3:GetObject",
        "Resource": "arn:aws:s3:::pics/*",
    }]});
    let answer = signed(office, key, "PUT /pics/?policy", &policy.to_string()).await;
    assert_eq!(answer.status, 204, "{}", answer.text());
}

async fn is_public(office: &Office) -> bool {
    office.node.send(request("", "GET", "/pics/d/a", "")).await.status == 200
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_asks_before_it_publishes() {
    let office = Office::with_bucket().await;
    office.expect_s3(&office.ana, "PUT pics/d/a x 200").await;
    let private = now_micros();
    office.expect_s3(&office.ana, "DELETE pics/d/a 204").await;
    publish(&office, "key-ana").await;
    for path in ["pics", "pics/d"] {
        let refusal = office.run_restore(restore_of(path, private)).await.unwrap_err();
        assert_eq!(refusal.code, ErrorCode::IntoShares, "{path}");
    }
    assert!(!is_public(&office).await);
    let mut consenting = restore_of("pics", private);
    consenting.point.into_shares = true;
    office.run_restore(consenting).await.unwrap();

    let public = now_micros();
    office.expect_s3(&office.ana, "DELETE pics/d/a 204").await;
    publish(&office, "key-ana").await;
    office.run_restore(restore_of("pics", public)).await.expect("the policy is the same");
    assert!(is_public(&office).await);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_policy_passes_to_an_heir_or_ends_for_good() {
    let office = Office::with_bucket().await;
    let Office { node, admin, ana, .. } = &office;
    office.expect_s3(ana, "PUT pics/d/a x 200").await;
    publish(&office, "key-ana").await;
    assert_eq!(office.bucket_status().await, "");
    let disabled = json!({"Attributes": {"locks": r#"["logout"]"#}});
    node.call_as(admin, "PUT", "/a/user/ana", disabled).await;
    assert!(office.bucket_status().await.contains("pics refuses all visitors"));
    let url = "/a/skep/user/ana/hand-over";
    let preview = node.call_as(admin, "GET", &format!("{url}?heir=bob"), Value::Null).await;
    assert_eq!(preview["Ended"][0]["Label"], "s3://pics", "{preview}");
    let done = node.call_as(admin, "POST", url, json!({"Heir": "bob", "KeepLinks": true})).await;
    assert_eq!(done["Kept"][0]["Label"], "s3://pics", "{done}");
    assert!(is_public(&office).await);

    node.call_as(admin, "POST", "/a/skep/user/bob/hand-over", json!({"End": true})).await;
    node.call_as(admin, "PUT", "/a/user/bob", json!({"Attributes": {"locks": "[]"}})).await;
    assert!(!is_public(&office).await);
    assert_eq!(office.sdk(admin, "GET /pics?policy", "").await.status, 404);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_heir_does_not_publish_what_the_author_was_denied() {
    let office = Office::with_bucket().await;
    let Office { node, admin, ana, .. } = &office;
    office.expect_s3(ana, "PUT pics/d/a x 200").await;
    publish(&office, "key-ana").await;
    office.deny_in_bucket(ana, "pics/d").await;
    let choice = json!({"Heir": "bob", "KeepLinks": true});
    let done = node.call_as(admin, "POST", "/a/skep/user/ana/hand-over", choice).await;
    assert_eq!(done["Ended"][0]["Reason"], "restricted", "{done}");
    assert!(!is_public(&office).await);
    office.node.stop().await;
}
