//! Tests that deleting or moving an entry does not take its protection away.

use serde_json::json;

use crate::access::{Office, now};
use crate::jobs::run;

impl Office {
    /// Restores a path in Bob's name, and checks that he still cannot read `secret`.
    async fn restores_without(&self, path: &str, at: &str, secret: &str) {
        let wanted = json!({"node": path, "at": at});
        let task = run(&self.node, &self.bob.token, "restore-instant", &wanted).await;
        assert_eq!(task["Status"], "Finished", "{task}");
        self.expect(&self.bob, &format!("GET {path}/{secret} 404")).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_bin_cannot_be_renamed_and_denied_files_cannot_be_restored() {
    let office = Office::with(&["common-files/hr/pay.txt"]).await;
    let _jobs = office.node.start_worker();
    let Office { ana, bob, .. } = &office;
    office.set(&bob.id, "deny", "common-files/hr").await;
    office.expect(ana, "DELETE common-files/hr/pay.txt 204").await;
    let then = now();
    office.expect(ana, "DELETE common-files/recycle_bin/pay.txt 204").await;
    office.expect(bob, "MOVE common-files/recycle_bin common-files/x 403").await;
    office.expect(ana, "MOVE common-files/recycle_bin common-files/x 403").await;
    office.restores_without("common-files/recycle_bin", &then, "pay.txt").await;
    office.restore("common-files/recycle_bin", &then, "Finished").await;
    office.expect(ana, "GET common-files/recycle_bin/pay.txt 200").await;
    office.expect(bob, "GET common-files/recycle_bin/pay.txt 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn denied_files_that_moved_to_another_datasource_cannot_be_restored() {
    let office = Office::with(&["common-files/a/b/hr/pay.txt"]).await;
    let _jobs = office.node.start_worker();
    office.set(&office.bob.id, "deny", "common-files/a/b/hr").await;
    let then = now();
    office.expect(&office.ana, "MOVE common-files/a/b personal-files/b 201").await;
    office.restores_without("common-files/a", &then, "b/hr/pay.txt").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn emptying_the_bin_of_a_cell_keeps_denied_files_hidden() {
    let office = Office::with(&["common-files/a/hr/pay.txt"]).await;
    let Office { ana, bob, .. } = &office;
    office.set(&bob.id, "deny", "common-files/a/hr").await;
    let cell = office.share(&["common-files/a"], "r").await;
    for (deleted, recycled) in [
        ("recycle_bin/pay.txt", "pay.txt"),
        ("recycle_bin", "recycle_bin/pay.txt"),
        ("recycle_bin", "recycle_bin%20(2)/pay.txt"),
    ] {
        let script = format!(
            "DELETE {cell}/hr/pay.txt 204
             DELETE common-files/a/{deleted} 204
             GET common-files/recycle_bin/{recycled} 200
             PUT {cell}/hr/pay.txt x 201"
        );
        office.expect(ana, &script).await;
        office.expect(bob, &format!("GET common-files/recycle_bin/{recycled} 404")).await;
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_recycled_before_sharing_stays_hidden_when_it_is_purged() {
    let office = Office::with(&["personal-files/a/old.txt"]).await;
    let Office { node, ana, bob, .. } = &office;
    let earlier = node.create_cell(&ana.token, "Earlier", &["personal-files/a"], &[]).await.slug;
    office.expect(ana, &format!("DELETE {earlier}/old.txt 204")).await;
    let cell = office.share(&["personal-files/a"], "r").await;
    let then = now();
    let nodes = json!([{"Path": "personal-files/a/recycle_bin/old.txt"}]);
    let purge = json!({"Nodes": nodes, "RemovePermanently": true});
    node.call_as(ana, "POST", "/a/tree/delete", purge).await;
    office.expect(bob, &format!("GET {cell}@{then}/recycle_bin/old.txt 404")).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_that_may_not_be_downloaded_cannot_be_dropped_into_a_cell() {
    let office = Office::with(&["common-files/hr/pay.txt", "common-files/drop"]).await;
    let Office { node, admin, bob, .. } = &office;
    let folder = format!("acl:{}", office.id("common-files/hr").await);
    let group = json!({"Uuid": "test", "ResourceGroup": "acl", "Policies": [{
        "id": "rule", "effect": "deny", "subjects": ["*"], "resources": [folder],
        "actions": ["download"],
    }]});
    node.call_as(admin, "PUT", "/a/policy", group).await;
    let cell = office.share(&["common-files/drop"], "w").await;
    let script = format!(
        "PUT {cell}/own.txt x 201
         MOVE common-files/hr/pay.txt {cell}/pay.txt 403"
    );
    office.expect(bob, &script).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_denial_survives_a_restore_and_moves_between_datasources() {
    let office = Office::with(&["common-files/a/hr/pay.txt", "common-files/a/own.txt"]).await;
    let _jobs = office.node.start_worker();
    let Office { node, ana, bob, .. } = &office;
    let is_still_denied = async || {
        for file in ["hr/pay.txt", "own.txt"] {
            office.expect(ana, &format!("GET common-files/a/{file} 200")).await;
            office.expect(bob, &format!("GET common-files/a/{file} 404")).await;
        }
    };
    office.set(&bob.id, "deny", "common-files/a/hr").await;
    office.set(&bob.id, "deny", "common-files/a/own.txt").await;
    let wanted = json!({"node": "common-files/a", "at": now()});
    office.expect(ana, "DELETE common-files/a 204").await;
    let task = run(node, &ana.token, "restore-instant", &wanted).await;
    assert_eq!(task["Status"], "Finished", "{task}");
    is_still_denied().await;
    office.expect(ana, "MOVE common-files/a personal-files/a 201").await;
    office.expect(ana, "MOVE personal-files/a common-files/a 201").await;
    is_still_denied().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_entry_keeps_its_protection_however_it_moves_in_a_bin() {
    let office =
        Office::with(&["common-files/hr/a.txt", "common-files/hr/b.txt", "common-files/old"]).await;
    let Office { ana, bob, .. } = &office;
    office.set(&bob.id, "deny", "common-files/hr").await;
    let script = "DELETE common-files/hr/a.txt 204
        DELETE common-files/old 204
        MOVE common-files/recycle_bin/a.txt common-files/recycle_bin/c.txt 201
        MOVE common-files/hr/b.txt common-files/recycle_bin/b.txt 201
        MOVE common-files/recycle_bin/c.txt common-files/recycle_bin/old/c.txt 403";
    office.expect(ana, script).await;
    assert_eq!(office.names(bob, "common-files/recycle_bin").await, ["old"]);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nothing_is_moved_into_a_deleted_folder() {
    let office = Office::with(&["common-files/c/live/a.txt", "common-files/c/old"]).await;
    office.create(&["common-files/c/old/recycle_bin"]).await;
    let cell = office.share(&["common-files/c"], "rw").await;
    let script = "DELETE ~/old 204
        MOVE ~/live ~/recycle_bin/old/live 403
        MOVE ~/live ~/recycle_bin/old/recycle_bin/live 403
        MOVE ~/live ~/recycle_bin/live 201";
    office.expect(&office.bob, &script.replace('~', &cell)).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_bin_with_hidden_entries_protects_the_folders_above_it() {
    let office = Office::with(&["common-files/a/hr/pay.txt", "common-files/top/in"]).await;
    let _jobs = office.node.start_worker();
    let Office { node, ana, bob, .. } = &office;
    office.set(&bob.id, "deny", "common-files/a/hr").await;
    let cell = office.share(&["common-files/a"], "r").await;
    let script = format!(
        "DELETE {cell}/hr/pay.txt 204
        MOVE common-files/a/hr common-files/hr 201
        MOVE common-files/a common-files/top/in/a 201
        MOVE common-files/top personal-files/top 409"
    );
    office.expect(ana, &script).await;
    let purge = json!({"Nodes": [{"Path": "common-files/top"}], "RemovePermanently": true});
    assert_eq!(node.status_as(bob, "POST", "/a/tree/delete", purge.clone()).await, 403);
    office.expect(ana, "DELETE common-files/top/in/a/recycle_bin/pay.txt 204").await;
    assert_eq!(node.status_as(bob, "POST", "/a/tree/delete", purge).await, 200);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_cell_hides_history_from_when_its_folder_was_inaccessible() {
    let office =
        Office::with(&["common-files/a/b/plan.txt", "common-files/hr", "common-files/c"]).await;
    let Office { ana, bob, .. } = &office;
    office.set(&bob.id, "deny", "common-files/hr").await;
    let cell = office.share(&["common-files/a/b"], "r").await;
    let early = now();
    office.expect(ana, "MOVE common-files/a common-files/c/a 201").await;
    office.expect(bob, &format!("GET {cell}@{early}/plan.txt 200")).await;
    office.expect(ana, "MOVE common-files/c/a common-files/hr/a 201").await;
    office.expect(ana, "PUT common-files/hr/a/b/plan.txt secret 204").await;
    let away = now();
    office.expect(ana, "PUT common-files/hr/a/b/plan.txt public 204").await;
    for (from, to) in [("hr/a", "a"), ("a/b", "c/b")] {
        office.expect(ana, &format!("MOVE common-files/{from} common-files/{to} 201")).await;
        office.expect(bob, &format!("GET {cell}/plan.txt 200")).await;
        office.expect(bob, &format!("GET {cell}@{away}/plan.txt 410")).await;
        office.expect(ana, &format!("GET {cell}@{away}/plan.txt 200")).await;
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_puts_nothing_into_a_namesake_in_a_bin() {
    let office =
        Office::with(&["common-files/c/hr/pay.txt", "common-files/c/hr/2026/pay.txt"]).await;
    let _jobs = office.node.start_worker();
    let Office { ana, bob, .. } = &office;
    let cell = office.share(&["common-files/c"], "rw").await;
    let bin = "common-files/c/recycle_bin";
    let delete_in = async |folder: &str| {
        for name in ["pay.txt", "2026"] {
            office.expect(ana, &format!("DELETE {folder}/{name} 204")).await;
        }
    };
    office.set(&bob.id, "deny", "common-files/c/hr").await;
    delete_in(&format!("{cell}/hr")).await;
    let then = now();
    delete_in(bin).await;
    office.create(&["common-files/c/pay.txt", "common-files/c/2026/own.txt"]).await;
    delete_in(&cell).await;
    office.restore(&format!("{bin}/2026/pay.txt"), &then, "Error").await;
    office.restore("common-files/c", &then, "Finished").await;
    for path in ["pay.txt", "2026/pay.txt"] {
        office.expect(ana, &format!("GET {bin}/{path} 200")).await;
        office.expect(bob, &format!("GET {bin}/{path} 404")).await;
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_stays_hidden_if_one_batch_recycles_it_and_moves_its_folder_into_a_cell() {
    let office = Office::with(&["personal-files/f/pay.txt", "personal-files/open/a.txt"]).await;
    let Office { node, ana, bob, .. } = &office;
    let own = node.create_cell(&ana.token, "Own", &["personal-files/f"], &[]).await.slug;
    let cell = office.share(&["personal-files/open"], "r").await;
    let steps = json!([
        {"Type": "DELETE", "Path": format!("{own}/pay.txt")},
        {"Type": "MOVE", "Path": "personal-files/f", "Target": "personal-files/open/f"},
    ]);
    node.call_as(ana, "POST", "/a/tree/batch", json!({"Operations": steps})).await;
    office.expect(ana, "GET personal-files/open/f/recycle_bin/pay.txt 200").await;
    office.expect(bob, &format!("GET {cell}/f/recycle_bin/pay.txt 404")).await;
    office.node.stop().await;
}
