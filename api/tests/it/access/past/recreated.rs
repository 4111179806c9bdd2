//! Tests that a folder which a restore takes out of a bin gains no readers by accident.

use serde_json::json;

use crate::access::{Office, now};
use crate::jobs::run;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_folder_returns_with_its_cell_and_the_versions_of_its_files() {
    let office = Office::with(&["common-files/c/a.txt", "common-files/c/hr/b.txt"]).await;
    let (_jobs, Office { node, ana, bob, .. }) = (office.node.start_worker(), &office);
    office.set(&bob.id, "deny", "common-files/c/hr").await;
    let (cell, then) = (office.share(&["common-files/c"], "r").await, now());
    let id = office.id("common-files/c").await;
    // The consent to fill this link must not end it, or the cell.
    node.create_link(&ana.token, "common-files/c", &["Download"]).await;
    office.play(ana, "PUT ~/c/a.txt second 204\nPUT ~/c/hr/new.txt pay 201\nDELETE ~/c 204").await;
    let wanted = json!({"node": "common-files", "at": then, "intoShares": true});
    assert_eq!(run(node, &ana.token, "restore-instant", &wanted).await["Status"], "Finished");
    assert_eq!(office.id("common-files/c").await, id);
    assert_eq!(office.dav(bob, "GET", &format!("{cell}/a.txt"), "").await.text(), "first");
    assert_eq!(office.versions(&format!("{cell}/a.txt")).await.len(), 3);

    office.play(ana, "GET ~/c/hr/new.txt 404\nGET ~/recycle_bin/new.txt 200").await;
    office.play(bob, "GET ~/recycle_bin/new.txt 404").await;
    let recycled = json!({"Nodes": [{"Path": "common-files/recycle_bin/new.txt"}]});
    node.call_as(ana, "POST", "/a/tree/restore", recycled).await;
    office.play(ana, "GET ~/c/hr/new.txt 200").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_folder_needs_consent_if_it_holds_what_a_share_has_never_shown() {
    let files = ["young", "written", "twice"].map(|name| format!("common-files/{name}/d/a.txt"));
    let office = Office::with(&files.each_ref().map(String::as_str)).await;
    let (_jobs, Office { node, ana, .. }) = (office.node.start_worker(), &office);
    let (cell, then) = (office.share(&["common-files/twice"], "rw").await, now());
    office.play(ana, "PUT ~/young/d/a.txt pay 204\nDELETE ~/young/d 204").await;
    office.play(ana, "MOVE ~/written/d ~/written/e 201\nPUT ~/twice/d/a.txt pay 204").await;
    office.expect(ana, &format!("DELETE {cell}/d 204")).await;
    for folder in ["common-files/young", "common-files/twice"] {
        node.create_link(&ana.token, folder, &["Download"]).await;
    }
    let script = "DELETE ~/written/e 204
        PUT ~/recycle_bin/e/a.txt pay 204
        DELETE ~/twice/recycle_bin/d 204";
    office.play(ana, script).await;
    office.needs_consent("common-files", &then).await;
    let wanted = json!({"node": "common-files", "at": then, "intoShares": true});
    assert_eq!(run(node, &ana.token, "restore-instant", &wanted).await["Status"], "Finished");
    for file in files {
        let body = json!({"NodePaths": [file], "Versions": true});
        let found = node.call_as(ana, "POST", "/a/tree/stats", body).await;
        assert_eq!(found["Nodes"].as_array().map(Vec::len), Some(3), "{found}");
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_newer_files_of_a_deleted_folder_stay_in_the_bin() {
    let office = Office::with(&["common-files/d/old.txt"]).await;
    let (_jobs, ana) = (office.node.start_worker(), &office.ana);
    office.classify("d", "blue").await;
    let then = now();
    office.play(ana, "PUT ~/d/new.txt precious 201\nDELETE ~/d 204").await;
    let deleted = now();
    office.restore("common-files", &then, "Finished").await;
    office.play(ana, "GET ~/d/old.txt 200\nGET ~/d/new.txt 404").await;
    office.play(ana, "GET ~/recycle_bin/new.txt 200\nDELETE ~/d 204").await;

    office.restore("common-files/d", &then, "Finished").await;
    let body = json!({"NodePaths": ["common-files/d"], "AllMetaProviders": true});
    let found = office.node.call_as(ana, "POST", "/a/meta/bulk/get", body).await;
    assert!(found.to_string().contains("blue"), "the folder has lost its note: {found}");

    office.play(ana, "PUT ~/later.txt precious 201\nDELETE ~/later.txt 204").await;
    office.restore("common-files/recycle_bin", &deleted, "Finished").await;
    office.play(ana, "GET ~/recycle_bin/later.txt 200").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restored_folder_lifts_no_denial_of_a_file_that_was_saved_by_rename() {
    let office = Office::with(&["common-files/a/d/pay.txt"]).await;
    let (_jobs, Office { ana, bob, .. }) = (office.node.start_worker(), &office);
    let then = now();
    office.play(ana, "PUT ~/a/d/part new 201\nMOVE ~/a/d/part ~/a/d/pay.txt 204").await;
    office.set(&bob.id, "deny", "common-files/a/d/pay.txt").await;
    office.play(ana, "MOVE ~/a/d ~/d 201").await;
    office.restore("common-files", &then, "Finished").await;
    office.play(bob, "GET ~/a/d/pay.txt 404\nGET ~/d/pay.txt 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_folder_is_not_restored_below_the_replacement_of_its_denied_parent() {
    let office = Office::with(&["common-files/hr/d/pay.txt"]).await;
    let (_jobs, Office { ana, bob, .. }) = (office.node.start_worker(), &office);
    office.set(&bob.id, "deny", "common-files/hr").await;
    let then = now();
    office.play(ana, "MOVE ~/hr ~/old 201\nMOVE ~/old/d/pay.txt ~/old/pay.txt 201").await;
    office.play(bob, "MKCOL ~/hr 201").await;
    office.play(ana, "MOVE ~/old/d ~/hr/d 201").await;
    office.restore("common-files/hr/d", &then, "Error").await;
    office.play(bob, "GET ~/hr/d/pay.txt 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_that_a_restore_has_recycled_returns_only_into_its_denied_folder() {
    let office = Office::with(&["common-files/hr/d", "common-files/hr/x"]).await;
    let (_jobs, Office { node, ana, bob, .. }) = (office.node.start_worker(), &office);
    office.set(&bob.id, "deny", "common-files/hr").await;
    let then = now();
    office.play(ana, "MOVE ~/hr/d ~/hr/x/d 201\nPUT ~/hr/x/d/pay.txt secret 201").await;
    office.restore("common-files", &then, "Finished").await;
    let recycled = json!({"Nodes": [{"Path": "common-files/recycle_bin/pay.txt"}]});
    let renamed = "MOVE ~/recycle_bin/people ~/people 201";
    for (script, status) in [("MOVE ~/hr ~/people 201\nDELETE ~/people 204", 409), (renamed, 200)] {
        office.play(ana, script).await;
        let answer = node.rest(&ana.token, "POST", "/a/tree/restore", &recycled).await;
        assert_eq!(answer.status, status, "{}", answer.text());
        office.play(bob, "GET ~/hr/d/pay.txt 404\nGET ~/people/d/pay.txt 404").await;
    }
    office.play(ana, "GET ~/people/d/pay.txt 200").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_folder_needs_consent_if_its_bin_has_moved_into_an_older_share() {
    let office = Office::with(&["personal-files/shared", "personal-files/c/d/a.txt"]).await;
    let (_jobs, Office { node, ana, .. }) = (office.node.start_worker(), &office);
    let outer = office.share(&["personal-files/shared"], "r").await;
    let inner = node.create_cell(&ana.token, "Inner", &["personal-files/c"], &[]).await.slug;
    let then = now();
    let script = format!(
        "PUT {inner}/d/a.txt pay 204
        DELETE {inner}/d 204
        MOVE personal-files/c personal-files/shared/c 201"
    );
    office.play(ana, &script).await;
    office.restore_with_consent(&inner, &then).await;
    assert_eq!(office.versions(&format!("{outer}/c/d/a.txt")).await.len(), 1);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_folder_is_skipped_for_a_caller_who_may_not_remove_all_of_it() {
    let office = Office::with(&["common-files/d/a.txt", "common-files/d/hr/pay.txt"]).await;
    let (_jobs, Office { node, ana, bob, .. }) = (office.node.start_worker(), &office);
    office.set(&bob.id, "deny", "common-files/d/hr").await;
    let wanted = json!({"node": "common-files", "at": now()});
    office.play(ana, "PUT ~/d/new.txt x 201\nDELETE ~/d 204").await;
    assert_eq!(run(node, &bob.token, "restore-instant", &wanted).await["Status"], "Finished");
    office.play(bob, "GET ~/d/a.txt 404\nGET ~/recycle_bin/d/a.txt 200").await;
    office.play(ana, "GET ~/recycle_bin/d/hr/pay.txt 200").await;
    office.node.stop().await;
}
