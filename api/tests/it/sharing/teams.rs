//! Tests what the visibility of a team or a cell lets others do.

use serde_json::{Value, json};

use super::{Office, PLANS};
use crate::people_fixtures::{Person, column};
use crate::shares::{cell_request, member};

async fn allow(office: &Office, owner: &Person, team: &str, rows: &[(&str, &str)]) {
    let row = |it: &(&str, &str)| json!({"Subject": it.0, "Action": it.1, "Effect": "allow"});
    let rows = json!({"Policies": rows.iter().map(row).collect::<Vec<_>>()});
    office.node.call_as(owner, "PUT", &format!("/a/role/{team}"), rows).await;
}

fn members_path(team: &str) -> String {
    format!("/a/skep/team/{team}/members")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_owner_of_a_cell_shares_with_a_visible_team_and_learns_of_each_newcomer() {
    let office = Office::open().await;
    let Office { node, bob, .. } = &office;
    let eva = node.person("eva").await;
    let dan = node.person("dan").await;
    let hidden = node.external(bob, "guest").await;
    let team = node.team(bob, "Site", &[&eva, &hidden]).await;
    allow(&office, bob, &team, &[("user:ana", "READ"), ("user:eva", "WRITE")]).await;
    let contacts = office.call("GET", "/a/skep/contacts?kind=teams", Value::Null).await;
    assert_eq!(column(&contacts["Contacts"], "/Owner"), ["bob"]);
    let request = cell_request("Plans", &[PLANS], &[(&team, "r")]);
    let described = json!([{
        "RoleId": team, "Label": "Site", "Members": ["eva"], "MoreMembers": 1,
        "Editors": ["bob", "eva"], "MoreEditors": false,
    }]);
    assert_eq!(office.call("POST", "/a/skep/share/try", request).await["Teams"], described);

    let cell = office.cell(&[(&team, "r")]).await;
    assert_eq!(office.on_plan(&eva, "GET", &cell).await, 200);
    let other = node.external(bob, "other").await;
    node.call_as(bob, "PATCH", &members_path(&team), json!({"Add": [eva.id, other.id]})).await;
    node.set_roles(&dan, &[&team]).await;
    let inbox = office.call("POST", "/a/activity/stream", json!({})).await;
    let joined =
        ["dan", "Somebody"].map(|who| format!("{who} joined a team that has access to Plans"));
    assert_eq!(column(&inbox["items"], "/summary"), joined);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_manager_adds_no_team_that_others_control() {
    let office = Office::open().await;
    let Office { node, bob, .. } = &office;
    let eva = node.person("eva").await;
    let cell = office.cell(&[(&bob.id, "rw")]).await;
    office
        .call("PUT", "/a/share/cell", json!({"Room": {"Uuid": cell.uuid}, "Managers": [bob.id]}))
        .await;
    let path = format!("/a/skep/share/cell/{}/members", cell.uuid);
    for (owner, status) in [(&eva, 403), (bob, 200)] {
        let added = json!({"Add": [member(&node.team(owner, "Site", &[bob]).await, "r")]});
        assert_eq!(node.status_as(bob, "PATCH", &path, added).await, status, "{}", owner.login);
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_visible_team_does_not_lead_to_people_who_are_kept_apart() {
    let office = Office::open().await;
    let Office { node, bob, .. } = &office;
    node.user_group("/north").await;
    let cy = node.person_with("cy", json!({"GroupPath": "/north"})).await;
    let team = node.team(bob, "Site", &[bob]).await;
    allow(&office, bob, &team, &[("user:cy", "READ")]).await;
    node.keep_apart("/north").await;
    office.send(&cy, "MKCOL", &format!("/dav/{PLANS}")).await;
    let request = cell_request("Plans", &[PLANS], &[(&team, "r")]);
    let refused = node.rest(&cy.token, "PUT", "/a/share/cell", &request).await;
    assert!(refused.text().contains("everybody in this team"), "{}", refused.text());
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cell_that_is_only_visible_is_listed_without_files_and_named_for_its_team() {
    let office = Office::open().await;
    let Office { node, ana, bob } = &office;
    let eva = node.person("eva").await;
    let team = node.team(bob, "Site", &[&eva, ana]).await;
    let cell = office.cell(&[(&team, "r")]).await;
    let listed = async |who: &Person| {
        let filter = json!({"OnlyVisible": true});
        node.call_as(who, "POST", "/a/share/resources", filter).await["Resources"].take()
    };
    let using = async || {
        column(
            &node.call_as(bob, "GET", &members_path(&team), Value::Null).await["Cells"],
            "/Label",
        )
    };
    assert_eq!(listed(bob).await, json!([]));
    assert!(using().await.is_empty());

    let row = json!({"Subject": "profile:standard", "Action": "READ", "Effect": "allow"});
    office.call("PUT", "/a/share/policies", json!({"Uuid": cell.uuid, "Policies": [row]})).await;
    let card = listed(bob).await[0]["Cells"][0].take();
    assert_eq!(card["Owner"]["Label"], "Ana Keller");
    assert_eq!(card["ACLs"][&team]["Label"], "Site");
    assert_eq!(card["RootNodes"], json!([]));
    assert_eq!(office.on_plan(bob, "GET", &cell).await, 404);
    assert_eq!(using().await, ["Plans"]);
    for who in [ana, &eva, &node.external(ana, "guest").await] {
        assert_eq!(listed(who).await, json!([]), "{}", who.login);
    }
    office.close().await;
}
