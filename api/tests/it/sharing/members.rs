//! The members of a cell, and who may see the cell's settings (its card).

use serde_json::{Value, json};

use super::{Office, PLANS, card_path, changed, without_revision};
use crate::people_fixtures::new_uuid;
use crate::shares::{TestShare, cell_request, member};

fn members_path(cell: &TestShare) -> String {
    format!("/a/skep/share/cell/{}/members", cell.uuid)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_exclusion_overrides_team_membership_and_survives_a_save_by_an_old_client() {
    let office = Office::open().await;
    let team = office.node.team(&office.ana, "Site", &[&office.bob]).await;
    let cell = office.cell(&[(&team, "rw")]).await;
    assert_eq!(office.on_plan(&office.bob, "PUT", &cell).await, 204);
    for _twice in 0..2 {
        let card =
            office.call("PATCH", &members_path(&cell), json!({"remove": [office.bob.id]})).await;
        assert_eq!(card["Excluded"][0]["Left"], false);
    }
    office.call("PUT", "/a/share/cell", json!({"Room": without_revision(&cell.card)})).await;
    assert_eq!(office.on_plan(&office.bob, "GET", &cell).await, 404);
    assert_eq!(office.send(&office.bob, "GET", &card_path(&cell)).await.status, 404);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_who_left_is_out_until_named_again() {
    let office = Office::open().await;
    let cell = office.cell(&[("ROOT_GROUP", "r")]).await;
    let leave = format!("/a/skep/share/cell/{}/leave", cell.uuid);
    assert_eq!(office.send(&office.ana, "POST", &leave).await.status, 403);
    assert_eq!(office.send(&office.bob, "POST", &leave).await.status, 200);
    assert_eq!(office.on_plan(&office.bob, "GET", &cell).await, 404);
    let card = office.call("GET", &card_path(&cell), Value::Null).await;
    assert_eq!(card["Excluded"][0]["Left"], true);
    office.call("PATCH", &members_path(&cell), json!({"Add": [member(&office.bob.id, "r")]})).await;
    assert_eq!(office.on_plan(&office.bob, "GET", &cell).await, 200);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn removing_a_team_that_is_no_member_does_not_seem_to_shut_its_people_out() {
    let office = Office::open().await;
    let team = office.node.team(&office.ana, "Site", &[&office.bob]).await;
    let path = members_path(&office.cell(&[("ROOT_GROUP", "r")]).await);
    let removal = json!({"Remove": [team]});
    assert_eq!(office.node.status_as(&office.ana, "PATCH", &path, removal).await, 404);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_outdated_member_list_is_refused() {
    let office = Office::open().await;
    let cell = office.cell(&[(&office.bob.id, "r")]).await;
    let read = office.send(&office.ana, "GET", &card_path(&cell)).await;
    office.call("PATCH", &members_path(&cell), json!({"Remove": [office.bob.id]})).await;
    let old = json!({"Room": read.json()}).to_string();
    let saved =
        office.send_with("PUT", "/a/share/cell", ("if-match", read.header("etag")), &old).await;
    assert_eq!(saved.status, 412);
    assert_eq!(office.on_plan(&office.bob, "GET", &cell).await, 404);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn editing_a_card_gives_neither_files_nor_members() {
    let office = Office::open().await;
    let (cell, bob) = (office.cell(&[]).await, &office.bob);
    office.show(&cell, bob, &["READ", "WRITE"]).await;
    let card = office.send(bob, "GET", &card_path(&cell)).await.json();
    for (fields, status) in [
        (json!({"Description": "by Bob"}), 200),
        (json!({"ACLs": {&bob.id: member(&bob.id, "r")}}), 403),
        (json!({"AccessEnd": 1_000}), 403),
    ] {
        let request = json!({"Room": changed(&without_revision(&card), &fields)});
        assert_eq!(office.node.status_as(bob, "PUT", "/a/share/cell", request).await, status);
    }
    let add = json!({"Add": [member(&bob.id, "r")]});
    assert_eq!(office.node.status_as(bob, "PATCH", &members_path(&cell), add).await, 403);
    let rules = json!({"Uuid": cell.uuid, "Policies": []});
    assert_eq!(office.node.status_as(bob, "PUT", "/a/share/policies", rules).await, 403);
    assert_eq!(office.on_plan(bob, "GET", &cell).await, 404);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hidden_teams_denied_people_and_hidden_people_cannot_be_added() {
    let office = Office::open().await;
    let team = office.node.team(&office.bob, "Bob's", &[]).await;
    let hidden = office.node.external(&office.bob, "guest").await;
    office.deny(&office.bob, PLANS).await;
    let mut texts = Vec::new();
    for (role, status) in
        [(&team, 404), (&office.bob.id, 403), (&hidden.id, 404), (&new_uuid(), 404)]
    {
        let request = cell_request("Plans", &[PLANS], &[(role, "r")]);
        let answer = office.node.rest(&office.ana.token, "PUT", "/a/share/cell", &request).await;
        assert_eq!(answer.status, status, "{}", answer.text());
        texts.push(answer.text());
        let preview = office.call("POST", "/a/skep/share/try", request).await;
        assert_eq!(preview["Refused"][0]["RoleId"], *role);
    }
    assert_eq!(texts[2], texts[3], "a hidden person differs from a missing one");
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_preview_counts_each_person_once_and_changes_nothing() {
    let office = Office::open().await;
    office.node.person("eva").await;
    let team = office.node.team(&office.ana, "Site", &[&office.bob]).await;
    let mut request = cell_request("Plans", &[PLANS], &[(&team, "r"), (&office.bob.id, "rw")]);
    request["Room"]["Policies"] =
        json!([{"Subject": "user:eva", "Action": "READ", "Effect": "allow"}]);
    let preview = office.call("POST", "/a/skep/share/try", request).await;
    assert_eq!(preview, json!({"Access": 2, "SeeCard": 3, "Items": 1, "Refused": [], "Teams": []}));
    assert_eq!(office.call("POST", "/a/share/resources", json!({})).await["Total"], 0);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_administrator_manages_a_cell_but_reads_it_only_as_a_member() {
    let office = Office::open().await;
    let (cell, admin) = (office.cell(&[]).await, office.node.admin().await);
    assert_eq!(office.on_plan(&admin, "GET", &cell).await, 404);
    office
        .administer("PATCH", &members_path(&cell), json!({"Add": [member(&admin.id, "rw")]}))
        .await;
    assert_eq!(office.on_plan(&admin, "GET", &cell).await, 200);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_person_who_is_left_out_of_the_member_list_is_excluded() {
    let office = Office::open().await;
    let team = office.node.team(&office.ana, "Site", &[&office.bob]).await;
    let cell = office.cell(&[(&team, "rw"), (&office.bob.id, "r")]).await;
    let card = changed(&cell.card, &json!({"ACLs": {&team: member(&team, "rw")}}));
    let preview = office.call("POST", "/a/skep/share/try", json!({"Room": card})).await;
    assert_eq!(preview["Access"], 1);
    office.call("PUT", "/a/share/cell", json!({"Room": card})).await;
    assert_eq!(office.on_plan(&office.bob, "GET", &cell).await, 404);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removed_person_does_not_return_with_a_team_that_is_added_later() {
    let office = Office::open().await;
    let team = office.node.team(&office.ana, "Site", &[&office.bob]).await;
    let cell = office.cell(&[(&office.bob.id, "r")]).await;
    office.call("PATCH", &members_path(&cell), json!({"Remove": [office.bob.id]})).await;
    office.call("PATCH", &members_path(&cell), json!({"Add": [member(&team, "r")]})).await;
    assert_eq!(office.on_plan(&office.bob, "GET", &cell).await, 404);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deleting_a_removed_person_does_not_let_their_external_user_back_in() {
    for ending in ["shares=end", "heir=heir"] {
        let office = Office::open().await;
        office.node.person("heir").await;
        let guest = office.node.external(&office.bob, "guest").await;
        let rule = json!({"Subject": "profile:standard", "Action": "READ", "Effect": "allow"});
        office.node.call_as(&office.bob, "PUT", "/a/user/guest", json!({"Policies": [rule]})).await;
        let team = office.node.team(&office.ana, "Site", &[&guest]).await;
        let cell = office.cell(&[(&team, "r"), (&office.bob.id, "r")]).await;
        office.call("PATCH", &members_path(&cell), json!({"Remove": [office.bob.id]})).await;
        let admin = office.node.admin().await;
        office.node.call_as(&admin, "DELETE", &format!("/a/user/bob?{ending}"), json!(null)).await;
        let card = office.call("GET", &card_path(&cell), json!(null)).await;
        assert!(card["Excluded"].to_string().contains(&guest.id), "{card}");
        office.close().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_removed_person_does_not_return_as_their_external_user() {
    let office = Office::open().await;
    let guest = office.node.external(&office.bob, "guest").await;
    let rule = json!({"Subject": "profile:standard", "Action": "READ", "Effect": "allow"});
    office.node.call_as(&office.bob, "PUT", "/a/user/guest", json!({"Policies": [rule]})).await;
    let team = office.node.team(&office.ana, "Site", &[&office.bob, &guest]).await;
    let cell = office.cell(&[(&team, "r"), (&office.bob.id, "r")]).await;
    assert_eq!(office.on_plan(&guest, "GET", &cell).await, 200);
    let card = changed(&cell.card, &json!({"ACLs": {&team: member(&team, "r")}}));
    let preview = office.call("POST", "/a/skep/share/try", json!({"Room": card})).await;
    assert_eq!(preview["Access"], 1);
    office.call("PATCH", &members_path(&cell), json!({"Remove": [office.bob.id]})).await;
    assert_eq!(office.on_plan(&guest, "GET", &cell).await, 404);
    assert_eq!(office.send(&guest, "GET", &card_path(&cell)).await.status, 404);
    office.call("PATCH", &members_path(&cell), json!({"Add": [member(&guest.id, "r")]})).await;
    assert_eq!(office.on_plan(&guest, "GET", &cell).await, 200);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_person_who_may_only_read_does_not_write_as_their_external_user() {
    let office = Office::open().await;
    let guest = office.node.external(&office.bob, "guest").await;
    let rule = json!({"Subject": "profile:standard", "Action": "READ", "Effect": "allow"});
    office.node.call_as(&office.bob, "PUT", "/a/user/guest", json!({"Policies": [rule]})).await;
    let team = office.node.team(&office.ana, "Site", &[&guest]).await;
    let cell = office.cell(&[(&team, "rw")]).await;
    assert_eq!(office.on_plan(&guest, "PUT", &cell).await, 204);
    for (person, rights, status) in
        [(&office.bob, "rw", 204), (&office.bob, "r", 403), (&guest, "rw", 204)]
    {
        let add = json!({"Add": [member(&person.id, rights)]});
        office.call("PATCH", &members_path(&cell), add).await;
        assert_eq!(office.on_plan(&guest, "PUT", &cell).await, status, "{}", person.login);
        assert_eq!(office.on_plan(&guest, "GET", &cell).await, 200);
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_denied_person_does_not_read_as_their_external_user() {
    let office = Office::open().await;
    let guest = office.node.external(&office.bob, "guest").await;
    let rule = json!({"Subject": "profile:standard", "Action": "READ", "Effect": "allow"});
    office.node.call_as(&office.bob, "PUT", "/a/user/guest", json!({"Policies": [rule]})).await;
    let team = office.node.team(&office.ana, "Site", &[&office.bob, &guest]).await;
    let cell = office.cell(&[(&team, "r")]).await;
    assert_eq!(office.on_plan(&guest, "GET", &cell).await, 200);
    office.deny(&office.bob, super::PLAN).await;
    assert_eq!(office.on_plan(&guest, "GET", &cell).await, 404);
    office.call("PATCH", &members_path(&cell), json!({"Add": [member(&guest.id, "r")]})).await;
    assert_eq!(office.on_plan(&guest, "GET", &cell).await, 200, "the cell's owner named the guest");
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rule_on_a_person_binds_their_external_user() {
    let office = Office::open().await;
    let guest = office.node.external(&office.bob, "guest").await;
    let rule = json!({"Subject": "profile:standard", "Action": "READ", "Effect": "allow"});
    office.node.call_as(&office.bob, "PUT", "/a/user/guest", json!({"Policies": [rule]})).await;
    let team = office.node.team(&office.ana, "Site", &[&office.bob, &guest]).await;
    let cell = office.cell(&[(&team, "r")]).await;
    assert_eq!(office.on_plan(&guest, "GET", &cell).await, 200);
    let group = json!({"Uuid": "ban", "ResourceGroup": "acl", "Policies": [{
        "id": "rule", "effect": "deny", "subjects": ["user:bob"], "resources": ["acl"],
        "actions": ["download"],
    }]});
    office.administer("PUT", "/a/policy", group).await;
    assert_eq!(office.on_plan(&guest, "GET", &cell).await, 403);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_external_user_does_not_get_the_group_of_a_new_colleague() {
    let office = Office::open().await;
    let guest = office.node.external(&office.bob, "new").await;
    office.node.user_group("/staff").await;
    let admin = office.node.admin().await;
    let mut form = json!({"GroupPath": "/staff"});
    assert_eq!(office.node.status_as(&admin, "PUT", "/a/user/new", form.clone()).await, 409);
    let roles = json!({"Roles": [{"Uuid": office.node.role(json!({"Label": "HR"})).await}]});
    assert_eq!(office.node.status_as(&admin, "PUT", "/a/user/new", roles).await, 409);
    form["Uuid"] = json!(guest.id);
    office.administer("PUT", "/a/user/new", form).await;
    office.close().await;
}
