//! Tests the report of all shares, and its export.

use serde_json::{Value, json};

use super::{Office, PLAN, PLANS, card_path, in_days};
use crate::people_fixtures::{Person, column, text_of};

const REPORT: &str = "/a/skep/share/report";
const EXPORT: &str = "/a/skep/share/report/export";

/// Returns the labels on all pages, which have two shares each.
async fn labels(office: &Office, who: &Person, mut filter: Value) -> Vec<String> {
    let mut labels = Vec::new();
    filter["Limit"] = json!(2);
    for _page in 0..9 {
        let page = office.node.call_as(who, "POST", REPORT, filter.clone()).await;
        labels.extend(column(&page["Shares"], "/Label"));
        if page["Cursor"].is_null() {
            return labels;
        }
        filter["Cursor"] = page["Cursor"].clone();
    }
    panic!("the pages do not end: {labels:?}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_filters_find_open_links_and_guests_in_teams_on_every_page() {
    let office = Office::open().await;
    let Office { node, ana, bob } = &office;
    let (auditor, _) = node.person_on_duty("auditor", "auditor").await;
    let guest = node.external(ana, "guest").await;
    let team = node.team(ana, "Partners", &[&guest, bob]).await;
    office.link(PLAN, json!({"Label": "open"})).await;
    office.link(PLAN, json!({"Label": "locked", "PasswordRequired": true})).await;
    office.link(PLAN, json!({"Label": "ending", "AccessEnd": in_days(1)})).await;
    node.create_cell(&ana.token, "inner", &[PLANS], &[(&bob.id, "r")]).await;
    node.create_cell(&ana.token, "outer", &[PLANS], &[(&team, "rw")]).await;
    let own = json!({"Room": {"Label": "bobs"}, "CreateEmptyRoot": true});
    node.call_as(bob, "PUT", "/a/share/cell", own).await;
    for (filter, expected) in [
        (json!({}), "bobs outer inner ending locked open"),
        (json!({"ShareType": "CELLS"}), "bobs outer inner"),
        (json!({"Owner": "ana"}), "outer inner ending locked open"),
        (json!({"NoPassword": true}), "ending open"),
        (json!({"NoEnd": true, "ShareType": "LINKS"}), "locked open"),
        (json!({"WithExternals": true}), "outer"),
        (json!({"WithExternals": true, "Owner": "bob"}), ""),
    ] {
        assert_eq!(labels(&office, &auditor, filter.clone()).await.join(" "), expected, "{filter}");
    }
    let found = node.call_as(&auditor, "POST", REPORT, json!({"WithExternals": true})).await;
    let cell = &found["Shares"][0];
    let shown = json!([cell["Owner"], cell["Paths"], cell["Members"], cell["ExternalMembers"]]);
    assert_eq!(shown, json!(["ana", [PLANS], ["“Partners”"], ["guest"]]));
    for (path, body, status) in [
        (REPORT, json!({"Owner": "nobody"}), 404),
        (REPORT, json!({"Cursor": "7"}), 400),
        (REPORT, json!({"WithoutPassword": true}), 400),
        (EXPORT, json!({"Limit": 1}), 400),
    ] {
        assert_eq!(node.status_as(&auditor, "POST", path, body.clone()).await, status, "{body}");
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_row_follows_its_item_and_a_cursor_outlives_its_share() {
    let office = Office::open().await;
    office.link(PLAN, json!({})).await;
    let newer = office.link(PLANS, json!({})).await;
    let first = office.administer("POST", REPORT, json!({"Limit": 1})).await;
    office.call("DELETE", &card_path(&newer), Value::Null).await;
    let target = ("destination", "/dav/personal-files/moved.txt");
    assert_eq!(office.send_with("MOVE", &format!("/dav/{PLAN}"), target, "").await.status, 201);
    let rest = office.administer("POST", REPORT, json!({"Cursor": first["Cursor"]})).await;
    let row = &rest["Shares"][0];
    let shown = json!([row["Label"], row["Paths"], row["Ended"]]);
    assert_eq!(shown, json!(["moved.txt", ["personal-files/moved.txt"], false]));
    office.send(&office.ana, "DELETE", target.1).await;
    assert_eq!(office.administer("POST", REPORT, json!({})).await["Shares"][0]["Ended"], true);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_export_is_audited_and_has_neither_formulas_nor_addresses() {
    let office = Office::open().await;
    let node = &office.node;
    let (auditor, _) = node.person_on_duty("auditor", "auditor").await;
    office.call("PUT", "/a/user/ana", json!({"Attributes": {"displayName": "@ana"}})).await;
    let link = office.link(PLAN, json!({"Label": "=1+1", "TargetUsers": {"Femi": {}}})).await;
    let personal = text_of(&link.card["TargetUsers"]["Femi"]["LinkUrl"]);
    assert_eq!(node.visit("GET", &format!("{personal}/download"), &[], "").await.status, 200);
    node.visit("PUT", &format!("{personal}/dav/refused.txt"), &[], "text").await;

    let file = node.rest(&auditor.token, "POST", EXPORT, &json!({"NoEnd": true})).await.text();
    let mut reader = csv::Reader::from_reader(file.as_bytes());
    let rows: Vec<_> = reader.records().map(|row| row.expect("a whole row")).collect();
    let cells: Vec<_> = rows.iter().flat_map(|row| row.iter().take(7)).collect();
    assert_eq!(cells, ["link", "'=1+1", "ana", "'@ana", PLAN, "read download", "no"]);

    let report = node.call_as(&auditor, "POST", REPORT, json!({})).await;
    let log = node.call_as(&auditor, "POST", "/a/log/audit", json!({})).await;
    let question = json!({"Path": link.slug});
    let holders = node.rest(&auditor.token, "POST", "/a/skep/rights/who", &question).await.text();
    let told = format!("{file} {report} {log} {holders}");
    let address = personal.rsplit('/').next().expect("an address");
    assert!(address.split('.').all(|secret| !told.contains(secret)), "{told}");
    let query = json!({"Query": "+Action:export-shares +UserName:auditor"});
    let lines = office.administer("POST", "/a/log/audit", query).await;
    assert_eq!(column(&lines["Logs"], "/NodePath"), ["shares without an end"]);
    office.close().await;
}
