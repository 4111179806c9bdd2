//! Tests a versioned bucket together with rights, quotas and the other protocols.

use std::net::Ipv4Addr;

use serde_json::{Value, json};
use skep_api::auth::rights::Authorized;
use skep_api::request::context::RequestContext;
use skep_api::service::history::restore::RestorePoint;
use skep_api::service::history::restore::operator::OperatorRestore;
use skep_ports::error_code::ErrorCode;

use super::key_setup::{set_up, start};
use super::{Office, request, texts_of};
use crate::access::{acl_row, now};
use crate::harness::now_micros;
use crate::people_fixtures::{Person, text_of};

/// Returns the status of a `PutBucketVersioning`.
pub(super) async fn configure(office: &Office, who: &Person, bucket: &str, status: &str) -> u16 {
    let body =
        format!("<VersioningConfiguration><Status>{status}</Status></VersioningConfiguration>");
    let mut call = request(&who.token, "PUT", &format!("/{bucket}?versioning"), &body);
    call.headers_mut().insert("amz-sdk-invocation-id", "1".parse().expect("a header"));
    office.node.send(call).await.status.as_u16()
}

/// Sends Ana's request, and returns the key with the version that the answer names.
async fn version(office: &Office, method: &str, key: &str, body: &str) -> String {
    let answer = office.s3(&office.ana, method, key, body).await;
    assert!(answer.status.is_success(), "{}", answer.text());
    format!("{key}?versionId={}", answer.header("x-amz-version-id"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn old_versions_keep_their_rights_and_count_towards_the_quota() {
    let office = start().await;
    let Office { node, admin, ana, bob } = &office;
    for login in [&admin.login, &ana.login, &bob.login] {
        set_up(&office, &format!("{login} key-{login} password pics")).await.unwrap();
    }
    office.expect_s3(ana, "PUT pics/old 1 200\nPUT pics/old 2 200").await;
    assert_eq!(configure(&office, bob, "pics", "Enabled").await, 403);
    assert_eq!(configure(&office, admin, "common-files", "Enabled").await, 501);
    assert_eq!(configure(&office, admin, "pics", "Enabled").await, 200);
    let before = now();
    office.expect_s3(ana, "PUT pics/old 3 200").await;
    assert_eq!(office.s3(ana, "GET", "pics/old?versionId=null", "").await.text(), "2");
    let script = format!(
        "PUT pics/old 4 403
         DELETE pics/old 403
         MKCOL pics/new 403
         MOVE pics/old common-files/moved 403
         GET common-files/moved 404
         COPY pics@{before}/old pics/old 403
         GET pics@{before}/old 200"
    );
    office.expect(ana, &script).await;

    let all = node.call_as(admin, "POST", "/a/workspace", json!({})).await;
    let is_bucket = |it: &&Value| it["Slug"] == "pics";
    let mut workspace =
        all["Workspaces"].as_array().unwrap().iter().find(is_bucket).unwrap().clone();
    let deny = async |path: &str| {
        let row = acl_row(&bob.id, "deny", &text_of(&workspace["UUID"]), &office.id(path).await);
        node.call_as(admin, "PUT", "/a/acl", row).await;
    };
    let secret = version(&office, "PUT", "pics/secret", "1").await;
    deny("pics/secret").await;
    let marker = version(&office, "DELETE", "pics/secret", "").await;
    let earlier = version(&office, "PUT", "pics/d/f", "1").await;
    office.expect_s3(ana, "DELETE pics/d/f 204\nPUT pics/d/g 1 200").await;
    office.expect_s3(bob, &format!("GET {earlier} 200")).await;
    deny("pics/d").await;
    office
        .expect_s3(bob, &format!("GET {earlier} 404\nGET {secret} 404\nDELETE {marker} 204"))
        .await;
    let listed = office.s3(bob, "GET", "?versions&prefix=pics/", "").await;
    assert_eq!(texts_of(&listed, "Key"), ["pics/", "pics/old", "pics/old"]);
    office
        .expect_s3(ana, &format!("GET {marker} 405\nDELETE {marker} 204\nGET pics/secret 200"))
        .await;
    office.expect_s3(bob, "GET pics/secret 404").await;
    let marker = version(&office, "DELETE", "pics/d/g", "").await;
    office.expect_s3(ana, "DELETE pics/d/ 204").await;
    // A folder that Bob creates does not inherit the denial.
    office.expect_s3(bob, "PUT pics/d/h 200").await;
    office.expect_s3(ana, &format!("DELETE {marker} 403")).await;

    let mut attributes: Value = serde_json::from_str(&text_of(&workspace["Attributes"])).unwrap();
    attributes["QUOTA"] = json!("12");
    workspace["Attributes"] = json!(attributes.to_string());
    node.call_as(admin, "PUT", "/a/workspace/pics", workspace).await;
    let large = version(&office, "PUT", "pics/large", "123456").await;
    let script = format!(
        "DELETE pics/large 204\nPUT pics/next 123 403\nDELETE {large} 204\nPUT pics/next 123 200"
    );
    office.expect_s3(ana, &script).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn neither_a_dry_run_nor_a_cell_reports_a_change_that_the_bucket_refuses() {
    let office = start().await;
    let Office { node, admin, ana, bob } = &office;
    for login in [&admin.login, &ana.login] {
        set_up(&office, &format!("{login} key-{login} password pics")).await.unwrap();
    }
    office.expect_s3(ana, "PUT pics/d/old 1 200").await;
    let point = RestorePoint { at: now_micros(), into_shares: false };
    office.expect_s3(ana, "PUT pics/d/new 1 200").await;
    let dry_run = async || {
        let context = RequestContext::new("restore".into(), Ipv4Addr::LOCALHOST.into());
        let view = node.metadata.system_stale();
        let mut wanted = OperatorRestore::new("pics/d".parse().unwrap(), "", point);
        wanted.dry_run = true;
        let proof = Authorized::operator(&view).unwrap();
        let outcome = node.app.service().restore_as_operator(proof, &view, wanted, &context).await;
        outcome.map(|it| it.done.removed).map_err(|failure| failure.code)
    };
    assert_eq!(dry_run().await, Ok(1));
    assert_eq!(configure(&office, admin, "pics", "Enabled").await, 200);
    assert_eq!(dry_run().await, Err(ErrorCode::Forbidden));

    let cell = office.share(&["pics/d"], "rw").await;
    let shared = version(&office, "PUT", "pics/d/new", "2").await.replace("pics/d", &cell);
    office.expect_s3(bob, &format!("DELETE {shared} 403\nGET {shared} 200")).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_audit_log_has_a_buckets_rules_before_and_after() {
    let office = Office::with_bucket().await;
    let Office { node, admin, .. } = &office;
    office.enable_versioning().await;
    for days in [30, 1] {
        let rules = format!(
            "<LifecycleConfiguration><Rule><ID>old</ID><Status>Enabled</Status><Filter/>\
             <Expiration><Days>{days}</Days></Expiration></Rule></LifecycleConfiguration>"
        );
        assert_eq!(office.sdk(admin, "PUT /pics?lifecycle", &rules).await.status, 200);
    }
    let query = json!({"Query": "+Action:set-bucket-rules"});
    let lines = node.call_as(admin, "POST", "/a/log/audit", query).await["Logs"].take();
    let shorter = "before: rule old = enabled, expires after 30 days; \
                   after: rule old = enabled, expires after 1 days";
    assert_eq!(lines[0]["Detail"], shorter);
    assert_eq!(lines[2]["Detail"], "before: versioning = no; after: versioning = yes");
    assert!(text_of(&lines[2]["NodePath"]).starts_with("versioning of pics"), "{lines}");
    office.node.stop().await;
}
