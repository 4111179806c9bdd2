//! Tests that the audit log says what changed, by names and without secrets.

use serde_json::{Value, json};

use super::Office;
use crate::people_fixtures::text_of;

const COMMON: &str = "04040404-0404-0404-0404-040404040404";

/// Makes a call, and returns the subject of its line, followed by its changes.
async fn logged(office: &Office, call: &str, body: Value) -> Vec<String> {
    office.call(call, &body).await;
    let line = office.logs("+UserName:admin +Outcome:done").await[0].take();
    let said = line["Changes"].as_array().expect("a list").iter().map(|change| {
        ["Object", "Item", "Field", "Before", "After"].map(|name| text_of(&change[name])).join("|")
    });
    [text_of(&line["NodePath"])].into_iter().chain(said).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn accounts_grants_and_settings_have_their_values_before_and_after() {
    let office = Office::start().await;
    let put_bob = async |body: Value| logged(&office, "PUT /a/user/bob", body).await;
    put_bob(json!({"Attributes": {"email": "bob@example.org"}})).await;
    let other = json!({"Attributes": {"email": "eve@example.org", "profile": "admin"}});
    let expected =
        ["bob", "bob||email|bob@example.org|eve@example.org", "bob||profile|standard|admin"];
    assert_eq!(put_bob(other).await, expected);
    let found = office.logs("+MsgId:43 +eve@example.org").await;
    let detail = "before: email of bob = bob@example.org | profile of bob = standard; \
                  after: email of bob = eve@example.org | profile of bob = admin";
    assert_eq!(found[0]["Detail"], detail);

    let role = office.node.role(json!({"Label": "North"})).await;
    assert_eq!(put_bob(json!({"Roles": [{"Uuid": role}]})).await, ["bob", "bob||roles||North"]);
    office.expect(&office.admin, &[("MKCOL ~/d", 201)]).await;
    let row = json!({
        "RoleID": role, "WorkspaceID": COMMON, "NodeID": office.uuid("d").await,
        "Action": {"Name": "read", "Value": "1"},
    });
    let granted = logged(&office, "PUT /a/acl", row).await;
    assert_eq!(granted[0], "North in Common Files");
    assert!(granted[1].ends_with("/d|rights||read, download"), "{granted:?}");
    let story = office.logs(&format!("+Item:{}", office.uuid("d").await)).await;
    assert_eq!(story[0]["NodePath"], granted[0], "a grant belongs to its item's story");
    let deleted = logged(&office, &format!("DELETE /a/role/{role}"), Value::Null).await;
    assert_eq!(deleted[..2], ["North", "bob||roles|North|"]);

    let rules = logged(&office, "PUT /a/skep/share/rules", json!({"ForcePassword": true})).await;
    assert_eq!(rules, ["", "||links need a password|no|yes"]);
    let days = json!({"Days": 30, "Reads": "downloads"});
    let days = logged(&office, "PUT /a/skep/audit/settings", days).await;
    assert_eq!(days, ["", "||retention in days|90|30"]);
    let none = json!({"VersioningPolicyName": ""});
    let policy = logged(&office, "POST /a/config/datasource/personal", none).await.concat();
    assert!(policy.starts_with("personal") && !policy.contains("0000-"), "{policy}");
    let gone = logged(&office, "DELETE /a/user/bob", Value::Null).await;
    assert_eq!(gone[0], "bob");
    let id = format!("bob||id of the remaining files|{}|", office.bob.id);
    assert!(gone.contains(&id), "{gone:?}");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_secret_is_logged_and_no_long_value_hides_a_change() {
    let office = Office::start().await;
    for password in ["sesame at first", "sesame, later"] {
        let sent = json!({"Password": password, "Attributes": {"pin": password}});
        office.call("PUT /a/user/bob", &sent).await;
    }
    let line = office.logs("+MsgId:43").await[0].take();
    let replaced = "after: password of bob = replaced | attribute pin of bob = replaced";
    assert!(text_of(&line["Detail"]).ends_with(replaced), "{line}");
    office.expect(&office.admin, &[("PUT ~/a", 201)]).await;
    let link = json!({
        "ShareLink": {"RootNodes": [{"Path": "common-files/a"}], "Permissions": ["Download"]},
        "PasswordEnabled": true, "CreatePassword": "sesame for guests",
        "UpdateCustomHash": "sesame-in-the-address",
    });
    office.call("PUT /a/share/link", &link).await;
    let all = office.logs("+Outcome:done").await.to_string();
    assert!(!all.contains("sesame") && !all.contains("argon2"), "{all}");

    let role = office.node.role(json!({"Label": "North"})).await;
    let padding = (0..25).map(|number| (format!("{number:0>200}"), json!("x")));
    let sent = json!({"Attributes": Value::from_iter(padding), "Roles": [{"Uuid": role}]});
    let padded = logged(&office, "PUT /a/user/bob", sent).await;
    assert_eq!(padded[1], "bob||roles||North");
    assert_eq!(padded.last().expect("a change"), "||further changes||not listed");
    office.node.stop().await;
}
