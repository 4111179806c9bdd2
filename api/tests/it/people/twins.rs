//! Tests that no new user group or role gets a name that looks like that of another.

use std::time::Duration;

use serde_json::{Value, json};
use skep_metadata::wire::meta::v1::identity_command::What;
use skep_metadata::wire::meta::v1::{
    Command, IdentityCommand, PutRole, PutUserGroup, RoleRecord, UserGroupRecord, command,
};
use skep_placement::ids::{GroupId, RecordId};
use tokio::time::Instant;

use crate::harness::Node;
use crate::people_fixtures::new_uuid;

const TWINS: [&str; 5] =
    ["büro nord", "Büro Nord ", "Büro\u{a0} Nord", "Büro Nord\u{200b}", "Ｂüro Nord"];

async fn put(node: &Node, path: &str, body: Value) -> (u16, String) {
    let answer = node.rest(&node.admin().await.token, "PUT", path, &body).await;
    (answer.status.as_u16(), answer.text())
}

fn group(id: &str, name: &str) -> Value {
    json!({"IsGroup": true, "Uuid": id, "GroupLabel": name})
}

/// Stores a user group and a role without the gateway's checks, and returns their ids.
async fn store(node: &Node, name: &str) -> [String; 2] {
    let ids = [new_uuid(), new_uuid()];
    let [group, role] = ids.each_ref().map(|id| id.parse::<RecordId>().expect("an id").0.to_vec());
    let group = UserGroupRecord { id: group.into(), name: name.to_owned(), ..Default::default() };
    let role = RoleRecord { id: role.into(), label: name.to_owned(), ..Default::default() };
    for what in [
        What::PutUserGroup(PutUserGroup { group: Some(group), changed_at_was: 0 }),
        What::PutRole(PutRole { role: Some(role), changed_at_was: 0 }),
    ] {
        let what = command::What::Identity(IdentityCommand { what: Some(what) });
        let command = Command { what: Some(what), ..Command::default() };
        let deadline = Instant::now() + Duration::from_secs(60);
        node.metadata.propose(GroupId::SYSTEM, command, deadline).await.expect("it is stored");
    }
    ids
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn neither_a_new_name_nor_a_rename_makes_a_twin() {
    let node = Node::start().await;
    let [first_group, first_role] = store(&node, "Büro Nord").await;
    let [other_group, other_role] = store(&node, "Other").await;
    for twin in TWINS {
        for (path, body) in [
            ("/a/user/x".to_owned(), group("", twin)),
            ("/a/user/x".to_owned(), group(&other_group, twin)),
            (format!("/a/role/{}", new_uuid()), json!({"Label": twin})),
            (format!("/a/role/{other_role}"), json!({"Label": twin})),
        ] {
            let (status, text) = put(&node, &path, body).await;
            assert!(status == 409 && text.contains("named Büro Nord,"), "{twin}: {status} {text}");
        }
    }
    let new_role = || format!("/a/role/{}", new_uuid());
    let inner = json!({"IsGroup": true, "GroupPath": "/Other", "GroupLabel": "Büro Nord"});
    for (path, body, status) in [
        (new_role(), json!({"Label": "Büro Nord"}), 409),
        (new_role(), json!({"Label": "Bu\u{308}ro Nord"}), 409),
        (new_role(), json!({"Label": "\u{200b}"}), 400),
        ("/a/user/x".to_owned(), group("", "\u{a0}"), 400),
        (new_role(), json!({"Label": "Büro Nord", "IsTeam": true}), 200),
        ("/a/user/x".to_owned(), inner, 200),
        ("/a/user/x".to_owned(), group(&first_group, "BÜRO NORD"), 200),
        (format!("/a/role/{first_role}"), json!({"Label": "BÜRO NORD"}), 200),
    ] {
        let (got, text) = put(&node, &path, body.clone()).await;
        assert_eq!(got, status, "{body}: {text}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn stored_twins_can_be_edited_and_renamed_apart() {
    let node = Node::start().await;
    store(&node, "Temps").await;
    let [twin_group, twin_role] = store(&node, "temps ").await;
    for (name, status) in [("temps ", 200), ("TEMPS", 409), ("Interns", 200)] {
        let mut edited = group(&twin_group, name);
        edited["KeepApart"] = json!(true);
        assert_eq!(put(&node, "/a/user/x", edited).await.0, status, "{name}");
        let edited = json!({"Label": name, "ForceOverride": true});
        assert_eq!(put(&node, &format!("/a/role/{twin_role}"), edited).await.0, status, "{name}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_connectors_mapping_makes_no_twin_and_keeps_a_stored_one() {
    let node = Node::start().await;
    let save = async |names: &[&str]| {
        let roles: Vec<_> = names.iter().map(|it| json!({"Group": "a", "Role": it})).collect();
        let settings = json!({"Url": "https://id.example.org", "ClientId": "skep", "Roles": roles});
        put(&node, "/a/skep/connectors/sso", json!({"Settings": settings})).await.0
    };
    let [namesake, _role] = store(&node, "Editors").await;
    // Only roles can be stored twice under the very same name.
    assert_eq!(put(&node, "/a/user/x", group(&namesake, "Writers")).await.0, 200);
    assert_eq!(save(&["editors"]).await, 409);
    assert_eq!(save(&["New", "new"]).await, 409);
    assert_eq!(save(&["Editors"]).await, 200);
    store(&node, "Editors").await;
    assert_eq!(save(&["Editors"]).await, 200);
    node.stop().await;
}
