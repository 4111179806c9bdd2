//! Tests that a merge neither loses a content nor gives it new readers.

use serde_json::{Value, json};

use super::{OFFICE, Office, always, deny, when};

const VERSION: &str = "POST /a/skep/merge/version";

fn pair(source: &str, target: &str) -> Value {
    json!({"Path": format!("common-files/{source}"), "Target": format!("common-files/{target}")})
}

async fn can_merge(office: &Office, source: &str, target: &str) -> bool {
    let asked = json!({"Pairs": [pair(source, target)]});
    office.call("POST /a/skep/merge/check", &asked).await["CanMerge"][0] == true
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn items_with_access_of_their_own_are_not_merged() {
    for method in ["PUT", "MKCOL"] {
        let office = Office::start().await;
        let special = ["linked", "denied", "granted", "ruled", "tagged"];
        for name in special.into_iter().chain(["plain", "other"]) {
            office.expect(&office.admin, &[(&format!("{method} ~/{name}"), 201)]).await;
        }
        office.node.create_link(&office.admin.token, "common-files/linked", &["Download"]).await;
        for (name, action) in [("denied", "deny"), ("granted", "read"), ("granted", "write")] {
            let row = json!({
                "RoleID": office.bob.id, "WorkspaceID": "04040404-0404-0404-0404-040404040404",
                "NodeID": office.uuid(name).await, "Action": {"Name": action, "Value": "1"},
                "EvenOnFile": true,
            });
            office.call("PUT /a/acl", &row).await;
        }
        let ruled = format!("acl:{}", office.uuid("ruled").await);
        let mut ban = deny("user:bob", &ruled, "read", always());
        ban["EvenOnFile"] = json!(true);
        office.store(&ban).await;
        let secret = when("NodeMeta:usermeta-tags", "StringMatch", json!({"matches": "secret"}));
        let mut by_tag = deny("user:bob", "acl", "read", secret);
        by_tag["Uuid"] = json!("tags");
        office.store(&by_tag).await;
        let tag = json!({"Operation": "PUT", "MetaDatas": [{
            "NodeUuid": office.uuid("tagged").await,
            "Namespace": "usermeta-tags", "JsonValue": "\"secret\"",
        }]});
        office.call("PUT /a/user-meta/update", &tag).await;
        assert!(can_merge(&office, "plain", "other").await);
        for name in special {
            for (source, target) in [(name, "plain"), ("plain", name)] {
                assert!(!can_merge(&office, source, target).await, "{source} into {target}");
                let answer = office.attempt(VERSION, &pair(source, target)).await;
                assert!(answer.status.is_client_error(), "{source} into {target}");
            }
        }
        office.node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_version_is_added_only_to_the_file_that_was_seen() {
    let office = Office::start().await;
    let read = async |line: &str| office.send(OFFICE, &office.admin, line, "").await.text();
    let steps = [("PUT ~/old", 201), ("MKCOL ~/d", 201), ("MKCOL ~/e", 201)];
    office.expect(&office.admin, &steps).await;
    office.send(OFFICE, &office.admin, "PUT ~/new", "newer").await;
    let id = office.uuid("old").await;
    assert!(!can_merge(&office, "new", "d").await);
    for (source, target) in [("new", "d"), ("d", "e"), ("new", "missing"), ("old", "old")] {
        let answer = office.attempt(VERSION, &pair(source, target)).await;
        assert!(answer.status.is_client_error(), "{source} into {target}");
    }
    for field in ["IfMatch", "TargetIfMatch"] {
        let mut stale = pair("new", "old");
        stale[field] = json!("other");
        assert_eq!(office.attempt(VERSION, &stale).await.status, 412, "{field}");
    }
    assert_eq!(read("GET ~/old").await, "text");
    office.call(VERSION, &pair("new", "old")).await;
    assert_eq!([read("GET ~/old").await, read("GET ~/new").await], ["newer", "newer"]);
    assert_eq!(office.uuid("old").await, id);
    let many = json!({"Pairs": vec![pair("new", "old"); 101]});
    assert_eq!(office.attempt("POST /a/skep/merge/check", &many).await.status, 413);
    office.node.stop().await;
}
