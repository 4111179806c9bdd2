//! Tests who may change and end the holds of a locked bucket.

use serde_json::json;
use skep_placement::ids::DatasourceId;
use time::OffsetDateTime;
use time::format_description::well_known::Rfc3339;

use super::{Office, key_setup, request, texts_of};
use crate::harness::TestResponse;
use crate::people_fixtures::Person;

const DAY: u64 = 86_400;

/// Sends a request that asks for a lock if it creates a bucket, and always for the bypass.
async fn send(office: &Office, who: &Person, call: &str, body: &str) -> TestResponse {
    let (method, address) = call.split_once(' ').expect("a method and an address");
    let mut sent = request(&who.token, method, address, body);
    let lock = (call == "PUT /vault").then_some("x-amz-bucket-object-lock-enabled");
    for name in
        ["amz-sdk-invocation-id", "x-amz-bypass-governance-retention"].into_iter().chain(lock)
    {
        sent.headers_mut().insert(name, "true".parse().expect("a value"));
    }
    office.node.send(sent).await
}

async fn expect(office: &Office, who: &Person, call: &str, body: &str, status: u16) {
    let answer = send(office, who, call, body).await;
    assert_eq!(answer.status, status, "{}: {call} {body}: {}", who.login, answer.text());
}

fn retention(office: &Office, mode: &str, days: u64) -> String {
    let seconds = (office.node.clock.micros() / 1_000_000 + days * DAY).cast_signed();
    let date = OffsetDateTime::from_unix_timestamp(seconds)
        .expect("a date")
        .format(&Rfc3339)
        .expect("a date");
    format!("<Retention><Mode>{mode}</Mode><RetainUntilDate>{date}</RetainUntilDate></Retention>")
}

/// Writes a version as Ana, and returns its address.
async fn write(office: &Office, key: &str) -> String {
    let written = send(office, &office.ana, &format!("PUT /vault/{key}"), "kept").await;
    format!("/vault/{key}?versionId={}", written.header("x-amz-version-id"))
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nobody_ends_compliance_and_only_administrators_end_other_holds() {
    let mut office = key_setup::start().await;
    for line in ["ana app password vault", "admin root password vault"] {
        key_setup::set_up(&office, line).await.unwrap();
    }
    let Office { node, admin, ana, bob } = &office;
    expect(&office, ana, "PUT /vault", "", 403).await;
    expect(&office, admin, "PUT /vault", "", 200).await;
    let limit = json!({"Attributes": json!({"S3_RETENTION_DAYS_MAX": 10}).to_string()});
    node.call_as(admin, "PUT", "/a/workspace/vault", limit).await;
    check_weaker_holds(&office).await;

    let held = write(&office, "held").await;
    let retain = format!("PUT {held}&retention");
    for (who, mode, days, status) in [
        (bob, "COMPLIANCE", 1, 403),
        (ana, "COMPLIANCE", 0, 400),
        (ana, "COMPLIANCE", 11, 403),
        (ana, "COMPLIANCE", 1, 200),
        (ana, "COMPLIANCE", 9, 200),
        (admin, "COMPLIANCE", 8, 403),
        (admin, "GOVERNANCE", 10, 403),
    ] {
        expect(&office, who, &retain, &retention(&office, mode, days), status).await;
    }
    check_damaged_bodies(&office, &held).await;
    expect(&office, admin, &retain, "<Retention/>", 403).await;
    expect(&office, admin, &format!("DELETE {held}"), "", 403).await;
    expect(&office, admin, "DELETE /vault", "", 409).await;
    assert_eq!(office.dav(admin, "DELETE", "vault/held", "").await.status, 403);
    assert_eq!(node.status_as(admin, "DELETE", "/a/workspace/vault", json!({})).await, 403);
    let elsewhere = json!({"RootNodes": {"r": {"Path": "pydiods1/elsewhere"}}});
    assert_eq!(node.status_as(admin, "PUT", "/a/workspace/vault", elsewhere).await, 403);

    let expiry = "<LifecycleConfiguration><Rule><Status>Enabled</Status><Filter/>\
                  <NoncurrentVersionExpiration><NoncurrentDays>1</NoncurrentDays>\
                  </NoncurrentVersionExpiration><Expiration><Days>1</Days></Expiration>\
                  </Rule></LifecycleConfiguration>";
    expect(&office, ana, "DELETE /vault/held", "", 204).await;
    expect(&office, admin, "PUT /vault?lifecycle", expiry, 200).await;
    for (days, status) in [(8, 200), (2, 404)] {
        office.node.skip_seconds(days * DAY).await;
        office.admin.token = office.node.token().await;
        office.node.metadata.expire_objects().await;
        expect(&office, &office.admin, &format!("GET {held}"), "", status).await;
    }
    office.node.metadata.expire_objects().await;
    expect(&office, &office.admin, "DELETE /vault", "", 204).await;
    office.node.stop().await;
}

async fn check_weaker_holds(office: &Office) {
    let Office { node, admin, ana, .. } = office;
    let version = write(office, "governed").await;
    let delete = format!("DELETE {version}");
    let retain = format!("PUT {version}&retention");
    let legal = format!("PUT {version}&legal-hold");
    let [on, off] = ["ON", "OFF"].map(|it| format!("<LegalHold><Status>{it}</Status></LegalHold>"));
    let [short, long] = [1, 2].map(|days| retention(office, "GOVERNANCE", days));
    for (who, call, body, status) in [
        (ana, &retain, long.as_str(), 200),
        (ana, &retain, short.as_str(), 403),
        (admin, &retain, short.as_str(), 200),
        (ana, &legal, on.as_str(), 200),
        (admin, &delete, "", 403),
        (ana, &legal, off.as_str(), 403),
        (admin, &legal, off.as_str(), 200),
        (ana, &delete, "", 403),
        (admin, &delete, "", 204),
    ] {
        expect(office, who, call, body, status).await;
    }
    let bucket = node
        .metadata
        .system_stale()
        .workspace_by_slug("vault")
        .expect("a bucket")
        .expect("a bucket");
    let lines = format!("{:?}", node.audit(DatasourceId(bucket.roots[0].datasource).into()).await);
    let id = version.rsplit('=').next().expect("an id");
    for said in ["GOVERNANCE until", "legal hold off", "bypassing GOVERNANCE"] {
        assert!(lines.contains(&format!("version {id}; {said}")), "{said}: {lines}");
    }
}

/// Cuts each byte out of a valid retention in turn. None of these bodies may change anything.
async fn check_damaged_bodies(office: &Office, version: &str) {
    let show = format!("GET {version}&retention");
    let before = send(office, &office.ana, &show, "").await.text();
    let whole = retention(office, "COMPLIANCE", 10);
    for at in 0..whole.len() {
        let mut body = whole.clone();
        body.remove(at);
        let answer = send(office, &office.ana, &format!("PUT {version}&retention"), &body).await;
        assert_eq!(texts_of(&answer, "Code"), ["MalformedXML"], "{body}");
    }
    assert_eq!(send(office, &office.ana, &show, "").await.text(), before, "the hold has changed");
}
