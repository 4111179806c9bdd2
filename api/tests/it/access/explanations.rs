//! Tests the calls that explain why a user has or lacks a right, and who has access to an entry.

use serde_json::{Value, json};

use super::Office;
use crate::people_fixtures::{column, text_of};

const WHY: &str = "/a/skep/rights";
const WHO: &str = "/a/skep/rights/who";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_administrator_learns_which_grant_decides() {
    let office = Office::with(&["common-files/f/a.txt"]).await;
    let Office { node, admin, ana, bob } = &office;
    let role = node.role(json!({"Label": "Readers"})).await;
    node.set_roles(bob, &[&role]).await;
    office.set(&role, "read", "common-files/f").await;
    let question = json!({"Path": "common-files/f/a.txt", "UserLogin": "bob", "Action": "write"});
    let answer = node.call_as(admin, "POST", WHY, question.clone()).await;
    assert_eq!(
        (&answer["Allowed"], &answer["Rights"]),
        (&json!(false), &json!(["read", "download"]))
    );
    let reason = "The role Readers may read and download at common-files/f in Common Files";
    assert!(text_of(&answer["Summary"]).contains(reason), "{answer}");
    let own = node.call_as(bob, "POST", WHY, question.clone()).await.to_string();
    assert!(own.contains("may not see") && !own.contains("Readers"), "{own}");
    assert_eq!(node.status_as(ana, "POST", WHY, question).await, 403);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_learns_that_the_owners_rights_limit_a_cell_but_not_its_path() {
    let office = Office::with(&["common-files/f/a.txt"]).await;
    let Office { node, ana, bob, .. } = &office;
    let cell = office.share(&["common-files/f"], "rw").await;
    office.set(&ana.id, "read", "common-files").await;
    office.expect(bob, &format!("PUT {cell}/a.txt x 403")).await;
    let question = json!({"Path": format!("{cell}/a.txt"), "UserLogin": "bob", "Action": "write"});
    let own = node.call_as(bob, "POST", WHY, question.clone()).await.to_string();
    assert!(
        own.contains("who shared this may read and download") && !own.contains("Common"),
        "{own}"
    );
    let owners = node.call_as(ana, "POST", WHY, question).await.to_string();
    assert!(owners.contains("Common Files"), "{owners}");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_draft_is_tried_from_an_address_without_being_stored() {
    let office = Office::with(&["common-files/a.txt"]).await;
    let Office { node, admin, bob, .. } = &office;
    let condition = json!({"type": "CIDRCondition", "jsonOptions": r#"{"cidr":"10.0.0.0/8"}"#});
    let rule = json!({
        "id": "lab", "effect": "deny", "subjects": ["*"], "resources": ["acl"],
        "actions": ["read"], "conditions": {"RemoteAddress": condition},
    });
    let draft = json!({"Uuid": "lab", "Name": "Lab", "ResourceGroup": "acl", "Policies": [rule]});
    for (address, draft, allowed) in
        [("10.1.2.3", &draft, false), ("192.0.2.1", &draft, true), ("10.1.2.3", &Value::Null, true)]
    {
        let question = json!({"Path": "common-files/a.txt", "Address": address, "Draft": draft});
        assert_eq!(
            node.call_as(admin, "POST", WHY, question).await["Allowed"],
            allowed,
            "{address}"
        );
    }
    assert_eq!(
        node.status_as(bob, "POST", WHY, json!({"Path": "common-files/a.txt", "Draft": draft}))
            .await,
        403
    );
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_owner_sees_who_has_access_and_counts_those_hidden_from_her() {
    let office = Office::with(&["common-files/f"]).await;
    let Office { node, admin, ana, bob } = &office;
    let guest = node.external(bob, "guest").await;
    node.create_cell(&bob.token, "Private", &["common-files/f"], &[(&guest.id, "r")]).await;
    node.create_link(&ana.token, "common-files/f", &["Preview"]).await;
    let question = json!({"Path": office.share(&["common-files/f"], "r").await});
    let all = node.call_as(admin, "POST", WHO, question.clone()).await;
    assert_eq!(column(&all["People"], "/Login"), ["admin", "ana", "bob", "guest"]);
    let seen = node.call_as(ana, "POST", WHO, question.clone()).await;
    assert_eq!(column(&seen["People"], "/Login"), ["admin", "ana", "bob"]);
    assert_eq!((&seen["Hidden"], column(&seen["Links"], "/Uuid").len()), (&json!(1), 1));
    assert!(!seen.to_string().contains("Private"), "{seen}");
    assert_eq!(node.status_as(bob, "POST", WHO, question).await, 403);
    office.node.stop().await;
}
