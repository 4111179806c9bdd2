//! Tests that the preview of a hand-over names the heir's restrictions.

use serde_json::{Value, json};

use crate::sharing::{Office, PLAN};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_preview_names_what_binds_only_the_heir() {
    let office = Office::unspread().await;
    let eva = office.node.person("eva").await;
    office.cell(&[(&eva.id, "r")]).await;
    let preview = async || {
        let found =
            office.administer("GET", "/a/skep/user/ana/hand-over?heir=bob", Value::Null).await;
        assert_eq!(found["Kept"][0]["Label"], "Plans", "{found}");
        json!([found["HeirPolicies"], found["Narrowed"]])
    };
    let ban = async |name: &str, subjects: &[&str]| {
        let options = json!({"matches": "pdf$"}).to_string();
        let test = json!({"type": "StringMatchCondition", "jsonOptions": options});
        let rule = json!({
            "effect": "deny", "subjects": subjects, "resources": ["acl"], "actions": ["read"],
            "conditions": {"NodeMetaName": test},
        });
        let group = json!({"Name": name, "ResourceGroup": "acl", "Policies": [rule]});
        office.administer("PUT", "/a/policy", group).await;
    };
    office.write("personal-files/other.txt", "").await;
    office.deny(&office.bob, "personal-files/other.txt").await;
    ban("For both", &["user:ana", "user:bob"]).await;
    assert_eq!(preview().await, json!([null, null]));
    ban("No PDFs", &["user:bob"]).await;
    office.deny(&office.bob, PLAN).await;
    assert_eq!(preview().await, json!([["No PDFs"], ["Plans"]]));
    office.close().await;
}
