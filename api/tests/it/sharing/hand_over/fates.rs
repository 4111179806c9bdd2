//! The shares that a hand-over keeps, and what it says about the others.

use serde_json::{Value, json};

use crate::access::COMMON;
use crate::harness::shortcuts::now;
use crate::people_fixtures::{Person, text_of};
use crate::shares::TestShare;
use crate::sharing::{Office, PLAN, PLANS};

pub(super) const CALL: &str = "/a/skep/user/ana/hand-over";

/// Hands over from Ana to Bob, as the preview must have foretold. Returns each label and its fate.
pub(super) async fn hand_over(office: &Office) -> Vec<String> {
    let preview = format!("{CALL}?heir=bob&keep_links=true");
    let foreseen = office.administer("GET", &preview, Value::Null).await;
    let done = office.administer("POST", CALL, json!({"Heir": "bob", "KeepLinks": true})).await;
    let mut fates = Vec::new();
    for list in ["Kept", "Ended"] {
        assert_eq!(done[list], foreseen[list], "{list}");
        for share in done[list].as_array().expect("a list") {
            let fate = share["Reason"].as_str().unwrap_or("kept");
            fates.push(format!("{} {fate}", text_of(&share["Label"])));
        }
    }
    fates.sort();
    fates
}

/// Shares a new common folder, which has `plan.txt` and `sub/pay.txt`.
async fn common_cell(office: &Office, name: &str, member: (&str, &str)) -> TestShare {
    let path = format!("common-files/{name}");
    office.write(&format!("{path}/plan.txt"), "the plan").await;
    office.write(&format!("{path}/sub/pay.txt"), "the pay").await;
    office.node.create_cell(&office.ana.token, name, &[&path], &[member]).await
}

async fn relocate(office: &Office, from: &str, to: &str) {
    let to = format!("/dav/{to}");
    let moved = office.send_with("MOVE", &format!("/dav/{from}"), ("destination", &to), "").await;
    assert!(moved.status.is_success(), "{}", moved.text());
}

async fn make_read_only(office: &Office, who: &Person, path: &str) {
    let row = json!({"RoleID": who.id, "WorkspaceID": COMMON, "NodeID": office.uuid(path).await,
        "Action": {"Name": "read", "Value": "1"}});
    office.administer("PUT", "/a/acl", row).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_denial_that_the_heir_has_too_ends_nothing() {
    let office = Office::unspread().await;
    let eva = office.node.person("eva").await;
    let cell = office.cell(&[(&eva.id, "r")]).await;
    let link = office.link(PLAN, json!({"Label": "Public"})).await;
    let common = common_cell(&office, "hr", (&eva.id, "r")).await;
    let past = format!("/a/tree/stat/{}/plan.txt?at={}", cell.slug, now());
    for who in [&office.bob, &office.ana] {
        office.deny(who, "common-files/hr/sub").await;
    }
    assert_eq!(hand_over(&office).await, ["Plans kept", "Public kept", "hr kept"]);
    assert_eq!(office.send(&eva, "GET", &past).await.status, 200);
    assert_eq!(office.stranger("GET", &link, "/download").await.text(), "the plan");
    assert_eq!(office.on_plan(&eva, "GET", &common).await, 200);
    let denied = format!("/dav/{}/sub/pay.txt", common.slug);
    assert_eq!(office.send(&eva, "GET", &denied).await.status, 404);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_denial_of_the_leaver_ends_only_the_shares_that_it_binds() {
    let office = Office::open().await;
    let eva = office.node.person("eva").await;
    office.cell(&[(&eva.id, "r")]).await;
    let mut cells = Vec::new();
    for name in ["apart", "deleted", "heirless", "hr", "inside", "returned", "saved"] {
        cells.push(common_cell(&office, name, (&eva.id, "r")).await);
    }
    relocate(&office, "common-files/returned", "common-files/hr/away").await;
    relocate(&office, "common-files/hr/away", "common-files/returned").await;
    relocate(&office, "common-files/saved/sub/pay.txt", "common-files/hr/plan.txt").await;
    for path in ["hr", "inside/sub/pay.txt", "deleted/sub"] {
        office.deny(&office.ana, &format!("common-files/{path}")).await;
    }
    office.deny(&office.bob, "common-files/heirless").await;
    let erase = json!({"Nodes": [{"Path": "common-files/deleted/sub"}], "RemovePermanently": true});
    office.administer("POST", "/a/tree/delete", erase).await;
    let expected = [
        "Plans kept",
        "apart kept",
        "deleted restricted",
        "heirless heir_no_access",
        "hr owner_no_access",
        "inside restricted",
        "returned restricted",
        "saved restricted",
    ];
    assert_eq!(hand_over(&office).await, expected);
    for (cell, fate) in cells.iter().zip(&expected[1..]) {
        assert_eq!(
            office.on_plan(&eva, "GET", cell).await == 200,
            fate.ends_with("kept"),
            "{fate}"
        );
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lesser_grant_or_a_policy_ends_only_what_would_give_more() {
    let office = Office::open().await;
    let eva = office.node.person("eva").await;
    for rights in ["r", "rw"] {
        common_cell(&office, rights, (&eva.id, rights)).await;
        make_read_only(&office, &office.ana, &format!("common-files/{rights}")).await;
    }
    for (name, subjects) in [("both", &["user:ana", "user:bob"][..]), ("one", &["user:ana"][..])] {
        common_cell(&office, name, (&eva.id, "r")).await;
        let folder = office.uuid(&format!("common-files/{name}/sub")).await;
        let rule = json!({"id": "rule", "effect": "deny", "subjects": subjects,
            "resources": [format!("acl:{folder}")], "actions": ["read"]});
        let group = json!({"Uuid": name, "ResourceGroup": "acl", "Policies": [rule]});
        office.administer("PUT", "/a/policy", group).await;
    }
    assert_eq!(hand_over(&office).await, ["both kept", "one policy", "r kept", "rw restricted"]);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cell_does_not_show_the_time_that_its_folder_spent_with_the_heir() {
    let office = Office::unspread().await;
    let bob = &office.bob;
    office.cell(&[]).await;
    assert_eq!(office.send(bob, "MKCOL", "/dav/personal-files/in").await.status, 201);
    let members = [(office.ana.id.as_str(), "rw")];
    let inbox = office.node.create_cell(&bob.token, "In", &["personal-files/in"], &members).await;
    let away = format!("{}/plans", inbox.slug);
    relocate(&office, PLANS, &away).await;
    office.write("personal-files/back/note.txt", "here").await;
    let members = [(bob.id.as_str(), "rw")];
    let back = office
        .node
        .create_cell(&office.ana.token, "Back", &["personal-files/back"], &members)
        .await;
    let bearer = format!("Bearer {}", bob.token);
    let to = format!("/dav/{}/plans", back.slug);
    let headers = [("authorization", bearer.as_str()), ("destination", to.as_str())];
    let moved = office.node.visit("MOVE", "/dav/personal-files/in/plans", &headers, "").await;
    assert_eq!(moved.status, 201, "{}", moved.text());
    assert_eq!(hand_over(&office).await, ["Back kept", "Plans strayed"]);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_preview_changes_nothing() {
    let office = Office::open().await;
    let admin = office.node.admin().await;
    let link = office.link(PLAN, json!({})).await;
    for (query, reason) in [("heir=bob", "link"), ("shares=end", "no_heir")] {
        let foreseen = office.administer("GET", &format!("{CALL}?{query}"), Value::Null).await;
        assert_eq!(foreseen["Ended"][0]["Reason"], reason);
    }
    for (query, status) in [("", 400), ("heir=ana", 400), ("heir=nobody", 404)] {
        assert_eq!(office.send(&admin, "GET", &format!("{CALL}?{query}")).await.status, status);
    }
    assert_eq!(office.stranger("GET", &link, "/download").await.text(), "the plan");
    office.close().await;
}
