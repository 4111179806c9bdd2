//! Tests that the audit log and the overview of recycle bins show what happened through a share.

use serde_json::{Value, json};

use super::{Office, PLANS};
use crate::people_fixtures::column;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_audit_log_follows_a_folder_through_its_shares() {
    let office = Office::open().await;
    office.write("personal-files/other/plan.txt", "unrelated").await;
    let cell = office.cell(&[(&office.bob.id, "rw")]).await;
    let link = office.link(PLANS, json!({"Label": "Offer"})).await;
    office.show(&link, &office.bob, &["READ"]).await;
    assert_eq!(office.on_plan(&office.bob, "DELETE", &cell).await, 204);

    let query = json!({"Query": format!("+Item:{}", office.uuid(PLANS).await)});
    let found = office.administer("POST", "/a/log/audit", query).await;
    let lines = &found["Logs"];
    let expected = ["recycle", "update-link", "create-link", "create-cell", "write-file"];
    assert_eq!(column(lines, "/Action"), expected);
    assert_eq!(lines[1]["Detail"], "before: nothing; after: visibility of Offer = bob can see it");
    assert_eq!(lines[2]["NodePath"], "Offer (personal-files/plans)");
    assert_eq!(found["Names"][&office.ana.id], "Ana Keller");
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_item_is_listed_once_and_only_for_those_who_can_open_its_bin() {
    let office = Office::open().await;
    let eve = office.node.person("eve").await;
    office.cell(&[(&office.bob.id, "r")]).await;
    let cell = office.cell(&[(&office.bob.id, "rw")]).await;
    assert_eq!(office.on_plan(&office.bob, "DELETE", &cell).await, 204);
    office.cell(&[(&eve.id, "rw")]).await;

    let bins = office.send(&office.bob, "GET", "/a/skep/bins").await.json()["Bins"].take();
    assert_eq!(column(&bins, "/Items/0/DeletedFrom"), [format!("{}/plan.txt", cell.slug)]);
    let bins = office.call("GET", "/a/skep/bins", Value::Null).await["Bins"].take();
    assert_eq!(column(&bins, "/Items/0/DeletedBy"), ["bob"]);
    assert_eq!(office.send(&eve, "GET", "/a/skep/bins").await.json()["Bins"], json!([]));
    office.close().await;
}
