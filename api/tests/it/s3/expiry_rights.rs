//! Tests who may add lifecycle rules.

use serde_json::json;

use super::Office;
use super::key_setup::{set_up, signed};

async fn expire(office: &Office, key: &str, prefixes: &[&str]) -> u16 {
    let rule = |prefix: &&str| {
        format!(
            "<Rule><Status>Enabled</Status><Prefix>{prefix}</Prefix>\
             <Expiration><Days>1</Days></Expiration></Rule>"
        )
    };
    let rules: Vec<String> = prefixes.iter().map(rule).collect();
    let body = format!("<LifecycleConfiguration>{}</LifecycleConfiguration>", rules.concat());
    signed(office, key, "PUT /pics/?lifecycle", &body).await.status.as_u16()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restricted_user_adds_no_rule() {
    let office = Office::with_bucket().await;
    let Office { node, admin, ana, bob } = &office;
    set_up(&office, "ana other password other").await.unwrap();
    office.expect_s3(ana, "PUT pics/hr/pay x 200\nPUT other/hr/pay x 200").await;
    office.deny_in_bucket(bob, "other/hr").await;
    assert_eq!(expire(&office, "key-bob", &["a/", "b/"]).await, 200);
    office.deny_in_bucket(bob, "pics/hr").await;
    assert_eq!(expire(&office, "key-bob", &["a/", "hr/"]).await, 403);
    assert_eq!(expire(&office, "key-bob", &["a/", "b/"]).await, 200);
    assert_eq!(expire(&office, "key-bob", &["b/"]).await, 200);
    office.deny_in_bucket(admin, "pics/hr").await;
    assert_eq!(expire(&office, "key-admin", &["hr/"]).await, 200);

    for (bucket, status) in [("other", 200), ("pics", 403)] {
        let group = json!({"Uuid": bucket, "ResourceGroup": "rest", "Policies": [{
            "id": "rule", "effect": "deny", "subjects": ["user:ana"], "actions": ["DELETE"],
            "resources": [format!("s3:/{bucket}/<.*>/pay")],
        }]});
        node.call_as(admin, "PUT", "/a/policy", group).await;
        assert_eq!(expire(&office, "key-ana", &[bucket]).await, status, "{bucket}");
    }
    office.node.stop().await;
}
