//! A save that asks for a change which Skep cannot make is refused, and not ignored.

use serde_json::{Value, json};

use crate::harness::Node;

const ROLE: &str = "/a/role/7c1f6f0e-3a52-4d0b-9a57-0d6c1c8e2b11";
const DATASOURCE: &str = "/a/config/datasource/personal";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_fixed_field_is_accepted_only_as_it_is() {
    let node = Node::start().await;
    let admin = node.admin().await;
    let ana = node.person("ana").await;
    node.call_as(&admin, "PUT", ROLE, json!({"Label": "Sales"})).await;
    for (method, path, field, value) in [
        ("PUT", "/a/user/ana", "Login", json!("anna")),
        ("PUT", "/a/user/roles/ana", "Login", json!("anna")),
        ("PUT", ROLE, "Uuid", json!(ana.id)),
        ("POST", DATASOURCE, "Name", json!("homes")),
        ("POST", DATASOURCE, "StorageType", json!("S3")),
        ("POST", DATASOURCE, "EncryptionMode", json!("MASTER")),
        ("POST", DATASOURCE, "Disabled", json!(true)),
        ("POST", DATASOURCE, "Disabled", json!("true")),
        ("POST", DATASOURCE, "StorageType", json!(1)),
        ("PUT", "/a/user/ana", "Login", json!(1234)),
    ] {
        let shown = node.call_as(&admin, "GET", &path.replace("/roles", ""), Value::Null).await;
        let mut sent = shown.clone();
        sent[field] = value;
        let answer = node.rest(&admin.token, method, path, &sent).await;
        assert!(answer.status == 400 && answer.text().contains(field), "{path}: {}", answer.text());
        if !path.contains("/roles") {
            node.call_as(&admin, method, path, shown).await;
        }
    }
    node.call_as(&admin, "PUT", "/a/user/ana", json!({"Login": "Ana"})).await;
    node.call_as(&admin, "PUT", "/a/user/roles/ana", json!({"Login": "ana", "Roles": []})).await;
    for (method, path, unchanged) in [
        ("PUT", "/a/user/1234", json!({"Login": 1234})),
        ("PUT", "/a/user/1234", json!({"Login": 1234})),
        ("PUT", ROLE, json!({"Uuid": {}})),
        ("POST", DATASOURCE, json!({"Disabled": "false", "StorageType": "local", "Name": []})),
        ("POST", DATASOURCE, json!({"Disabled": 0, "StorageType": 0, "EncryptionMode": 0})),
    ] {
        node.call_as(&admin, method, path, unchanged).await;
    }
    let renamed = json!({"Login": "anna", "Uuid": ana.id});
    for who in [&admin, &ana] {
        let answer = node.rest(&who.token, "PUT", "/a/user/anna", &renamed).await;
        assert!(answer.status == 409 && answer.text().contains("its login"), "{}", answer.text());
    }
    node.stop().await;
}
