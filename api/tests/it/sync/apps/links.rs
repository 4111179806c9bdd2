//! Tests public links through the OCS API.

use proptest::sample::subsequence;
use proptest::strategy::{Strategy, ValueTree};
use proptest::test_runner::TestRunner;
use serde_json::json;

use super::{Phone, SHARES};
use crate::harness::Node;
use crate::people_fixtures::text_of;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_change_keeps_the_protections_that_it_does_not_name() {
    let node = Node::start().await;
    let ana = Phone::of(&node, "ana").await;
    ana.expect(201, "MKCOL ~/d", "").await;
    let form = "path=/d/&shareType=3&password=long+secret&expireDate=2999-01-02&hideDownload=true";
    let mut link = ana.shares("POST", "", form).await;
    assert_eq!(link["path"], "/d");
    assert_eq!(link["expiration"], "2999-01-02 00:00:00");
    assert_eq!(link["hide_download"], 1);
    let number = format!("/{}", text_of(&link["id"]).parse::<i32>().unwrap());
    let change = json!({"permissions": 15, "password": link["password"], "note": "Hello"});
    link["permissions"] = json!(5);
    link["note"] = json!("Hello");
    assert_eq!(ana.shares("PUT", &number, &change.to_string()).await, link);
    let hash = text_of(&link["token"]);
    let sign_in = json!({"AuthInfo": {"password": "long secret"}}).to_string();
    let site = [("x-pydio-minisite", hash.as_str())];
    assert_eq!(node.visit("POST", "/a/frontend/session", &site, &sign_in).await.status, 200);
    for rest in [number.as_str(), "", "?path=d&reshares=true", "?path=/&subfiles=true"] {
        assert_eq!(ana.shares("GET", rest, "").await, json!([link]), "{rest}");
    }
    assert_eq!(ana.shares("GET", "?shared_with_me=true", "").await, json!([]));
    let opened = ana.shares("PUT", &number, "password=&expireDate=").await;
    assert!(opened["password"].is_null() && opened["expiration"].is_null(), "{opened}");
    ana.shares("DELETE", &number, "").await;
    assert_eq!(node.visit("GET", &format!("/public/{hash}"), &[], "").await.status, 404);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_its_owner_sees_a_link() {
    let node = Node::start().await;
    let ana = Phone::of(&node, "ana").await;
    let bob = Phone::of(&node, "bob").await;
    ana.expect(201, "PUT ~/common-files/f", "x").await;
    let link = ana.shares("POST", "?shareType=3&path=common-files/f", "").await;
    assert_eq!(ana.property("common-files/f", "oc:share-types").await, "3");
    assert_eq!(bob.property("common-files/f", "oc:share-types").await, "");
    assert_eq!(bob.shares("GET", "?path=common-files/f", "").await, json!([]));
    for method in ["GET", "PUT", "DELETE"] {
        bob.expect(404, &format!("{method} {SHARES}/{}", text_of(&link["id"])), "").await;
    }
    let create = format!("POST {SHARES}?path=common-files/f");
    ana.expect(400, &create, "shareType=0&shareWith=bob").await;
    ana.expect(400, &format!("{create}&shareType=3"), "--part\r\npassword").await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn any_form_is_refused_or_gives_no_more_than_it_asks() {
    let node = Node::start().await;
    let ana = Phone::of(&node, "ana").await;
    ana.expect(201, "MKCOL ~/d", "").await;
    let fields = vec![
        "permissions=4",
        "publicUpload=TRUE",
        "hideDownload=1",
        r#"attributes=[{"key":"download","value":false}]"#,
        "attributes=[[",
        "expireDate=2999-12-31T10:00:00",
        "expireDate=1970-01-01",
        "expireDate=%FF-",
        "label=%3C%26",
        "=&%",
    ];
    let forms = subsequence(fields, 0..4);
    let mut runner = TestRunner::deterministic();
    for _ in 0..40 {
        let form = forms.new_tree(&mut runner).unwrap().current().join("&");
        let body = format!("shareType=3&path=d&{form}");
        let answer = ana.send(&format!("POST {SHARES}"), &[], &body).await;
        let has = |parts: &[&str]| parts.iter().any(|part| form.contains(part));
        let is_bad = has(&["[[", "1970", "%FF"]);
        assert_eq!(answer.status, if is_bad { 400 } else { 200 }, "{form}: {}", answer.text());
        let link = answer.json()["ocs"]["data"].take();
        if let Some(permissions) = link["permissions"].as_u64() {
            let may_download = permissions & 1 != 0 && link["hide_download"] == 0;
            assert_eq!(may_download, !has(&["=4", "ownload"]), "{form}");
            assert_eq!(permissions & 4 != 0, has(&["=4", "Upload"]), "{form}");
            assert_eq!(link["expiration"].is_string(), has(&["expire"]), "{form}");
        }
    }
    node.stop().await;
}
