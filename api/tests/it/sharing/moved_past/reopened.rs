//! Tests that a reopened cell shows its past, except the times in which it had ended.

use serde_json::{Value, json};

use super::comments::comments;
use super::{listed, texts};
use crate::harness::shortcuts::now;
use crate::people_fixtures::Person;
use crate::shares::TestShare;
use crate::sharing::{Office, PLAN, PLANS, in_days};

const ENDED: u64 = 1_000;

async fn end_at(office: &Office, owner: &Person, cell: &TestShare, end: u64) {
    let room = json!({"Room": {"Uuid": cell.uuid, "AccessEnd": end}});
    office.node.call_as(owner, "PUT", "/a/share/cell", room).await;
}

/// Opens an office with a cell in which Bob has seen the plan change to "seen".
async fn shared() -> (Office, TestShare, String) {
    let office = Office::open().await;
    let cell = office.cell(&[(&office.bob.id, "rw")]).await;
    office.save(PLAN, "seen").await;
    let plan = format!("{}/plan.txt", cell.slug);
    (office, cell, plan)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_closed_period_stays_hidden() {
    let (office, cell, plan) = shared().await;
    let Office { ana, bob, .. } = &office;
    let at = |instant: &str| format!("/dav/{}@{instant}/plan.txt", cell.slug);
    comments(&office, ana, PLAN, Some("1 before")).await;
    let before = now();
    end_at(&office, ana, &cell, ENDED).await;
    office.save(PLAN, "secret").await;
    comments(&office, ana, PLAN, Some("2 meanwhile")).await;
    let meanwhile = now();
    office.save(PLAN, "cleaned").await;
    end_at(&office, ana, &cell, in_days(2)).await;
    office.save(PLAN, "later").await;
    comments(&office, ana, PLAN, Some("3 after")).await;

    assert_eq!(texts(&office, bob, &plan).await, ["later", "cleaned", "seen", "the plan"]);
    let secret = &listed(&office, ana, PLAN).await.1[2];
    let by_id = office.send(bob, "GET", &format!("/dav/{plan}?versionId={secret}")).await;
    assert!(by_id.status.is_client_error(), "{}", by_id.text());
    assert_eq!(comments(&office, bob, PLAN, None).await, ["1 before", "3 after"]);
    assert_eq!(office.send(bob, "GET", &at(&before)).await.text(), "seen");
    assert!(office.send(bob, "GET", &at(&meanwhile)).await.status.is_client_error());
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_list_names_what_came_and_went_meanwhile() {
    let (office, cell, _) = shared().await;
    let Office { ana, bob, .. } = &office;
    let slug = &cell.slug;
    let recycle = async |who: &Person, path: String| {
        let nodes = json!({"Nodes": [{"Path": path}]});
        office.node.call_as(who, "POST", "/a/tree/delete", nodes).await;
    };
    office.write(&format!("{PLANS}/known.txt"), "").await;
    recycle(bob, format!("{slug}/known.txt")).await;
    let feed = format!("/a/changes?workspace={slug}");
    let start = office.node.call_as(bob, "GET", &feed, Value::Null).await;
    end_at(&office, ana, &cell, ENDED).await;
    office.write(&format!("{PLANS}/secret.txt"), "").await;
    office
        .relocate(&format!("{PLANS}/secret.txt"), &format!("{PLANS}/recycle_bin/secret.txt"))
        .await;
    end_at(&office, ana, &cell, in_days(2)).await;
    office.write(&format!("{PLANS}/later.txt"), "").await;

    assert_eq!(office.node.names(&bob.token, &format!("{slug}/recycle_bin")).await, ["known.txt"]);
    let after = format!("{feed}&position={}", start["Position"].as_str().expect("a position"));
    for url in [after, format!("/a/skep/recent/{slug}")] {
        let shown = office.send(bob, "GET", &url).await.text();
        assert!(shown.contains("later.txt") && !shown.contains("secret"), "{url}: {shown}");
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_content_that_arrived_and_was_replaced_meanwhile_stays_hidden() {
    let office = Office::open().await;
    let cell = office.cell(&[(&office.bob.id, "r")]).await;
    let moved = format!("{PLANS}/new.txt");
    office.write("personal-files/new.txt", "private").await;
    end_at(&office, &office.ana, &cell, ENDED).await;
    office.relocate("personal-files/new.txt", &moved).await;
    office.save(&moved, "redacted").await;
    end_at(&office, &office.ana, &cell, in_days(2)).await;
    assert_eq!(texts(&office, &office.bob, &format!("{}/new.txt", cell.slug)).await, ["redacted"]);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cell_that_expires_by_itself_keeps_its_past_through_a_change_of_members() {
    let (office, cell, plan) = shared().await;
    let Office { node, ana, bob } = &office;
    end_at(&office, ana, &cell, in_days(0) + 2).await;
    node.eventually("the end", async || office.on_plan(bob, "GET", &cell).await == 404).await;
    office.save(PLAN, "secret").await;
    let members = format!("/a/skep/share/cell/{}/members", cell.uuid);
    office.call("PATCH", &members, json!({"Remove": [node.person("eva").await.id]})).await;
    office.save(PLAN, "cleaned").await;
    end_at(&office, ana, &cell, in_days(2)).await;
    assert_eq!(texts(&office, bob, &plan).await, ["cleaned", "seen", "the plan"]);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_past_begins_anew_after_too_many_ends() {
    let (office, cell, plan) = shared().await;
    for ends in 1..=9 {
        end_at(&office, &office.ana, &cell, ENDED).await;
        end_at(&office, &office.ana, &cell, in_days(2)).await;
        let shown = texts(&office, &office.bob, &plan).await;
        assert_eq!(shown.len(), if ends <= 8 { 2 } else { 1 }, "after {ends} ends");
    }
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_past_begins_anew_if_a_hand_over_has_closed_the_cell() {
    let office = Office::unspread().await;
    let Office { node, ana, bob } = &office;
    let heir = node.person("eva").await;
    let cell = office.cell(&[(&bob.id, "r")]).await;
    office.save(PLAN, "seen").await;
    office.deny(ana, PLAN).await;
    let sent = json!({"Heir": "eva"});
    let handed = office.administer("POST", "/a/skep/user/ana/hand-over", sent).await;
    assert_eq!(handed["Ended"][0]["Uuid"], cell.uuid, "{handed}");
    end_at(&office, &heir, &cell, in_days(2)).await;
    assert_eq!(texts(&office, bob, &format!("{}/plan.txt", cell.slug)).await, ["seen"]);
    office.close().await;
}
