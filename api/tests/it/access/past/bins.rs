//! Tests that no entry gains or loses the role of a recycle bin, and that deleted entries stay with
//! the people who may see them.

use serde_json::{Value, json};

use crate::access::{Office, now};

impl Office {
    /// Shows a folder of `pydiods1` to everybody as a workspace, and returns the status.
    pub(crate) async fn show_folder(&self, slug: &str, folder: &str) -> u16 {
        let body = json!({
            "RootNodes": {"1": {"Path": format!("pydiods1/{folder}")}},
            "Attributes": json!({"DEFAULT_RIGHTS": "rw"}).to_string(),
            "AllowOverlap": true,
        });
        let path = format!("/a/workspace/{slug}");
        self.node.status_as(&self.admin, "PUT", &path, body).await
    }

    /// Takes an entry out of its bin in Ana's name.
    pub(crate) async fn take_out(&self, path: &str) {
        let body = json!({"Nodes": [{"Path": path}]});
        self.node.call_as(&self.ana, "POST", "/a/tree/restore", body).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_bin_is_neither_moved_nor_replaced_nor_made_a_workspace() {
    let office = Office::with(&["common-files/p/a.txt", "common-files/q"]).await;
    let cell = office.share(&["common-files/p"], "r").await;
    let script = format!(
        "DELETE {cell}/a.txt 204
        MOVE ~/q ~/recycle_bin 403
        MOVE ~/q ~/p/recycle_bin 403
        COPY ~/q ~/p/recycle_bin 403
        MOVE ~/p/recycle_bin ~/q/recycle_bin 403"
    );
    office.play(&office.ana, &script).await;
    assert_eq!(office.show_folder("inner", "common-files/p/recycle_bin").await, 403);
    office.take_out("common-files/p/recycle_bin/a.txt").await;
    office.play(&office.ana, "GET ~/p/a.txt 200").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_folder_returns_as_a_bin_only_if_it_was_one() {
    let office = Office::with(&["common-files/p/recycle_bin", "common-files/q/a.txt"]).await;
    let (cell, ana) = (office.share(&["common-files/q"], "r").await, &office.ana);
    office.play(ana, &format!("DELETE {cell}/a.txt 204")).await;
    office.play(ana, "DELETE ~/p/recycle_bin 204\nDELETE ~/q/recycle_bin 204").await;
    office.take_out("common-files/recycle_bin/recycle_bin (2)").await;
    office.take_out("common-files/recycle_bin/recycle_bin").await;
    office.play(ana, "MOVE ~/p/recycle_bin ~/x 201\nMOVE ~/q/recycle_bin ~/y 403").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_brings_back_a_deleted_bin_with_its_protection() {
    let office = Office::with(&["common-files/c/hr/pay.txt"]).await;
    let (_jobs, Office { ana, bob, .. }) = (office.node.start_worker(), &office);
    office.set(&bob.id, "deny", "common-files/c/hr").await;
    let cell = office.share(&["common-files/c"], "r").await;
    office.play(ana, &format!("DELETE {cell}/hr/pay.txt 204")).await;
    let then = now();
    office.play(ana, "DELETE ~/c/recycle_bin 204").await;
    office.restore("common-files", &then, "Finished").await;
    office.play(ana, "GET ~/c/recycle_bin/pay.txt 200").await;
    office.play(bob, "GET ~/c/recycle_bin/pay.txt 404").await;
    office.take_out("common-files/c/recycle_bin/pay.txt").await;
    office.play(ana, "GET ~/c/hr/pay.txt 200").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_bin_with_hidden_entries_does_not_enter_another_workspace() {
    let office = Office::with(&["common-files/c/hr/pay.txt"]).await;
    let Office { ana, bob, .. } = &office;
    assert_eq!(office.show_folder("other", "other").await, 200);
    assert_eq!(office.show_folder("inner", "common-files/inner").await, 200);
    office.set(&bob.id, "deny", "common-files/c/hr").await;
    let cell = office.share(&["common-files/c"], "r").await;
    office.play(ana, &format!("DELETE {cell}/hr/pay.txt 204\nMOVE ~/c/hr ~/hr 201")).await;
    office.play(bob, "MOVE ~/c other/c 403\nMOVE ~/c ~/inner/c 403\nMOVE ~/c ~/d 201").await;
    office.play(ana, "DELETE ~/d/recycle_bin/pay.txt 204").await;
    office.play(bob, "MOVE ~/d other/d 201").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_entry_does_not_return_to_a_workspace_that_has_taken_the_slug() {
    let office = Office::with(&[]).await;
    let Office { node, admin, ana, .. } = &office;
    assert_eq!(office.show_folder("hr", "first").await, 200);
    office.play(ana, "MKCOL hr/d 201\nPUT hr/d/pay.txt x 201\nDELETE hr/d/pay.txt 204").await;
    node.call_as(admin, "DELETE", "/a/workspace/hr", Value::Null).await;
    assert_eq!(office.show_folder("old", "first").await, 200);
    assert_eq!(office.show_folder("hr", "second").await, 200);
    office.take_out("old/recycle_bin/pay.txt").await;
    office.play(ana, "GET old/d/pay.txt 200\nGET hr/d/pay.txt 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_entries_of_a_bin_keep_their_origin_if_a_restore_recreates_its_parent() {
    let office = Office::with(&["common-files/a/c/hr/pay.txt"]).await;
    let (_jobs, Office { ana, bob, .. }) = (office.node.start_worker(), &office);
    office.set(&bob.id, "deny", "common-files/a/c/hr").await;
    let cell = office.share(&["common-files/a/c"], "r").await;
    office.play(ana, &format!("DELETE {cell}/hr/pay.txt 204")).await;
    let then = now();
    office.play(ana, "PUT ~/a/c/new.txt x 201\nMOVE ~/a/c ~/c 201").await;
    office.restore("common-files", &then, "Finished").await;
    office.play(ana, "GET ~/a/c/recycle_bin/pay.txt 200").await;
    office.play(bob, "GET ~/a/c/recycle_bin/pay.txt 404").await;
    let paths = ["common-files/a/c/recycle_bin/pay.txt"];
    let body = json!({"NodePaths": paths, "AllMetaProviders": true});
    let found = office.node.call_as(ana, "POST", "/a/meta/bulk/get", body).await;
    assert!(found.to_string().contains("recycle_restore"), "the note is lost: {found}");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_entry_that_is_recreated_in_a_bin_does_not_get_the_origin_of_its_copy() {
    let office = Office::with(&["common-files/hr/pay.txt", "common-files/hr/d/pay.txt"]).await;
    let (_jobs, Office { ana, bob, .. }) = (office.node.start_worker(), &office);
    office.set(&bob.id, "deny", "common-files/hr").await;
    for name in ["pay.txt", "d"] {
        office.set(&bob.id, "read", &format!("common-files/hr/{name}")).await;
        let script = format!(
            "COPY ~@{}/hr/{name} ~/hr/blank 201
            MOVE ~/hr/blank ~/blank-{name} 201
            DELETE ~/hr/{name} 204",
            now()
        );
        office.play(ana, &script).await;
    }
    let then = now();
    office.play(ana, "DELETE ~/recycle_bin/pay.txt 204\nDELETE ~/recycle_bin/d 204").await;
    office.restore("common-files/recycle_bin", &then, "Finished").await;
    office.play(ana, "GET ~/recycle_bin/pay.txt 200\nGET ~/recycle_bin/d/pay.txt 200").await;
    office.play(bob, "GET ~/recycle_bin/pay.txt 404\nGET ~/recycle_bin/d/pay.txt 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn what_was_in_a_bin_before_it_entered_a_cell_stays_hidden() {
    let files = ["common-files/d/old.txt", "common-files/d/moved.txt", "common-files/p"];
    let office = Office::with(&files).await;
    let (_jobs, Office { ana, bob, .. }) = (office.node.start_worker(), &office);
    let cell = office.share(&["common-files/p"], "r").await;
    let own = office.share(&["common-files/d"], "r").await;
    let script = format!(
        "DELETE {own}/old.txt 204
        MOVE common-files/d/moved.txt common-files/d/recycle_bin/moved.txt 201
        MOVE common-files/d common-files/p/d 201"
    );
    office.expect(ana, &script).await;
    let (then, bin) = (now(), "common-files/p/d/recycle_bin");
    let hidden = format!(
        "GET {cell}/d/recycle_bin/old.txt 404
        GET {cell}/d/recycle_bin/moved.txt 404
        GET {cell}@{then}/d/recycle_bin/old.txt 404"
    );
    office.expect(bob, &hidden).await;
    office.expect(ana, &format!("MOVE {bin}/old.txt common-files/p/taken.txt 201")).await;
    office.expect(bob, &hidden).await;
    office.restore("common-files/p", &then, "Finished").await;
    office.expect(bob, &hidden).await;
    let nodes = json!({"Nodes": [{"Path": "common-files/p/d"}], "RemovePermanently": true});
    office.node.call_as(ana, "POST", "/a/tree/delete", nodes).await;
    office.restore("common-files/p/d", &then, "Finished").await;
    office.expect(ana, &format!("GET {bin}/old.txt 200")).await;
    office.expect(bob, &hidden).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_file_becomes_a_version_of_one_in_a_bin() {
    let office = Office::with(&["common-files/old.txt", "common-files/new.txt"]).await;
    office.set(&office.bob.id, "deny", "common-files/old.txt").await;
    let script = "DELETE common-files/old.txt 204
        MOVE common-files/new.txt common-files/recycle_bin/old.txt 403
        GET common-files/new.txt 200";
    office.expect(&office.ana, script).await;
    office.node.stop().await;
}
