//! Tests that a move gives the past no new readers, and takes none away.

mod bins;
mod comments;
mod old_logs;
mod reopened;

use serde_json::{Value, json};
use skep_api::service::paths::instant;

use super::{Office, PLAN, PLANS};
use crate::harness::{TestResponse, now_micros};
use crate::jobs;
use crate::people_fixtures::{Person, column, text_of};

const CLOSED: &str = "common-files/hr";
const OPEN: &str = "common-files/open.txt";

/// Sends a request with one more header.
async fn send(office: &Office, who: &Person, call: &str, header: (&str, &str)) -> TestResponse {
    let (method, url) = call.split_once(' ').expect("a method and an address");
    let bearer = format!("Bearer {}", who.token);
    office.node.visit(method, url, &[("authorization", &bearer), header], "").await
}

async fn move_as(office: &Office, who: &Person, from: &str, to: &str) -> u16 {
    let target = format!("/dav/{to}");
    send(office, who, &format!("MOVE /dav/{from}"), ("destination", &target)).await.status.as_u16()
}

/// Returns the address of a file's versions, and the ids of those that a person finds there.
async fn listed(office: &Office, who: &Person, path: &str) -> (String, Vec<String>) {
    let uuid = text_of(&office.node.stat(&who.token, path).await["Uuid"]);
    let url = format!("/n/node/{uuid}/versions");
    let versions = office.node.call_as(who, "POST", &url, json!({})).await;
    (url, column(&versions["Versions"], "/VersionId"))
}

/// Returns the texts of the versions that a person finds, newest first.
async fn texts(office: &Office, who: &Person, path: &str) -> Vec<String> {
    let mut texts = Vec::new();
    for id in listed(office, who, path).await.1 {
        texts.push(office.send(who, "GET", &format!("/dav/{path}?versionId={id}")).await.text());
    }
    texts
}

/// Opens an office in which Ana has redacted `plan.txt` in a folder that Bob cannot read.
async fn redacted_in(folder: &str) -> (Office, String) {
    let office = Office::open().await;
    let file = format!("{folder}/plan.txt");
    if folder != PLANS {
        office.write(&file, "the plan").await;
        office.deny(&office.bob, folder).await;
    }
    office.save(&file, "redacted").await;
    (office, file)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_protocol_gives_a_new_reader_an_earlier_version() {
    for folder in [PLANS, CLOSED] {
        let (office, file) = redacted_in(folder).await;
        let worker = office.node.start_worker();
        let bob = &office.bob;
        office.relocate(&file, OPEN).await;
        office.save(OPEN, "public").await;
        let (url, ids) = listed(&office, &office.ana, OPEN).await;
        assert_eq!(texts(&office, bob, OPEN).await, ["public", "redacted"], "{folder}");
        let hidden = format!("{OPEN}?versionId={}", ids[2]);
        for top in ["/dav", "/io", "/a/skep/files", "/remote.php/dav/files/bob"] {
            let url = format!("{top}/{hidden}");
            assert_eq!(
                office.send(&office.ana, "GET", &url.replace("bob", "ana")).await.status,
                200
            );
            for method in ["GET", "HEAD"] {
                let status = office.send(bob, method, &url).await.status;
                assert!(status.is_client_error(), "{method} {url}: {status}");
            }
        }
        let source = format!("/io/{hidden}");
        let copy = ("x-amz-copy-source", source.as_str());
        assert_eq!(send(&office, bob, "PUT /io/personal-files/copy", copy).await.status, 404);
        let version = format!("{url}/{}", ids[2]);
        for (method, url, body) in [
            ("POST", format!("{version}/promote"), Value::Null),
            ("PATCH", version.clone(), json!({"Description": "mine"})),
            ("DELETE", version.clone(), Value::Null),
        ] {
            assert_eq!(office.node.status_as(bob, method, &url, body).await, 404, "{method}");
        }
        office.send(bob, "DELETE", &source).await;
        assert_eq!(texts(&office, &office.ana, OPEN).await, ["public", "redacted", "the plan"]);
        office.call("POST", &format!("{version}/promote"), Value::Null).await;
        assert_eq!(texts(&office, bob, OPEN).await, ["the plan", "public", "redacted"]);
        worker.stop().await;
        office.close().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_version_stays_with_the_readers_of_the_place_in_which_it_ended() {
    let office = Office::open().await;
    let worker = office.node.start_worker();
    let Office { ana, bob, .. } = &office;
    office.write(OPEN, "common").await;
    office.save(OPEN, "taken").await;
    office.relocate(OPEN, "personal-files/f").await;
    office.save("personal-files/f", "private").await;
    office.save("personal-files/f", "back").await;
    office.relocate("personal-files/f", OPEN).await;
    assert_eq!(texts(&office, ana, OPEN).await, ["back", "private", "taken", "common"]);
    assert_eq!(texts(&office, bob, OPEN).await, ["back", "common"]);
    assert_eq!(move_as(&office, bob, OPEN, "personal-files/mine").await, 201);
    assert_eq!(texts(&office, bob, "personal-files/mine").await, ["back", "common"]);
    worker.stop().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_present_rights_at_a_former_place_decide_even_after_many_moves() {
    let (office, file) = redacted_in(CLOSED).await;
    let long = |round: usize| format!("common-files/{round:0200}");
    office.relocate(&file, &long(0)).await;
    for round in 0..20 {
        office.relocate(&long(round), &long(round + 1)).await;
    }
    office.relocate(&long(20), OPEN).await;
    assert_eq!(texts(&office, &office.bob, OPEN).await, ["redacted"]);
    assert_eq!(texts(&office, &office.ana, OPEN).await, ["redacted", "the plan"]);
    let action = json!({"Name": "deny", "Value": "1"});
    let folder = office.uuid(CLOSED).await;
    let row = json!({"RoleID": office.bob.id, "NodeID": folder, "Action": action});
    office.administer("POST", "/a/acl/bulk/delete", row).await;
    assert_eq!(texts(&office, &office.bob, OPEN).await, ["redacted", "the plan"]);
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_keeps_what_the_cell_showed_and_gains_nothing() {
    let (office, _) = redacted_in(PLANS).await;
    let worker = office.node.start_worker();
    let carl = office.node.person("carl").await;
    let cell = office.cell(&[(&office.bob.id, "r")]).await;
    office.save(PLAN, "final").await;
    let in_cell = format!("{}/plan.txt", cell.slug);
    let moved = "common-files/plans/plan.txt";
    office.relocate(PLANS, "common-files/plans").await;
    for path in [in_cell.as_str(), moved] {
        assert_eq!(texts(&office, &office.bob, path).await, ["final", "redacted"], "{path}");
    }
    assert_eq!(texts(&office, &carl, moved).await, ["final"]);
    office.relocate(moved, OPEN).await;
    assert_eq!(texts(&office, &office.bob, OPEN).await, ["final", "redacted"]);
    assert_eq!(texts(&office, &carl, OPEN).await, ["final"]);
    worker.stop().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_save_leaves_its_drafts_with_the_readers_of_their_folder() {
    let office = Office::open().await;
    let worker = office.node.start_worker();
    let Office { ana, bob, .. } = &office;
    let draft = "personal-files/draft";
    let backup = format!("{PLAN}.bak");
    office.cell(&[(&bob.id, "rw")]).await;
    office.save(draft, "private").await;
    office.save(draft, "final").await;
    office.relocate(PLAN, &backup).await;
    office.relocate(draft, PLAN).await;
    assert_eq!(office.send(ana, "DELETE", &format!("/dav/{backup}")).await.status, 204);
    office.relocate(PLAN, OPEN).await;
    assert_eq!(texts(&office, ana, OPEN).await, ["final", "private", "the plan"]);
    assert_eq!(texts(&office, bob, OPEN).await, ["final", "the plan"]);
    let draft = format!("{CLOSED}/draft");
    let backup = format!("{OPEN}.bak");
    office.node.mkdir(CLOSED).await;
    office.deny(bob, CLOSED).await;
    let feed = "/a/changes?workspace=common-files";
    let start = office.node.call_as(bob, "GET", feed, Value::Null).await;
    office.save(&draft, "closed").await;
    office.save(&draft, "next").await;
    office.relocate(OPEN, &backup).await;
    office.relocate(&draft, OPEN).await;
    assert_eq!(office.send(ana, "DELETE", &format!("/dav/{backup}")).await.status, 204);
    assert_eq!(texts(&office, ana, OPEN).await.len(), 5);
    assert_eq!(texts(&office, bob, OPEN).await, ["next", "final", "the plan"]);
    let feed = format!("{feed}&position={}", text_of(&start["Position"]));
    let changes = office.node.call_as(bob, "GET", &feed, Value::Null).await["Changes"].to_string();
    let is_announced = |text: &str| changes.contains(&format!(r#""Size":"{}""#, text.len()));
    assert!(is_announced("next") && !is_announced("closed"), "{changes}");
    worker.stop().await;
    office.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restores_and_undo_work_on_a_moved_file_without_its_hidden_versions() {
    let (office, file) = redacted_in(CLOSED).await;
    let worker = office.node.start_worker();
    let Office { node, bob, .. } = &office;
    let moved = "common-files/open/plan.txt";
    node.mkdir("common-files/open").await;
    let before = instant::show(now_micros());
    office.relocate(&file, moved).await;
    let at = instant::show(now_micros());
    let restore = async |at: &str| {
        let wanted = json!({"node": "common-files/open", "at": at, "intoShares": true});
        jobs::run(node, &bob.token, "restore-instant", &wanted).await
    };
    office.save(moved, "damaged").await;
    assert_eq!(restore(&at).await["Status"], "Finished");
    assert_eq!(texts(&office, bob, moved).await, ["redacted", "damaged", "redacted"]);
    let since = instant::show(now_micros());
    assert_eq!(office.send(bob, "DELETE", &format!("/dav/{moved}")).await.status, 204);
    let undo = node.call_as(bob, "POST", "/a/skep/undo", json!({"Since": since})).await;
    assert_eq!(jobs::end_of(node, &bob.token, &text_of(&undo["Id"])).await["Status"], "Finished");
    assert_eq!(texts(&office, bob, moved).await, ["redacted", "damaged", "redacted"]);
    let nodes = json!({"Nodes": [{"Path": moved}], "RemovePermanently": true});
    node.call_as(bob, "POST", "/a/tree/delete", nodes).await;
    assert_eq!(restore(&since).await["Status"], "Finished");
    assert_eq!(texts(&office, bob, moved).await, ["redacted", "damaged", "redacted"]);
    assert_eq!(texts(&office, &office.ana, moved).await.len(), 4);
    for path in [file.as_str(), moved] {
        assert_eq!(office.send(bob, "GET", &format!("/dav/{path}?at={before}")).await.status, 404);
    }
    worker.stop().await;
    office.close().await;
}
