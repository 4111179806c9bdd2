//! No call that gives access ignores a protection.

use serde_json::{Value, json};

use super::{Office, PLAN, PLANS, in_days};
use crate::shares::{cell_request, link_request};

/// Returns a body with one more field, whose path has dots between its names.
fn with_field(body: &Value, path: &str, value: Value) -> Value {
    let mut body = body.clone();
    *path.split('.').fold(&mut body, |object, name| &mut object[name]) = value;
    body
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_protection_at_the_wrong_place_is_refused_unless_it_is_empty() {
    let office = Office::open().await;
    let link = link_request(PLAN, &["Download"]);
    let cell = cell_request("Plans", &[PLANS], &[]);
    let token = json!({"Label": "script"});
    let document = json!({"Path": PLAN});
    let guest = json!({"Attributes": {"profile": "shared"}});
    let end = json!(in_days(1));
    let secret = json!("open sesame");
    let scopes = json!([format!("node:{}:r", office.uuid(PLANS).await)]);
    for (call, body, path, value, empty) in [
        ("PUT /a/share/link", &link, "ShareLink.CreatePassword", &secret, json!("")),
        ("PUT /a/share/link", &link, "create_password", &secret, json!(null)),
        ("PUT /a/share/link", &link, "PasswordRequired", &json!(true), json!(false)),
        ("PUT /a/share/link", &link, "ShareLink.TargetUsers.eva.AccessEnd", &end, json!("0")),
        ("PUT /a/share/cell", &cell, "AccessEnd", &end, json!(0)),
        ("PUT /a/share/cell", &cell, "Room.MaxDownloads", &json!("3"), json!("0")),
        ("POST /a/auth/token/personal", &token, "Scope", &scopes, json!([])),
        ("POST /a/auth/token/s3", &token, "AccessEnd", &end, json!(0)),
        ("POST /a/auth/token/document", &document, "Scopes", &scopes, json!([])),
        ("PUT /a/user/guest", &guest, "AccessEnd", &end, json!(0)),
    ] {
        let (method, url) = call.split_once(' ').expect("a method and a path");
        let sent = with_field(body, path, value.clone());
        let answer = office.node.rest(&office.ana.token, method, url, &sent).await;
        let text = answer.text();
        assert_eq!(answer.status, 400, "{call} {path}: {text}");
        assert!(text.contains("would protect nothing") && !text.contains("sesame"), "{text}");
        office.call(method, url, with_field(body, path, empty)).await;
    }
    let form = format!("shareType=3&path=/{PLAN}&MaxDownloads=3");
    let url = "/ocs/v2.php/apps/files_sharing/api/v1/shares";
    let text = office.send_with("POST", url, ("ocs-apirequest", "true"), &form).await.text();
    assert!(text.contains("would protect nothing"), "{text}");
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn answers_and_unknown_fields_can_be_sent_back() {
    let office = Office::open().await;
    let fields = json!({
        "PasswordRequired": true, "AccessStart": 1, "AccessEnd": in_days(1), "MaxDownloads": 3,
        "QuotaBytes": 9, "TargetUsers": {"Password": {}}, "RestrictToTargetUsers": true,
    });
    let link = office.link(PLANS, fields).await;
    office.call("PUT", "/a/share/link", json!({"ShareLink": link.card, "Newer": 1})).await;
    office.call("POST", "/a/auth/token/personal", json!({"Label": "a", "AutoRefresh": 600})).await;
    let listed = office.call("POST", "/a/auth/tokens", json!({})).await;
    for token in listed["Tokens"].as_array().expect("a list") {
        office.call("POST", "/a/auth/token/personal", token.clone()).await;
    }
    office.close().await;
}
