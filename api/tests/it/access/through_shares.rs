//! Tests that a cell behaves like a workspace in the calls about files.

use serde_json::{Value, json};

use super::{COMMON, Office, acl_row, now};
use crate::jobs::run;
use crate::people_fixtures::{column, text_of};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_find_a_cell_beside_their_workspaces() {
    let office = Office::with(&["personal-files/f/a.txt"]).await;
    let Office { node, admin, bob, .. } = &office;
    let cell = office.share(&["personal-files/f"], "r").await;
    assert_eq!(office.names(bob, "").await, ["common-files", "personal-files", &cell]);
    assert_eq!(office.names(admin, "").await, ["common-files", "personal-files"]);
    assert_eq!(office.stat(bob, &cell).await["MetaStore"]["ws_scope"], "\"ROOM\"");
    let state = node.rest(&bob.token, "GET", "/a/frontend/state", &Value::Null).await.text();
    assert!(state.contains(&format!("\"{cell}\" acl=\"r\"")), "{state}");
    assert!(office.dav(bob, "PROPFIND", "", "").await.text().contains(&cell));
    let script = format!(
        "GET {cell}/a.txt 200
         PUT {cell}/a.txt x 403"
    );
    office.expect(bob, &script).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cell_follows_its_folder_into_the_bin_and_back() {
    let office = Office::with(&["personal-files/f/a.txt"]).await;
    let Office { ana, bob, .. } = &office;
    let cell = office.share(&["personal-files/f"], "rw").await;
    let script = format!(
        "MOVE personal-files/f personal-files/g 201
         GET {cell}/a.txt 200
         DELETE personal-files/g 204"
    );
    office.expect(ana, &script).await;
    let script = format!(
        "GET {cell}/a.txt 404
         PROPFIND {cell} 404"
    );
    office.expect(bob, &script).await;
    office.expect(ana, "MOVE personal-files/recycle_bin/g personal-files/g 201").await;
    office.expect(bob, &format!("PUT {cell}/a.txt x 204")).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_past_of_a_cell_begins_when_it_is_shared() {
    let office = Office::with(&["personal-files/f/a.txt", "personal-files/f/gone.txt"]).await;
    let Office { node, ana, bob, .. } = &office;
    let old = text_of(&office.stat(ana, "personal-files/f/a.txt").await["Etag"]);
    let feed = node.call_as(ana, "GET", "/a/changes?workspace=personal-files", Value::Null).await;
    let before = now();
    let script = "PUT personal-files/f/a.txt second 204
                  DELETE personal-files/f/gone.txt 204";
    office.expect(ana, script).await;
    let cell = office.share(&["personal-files/f"], "rw").await;
    let script = format!(
        "PUT {cell}/a.txt third 204
         GET {cell}/a.txt?versionId={old} 404
         GET {cell}@{before}/a.txt 410
         COPY {cell}@{before}/gone.txt {cell}/back.txt 410"
    );
    office.expect(bob, &script).await;
    let versions = format!("/n/node/{}/versions", office.id("personal-files/f/a.txt").await);
    for (who, numbers) in [(bob, &["3", "2"][..]), (ana, &["3", "2", "1"])] {
        assert_eq!(
            column(&node.call_as(who, "POST", &versions, json!({})).await["Versions"], "/Number"),
            numbers
        );
    }
    assert_eq!(
        node.status_as(bob, "POST", &format!("{versions}/{old}/promote"), json!({})).await,
        404
    );
    let feed = format!("/a/changes?workspace={cell}&position={}", text_of(&feed["Position"]));
    assert_eq!(
        column(&node.call_as(bob, "GET", &feed, Value::Null).await["Changes"], "/Type"),
        ["UPDATE_CONTENT"]
    );
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_destroys_nothing() {
    let office = Office::with(&["common-files/f/a.txt"]).await;
    let Office { node, admin, ana, bob } = &office;
    let skip = json!({"Attributes": r#"{"SKIP_RECYCLE":true}"#});
    node.call_as(admin, "PUT", "/a/workspace/common-files", skip).await;
    let cell = office.share(&["common-files/f"], "rw").await;
    let destroy = json!({"Nodes": [{"Path": format!("{cell}/a.txt")}], "RemovePermanently": true});
    assert_eq!(node.status_as(bob, "POST", "/a/tree/delete", destroy).await, 403);
    let script = format!(
        "MOVE {cell}/a.txt common-files/a.txt 201
         DELETE common-files/a.txt 204
         MOVE {cell}/recycle_bin/a.txt personal-files/a.txt 403
         MOVE {cell}/recycle_bin/a.txt common-files/a.txt 403
         DELETE {cell}/recycle_bin/a.txt 403
         DELETE {cell}/recycle_bin 403"
    );
    office.expect(bob, &script).await;
    let recycled = json!({"Nodes": [{"Path": format!("{cell}/recycle_bin/a.txt")}]});
    node.call_as(ana, "POST", "/a/tree/restore", recycled).await;
    office.expect(ana, "GET common-files/f/a.txt 200").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restoring_a_cell_recycles_the_newer_files() {
    let office = Office::with(&["personal-files/f/a.txt"]).await;
    let Office { node, bob, .. } = &office;
    let _jobs = office.node.start_worker();
    let cell = office.share(&["personal-files/f"], "rw").await;
    let wanted = json!({"node": cell, "at": now()});
    let script = format!(
        "PUT {cell}/a.txt second 204
         PUT {cell}/b.txt x 201"
    );
    office.expect(bob, &script).await;
    let task = run(node, &bob.token, "restore-instant", &wanted).await;
    assert_eq!(task["Status"], "Finished", "{task}");
    assert_eq!(office.dav(bob, "GET", &format!("{cell}/a.txt"), "").await.text(), "first");
    assert_eq!(office.names(bob, &format!("{cell}/recycle_bin")).await, ["b.txt"]);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn folders_are_copied_out_of_a_cell_and_moved_into_it() {
    let office = Office::with(&["personal-files/f/d/a.txt"]).await;
    let Office { node, bob, .. } = &office;
    let _jobs = office.node.start_worker();
    let cell = office.share(&["personal-files/f"], "rw").await;
    let wanted = json!({"nodes": [format!("{cell}/d")], "target": "common-files/far"});
    let task = run(node, &bob.token, "copy", &wanted).await;
    assert_eq!(task["Status"], "Finished", "{task}");
    let script = format!(
        "COPY {cell}/d personal-files/near 201
         MOVE personal-files/near {cell}/near 201
         MOVE common-files/far {cell}/far 201
         MOVE {cell}/far {cell}/near/far 201
         GET {cell}/near/far/a.txt 200"
    );
    office.expect(bob, &script).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_step_of_a_batch_has_the_reach_of_its_own_workspace() {
    let office = Office::with(&["personal-files/f/a.txt", "personal-files/f/hidden/b.txt"]).await;
    let Office { node, bob, .. } = &office;
    let cell = office.share(&["personal-files/f"], "rw").await;
    office.set(&bob.id, "deny", "personal-files/f/hidden").await;
    let own = json!({"Type": "PUT_FILE", "Path": "personal-files/own.txt"});
    let delete = |name: &str| json!({"Type": "DELETE", "Path": format!("{cell}/{name}")});
    for (steps, status) in
        [(json!([own, delete("hidden/b.txt")]), 404), (json!([delete("a.txt"), own]), 200)]
    {
        let crosses_parts = node.home_group(&bob.id) != node.home_group(&office.ana.id);
        let status = if crosses_parts { 400 } else { status };
        assert_eq!(
            node.status_as(bob, "POST", "/a/tree/batch", json!({"Operations": steps})).await,
            status
        );
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn members_write_within_the_quotas_of_the_owner_and_the_parent() {
    let office = Office::with(&[
        "personal-files/f",
        "personal-files/a.txt",
        "common-files/f",
        "common-files/a.txt",
    ])
    .await;
    let Office { node, admin, bob, .. } = &office;
    let mut quota = acl_row("ROOT_GROUP", "quota", COMMON, "");
    quota["Action"]["Value"] = json!("10");
    node.call_as(admin, "PUT", "/a/acl", quota).await;
    node.call_as(admin, "PUT", "/a/user/ana", json!({"Attributes": {"skep:quota_bytes": "10"}}))
        .await;
    for folder in ["personal-files/f", "common-files/f"] {
        let cell = office.share(&[folder], "rw").await;
        office.expect(bob, &format!("PUT {cell}/b.txt 123456 507")).await;
        office.expect(bob, &format!("PUT {cell}/b.txt 12345 201")).await;
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_lock_of_a_removed_member_can_be_broken() {
    let office = Office::with(&["personal-files/f/a.txt"]).await;
    let Office { node, ana, bob, .. } = &office;
    let cell =
        node.create_cell(&ana.token, "Work", &["personal-files/f"], &[(&bob.id, "rw")]).await;
    office.expect(bob, &format!("LOCK {}/a.txt 200", cell.slug)).await;
    let locks = "/a/skep/locks/personal-files/f/a.txt";
    assert_eq!(node.status_as(ana, "DELETE", locks, Value::Null).await, 403);
    node.call_as(ana, "DELETE", &format!("/a/share/cell/{}", cell.uuid), Value::Null).await;
    office.expect(ana, "PUT personal-files/f/a.txt x 423").await;
    assert_eq!(node.call_as(ana, "DELETE", locks, Value::Null).await["Broken"], "1");
    office.expect(ana, "PUT personal-files/f/a.txt x 204").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_cannot_put_a_cells_entries_under_a_grant_of_their_own() {
    let files = ["common-files/c/docs/a.txt", "common-files/c/his", "common-files/up/own/b.txt"];
    let office = Office::with(&files).await;
    for folder in ["common-files/c/his", "common-files/up/own"] {
        for action in ["read", "write"] {
            office.set(&office.bob.id, action, folder).await;
        }
    }
    let cell = office.share(&["common-files/c"], "rw").await;
    let script = format!(
        "MOVE common-files/up/own {cell}/own 403
         MOVE common-files/up {cell}/up 403
         MOVE common-files/up/own/b.txt {cell}/b.txt 201
         MOVE {cell}/docs {cell}/his/docs 403
         MKCOL {cell}/his/empty 201
         DELETE {cell}/his/empty 204
         MOVE {cell}/recycle_bin/empty {cell}/his/empty 403
         COPY {cell}/docs {cell}/his/docs 201
         DELETE {cell}/his/docs/a.txt 204
         MOVE {cell}/recycle_bin/a.txt {cell}/his/docs/a.txt 403
         MOVE {cell}/b.txt {cell}/docs/b.txt 201"
    );
    office.expect(&office.bob, &script).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_archive_of_a_cell_leaves_out_its_hidden_items() {
    let items = ["common-files/hidden.txt", "common-files/open.txt"];
    let office = Office::with(&items).await;
    let (cell, bob) = (office.share(&items, "r").await, &office.bob);
    office.set(&bob.id, "deny", items[0]).await;
    let url = format!("/a/skep/archive?path={cell}");
    let archive = office.node.send(super::request(&bob.token, "GET", &url, "")).await;
    let text = String::from_utf8_lossy(&archive.body);
    assert!(text.contains("open.txt") && !text.contains("hidden"), "{text}");
    office.node.stop().await;
}
