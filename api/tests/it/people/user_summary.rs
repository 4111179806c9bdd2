//! Tests what administrators learn about a user: storage, the order of roles, the last sign-in.

use serde_json::{Value, json};

use crate::harness::{Node, PASSWORD};
use crate::people_fixtures::{column, text_of};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_summary_has_the_storage_and_the_roles_in_their_order() {
    let node = Node::start().await;
    let admin = node.admin().await;
    node.user_group("/staff").await;
    let fields = json!({"GroupPath": "/staff", "Attributes": {"skep:quota_bytes": "900"}});
    let bob = node.person_with("bob", fields).await;
    let last = node.role(json!({"Label": "Last", "ForceOverride": true})).await;
    let plain = node.role(json!({"Label": "Plain"})).await;
    node.set_roles(&bob, &[&last, &plain]).await;
    let summary =
        async || node.call_as(&admin, "GET", "/a/skep/user/bob/summary", Value::Null).await;
    assert_eq!(column(&summary().await["Folders"], "/Bytes"), ["0"]);
    let file = json!({"Nodes": [{"Path": "personal-files/a", "Type": "LEAF"}]});
    node.call_as(&bob, "POST", "/a/tree/create", file).await;
    let written = node.rest(&bob.token, "PUT", "/dav/personal-files/b", &json!(12_345)).await;
    assert_eq!(written.status, 201);
    node.write("personal-files/other", "the administrator's file").await;
    let summary = summary().await;
    let sizes = ["/Bytes", "/Files", "/QuotaBytes"].map(|name| column(&summary["Folders"], name));
    assert_eq!(sizes.concat(), ["5", "2", "900"]);
    assert_eq!(column(&summary["Roles"], "/Label"), ["staff", "Plain", "bob", "Last"]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_last_sign_in_outlasts_its_session_and_an_edit() {
    let node = Node::start().await;
    let (admin, ana) = (node.admin().await, node.person("ana").await);
    let read = async |who| node.call_as(who, "GET", "/a/user/bob", Value::Null).await;
    let last = |user: &Value| text_of(&user["Attributes"]["skep:last_sign_in"]).parse::<u64>();
    node.session_of("bob").await;
    let before = read(&admin).await;
    node.skip_seconds(100).await;
    let credentials = json!({"type": "credentials", "login": "bob", "password": PASSWORD});
    let signed_in =
        node.rest("none", "POST", "/a/frontend/session", &json!({"AuthInfo": credentials})).await;
    assert_eq!(signed_in.status, 200, "{}", signed_in.text());
    node.call_as(&admin, "DELETE", "/a/skep/sessions?user=bob", Value::Null).await;
    // An edit that began before the sign-in neither fails nor undoes it.
    let mut attributes = before["Attributes"].clone();
    attributes["displayName"] = json!("Bob");
    node.call_as(&admin, "PUT", "/a/user/bob", json!({"Attributes": attributes})).await;
    assert!(last(&read(&admin).await).unwrap() >= last(&before).unwrap() + 100);
    assert_eq!(read(&ana).await["Attributes"]["skep:last_sign_in"], Value::Null);
    node.stop().await;
}
