//! Tests that restrictions follow a folder when it is recreated under another id.

use serde_json::json;

use crate::access::{Office, now};
use crate::history::restore::fill;
use crate::jobs::run;

const FILES: [&str; 4] = [
    "common-files/a/denied/in/x.txt",
    "common-files/a/narrow/in/x.txt",
    "common-files/a/ruled/in/x.txt",
    "common-files/a/free/in/x.txt",
];

impl Office {
    /// Restores a path in Ana's name, and checks how the job ends.
    pub(crate) async fn restore(&self, path: &str, at: &str, status: &str) {
        let wanted = json!({"node": path, "at": at});
        let task = run(&self.node, &self.ana.token, "restore-instant", &wanted).await;
        assert_eq!(task["Status"], status, "{task}");
    }

    /// Restricts Bob by a denial, a narrower grant and a security policy.
    async fn restrict(&self) {
        self.set(&self.bob.id, "deny", "common-files/a/denied").await;
        self.set(&self.bob.id, "read", "common-files/a/narrow").await;
        let folder = format!("acl:{}", self.id("common-files/a/ruled").await);
        let group = json!({"Uuid": "test", "ResourceGroup": "acl", "Policies": [{
            "id": "rule", "effect": "deny", "subjects": ["user:bob"], "resources": [folder],
            "actions": ["download"],
        }]});
        self.node.call_as(&self.admin, "PUT", "/a/policy", group).await;
    }

    async fn is_restricted(&self) {
        self.expect(&self.ana, "GET common-files/a/denied/in/x.txt 200").await;
        let script = "GET common-files/a/denied/in/x.txt 404
            GET common-files/a/narrow/in/x.txt 200
            PUT common-files/a/narrow/in/x.txt new 403
            GET common-files/a/ruled/in/x.txt 403
            PUT common-files/a/free/in/x.txt new 204
            DELETE common-files/a 403";
        self.expect(&self.bob, script).await;
        let listed = self.names(&self.bob, "common-files/a").await;
        assert_eq!(listed, ["free", "narrow", "ruled"], "the denied folder is not listed");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restrictions_survive_every_way_of_restoring() {
    let office = Office::with(&FILES).await;
    let _jobs = office.node.start_worker();
    let Office { node, ana, .. } = &office;
    office.restrict().await;
    for paths in [&["common-files/a"][..], &FILES] {
        let then = now();
        office.expect(ana, "DELETE common-files/a 204").await;
        for path in paths {
            office.restore(path, &then, "Finished").await;
        }
        office.is_restricted().await;
    }
    for path in FILES.into_iter().chain(["common-files/a"]) {
        office.expect(ana, &format!("DELETE {path} 204")).await;
    }
    for name in ["x", "x (2)", "x (3)", "x (4)"] {
        let nodes = json!({"Nodes": [{"Path": format!("common-files/recycle_bin/{name}.txt")}]});
        node.call_as(ana, "POST", "/a/tree/restore", nodes).await;
    }
    office.is_restricted().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_large_restore_keeps_restrictions_and_what_is_hidden() {
    let office = Office::with(&FILES).await;
    let (_jobs, Office { node, ana, bob, .. }) = (office.node.start_worker(), &office);
    office.restrict().await;
    office.create(&["common-files/a/trip/x.txt", "common-files/a/z.txt"]).await;
    let then = now();
    let script = "MOVE common-files/a/trip personal-files/trip 201
        MOVE personal-files/trip common-files/a/trip 201
        DELETE common-files/a/denied 204
        PUT common-files/a/part new 201
        MOVE common-files/a/part common-files/a/z.txt 204";
    office.expect(ana, script).await;
    office.set(&bob.id, "deny", "common-files/a/z.txt").await;
    fill(node, &ana.token, "common-files/a/free", 10_001).await;
    office.restore("common-files/a", &then, "Finished").await;
    office.expect(ana, "GET common-files/a/z.txt 200\nDELETE common-files/a/trip/x.txt 204").await;
    office.expect(bob, "GET common-files/a/z.txt 404\nDELETE common-files/a/trip 204").await;
    office.is_restricted().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_folder_of_any_depth_is_restored() {
    let office = Office::with(&FILES).await;
    let _jobs = office.node.start_worker();
    let chain = "/d".repeat(60);
    office.create(&["common-files/a/free/d"]).await;
    for _ in 0..5 {
        office.create(&[&format!("common-files{chain}")]).await;
        office
            .expect(&office.ana, &format!("MOVE common-files/a/free/d common-files{chain}/d 201"))
            .await;
        office.expect(&office.ana, "MOVE common-files/d common-files/a/free/d 201").await;
    }
    let wanted = json!({"node": "common-files/a", "at": now()});
    office.expect(&office.ana, "DELETE common-files/a/free 204").await;
    let task = run(&office.node, &office.ana.token, "restore-instant", &wanted).await;
    assert_eq!(task["Status"], "Finished", "{task}");
    assert_eq!(
        office.names(&office.ana, "common-files/a").await,
        ["denied", "free", "narrow", "ruled"]
    );
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn restrictions_that_are_added_during_a_move_follow_to_the_other_datasource() {
    let office = Office::with(&FILES).await;
    let _jobs = office.node.start_worker();
    let Office { node, ana, bob, .. } = &office;
    let held = &node.chunks.held;
    held.send_replace(true);
    let meanwhile = async {
        node.eventually("a read", async || held.receiver_count() > 0).await;
        office.restrict().await;
        held.send_replace(false);
    };
    tokio::join!(office.expect(ana, "MOVE common-files/a personal-files/a 201"), meanwhile);
    let cell = office.share(&["personal-files/a"], "rw").await;
    for (folder, status) in [("denied", 404), ("ruled", 403), ("free", 200)] {
        office.expect(bob, &format!("GET {cell}/{folder}/in/x.txt {status}")).await;
    }
    office.expect(ana, "COPY personal-files/a common-files/copy 201").await;
    office.expect(bob, "GET common-files/copy/denied/in/x.txt 200").await;
    office.expect(ana, "MOVE personal-files/a common-files/a 201").await;
    office.is_restricted().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restricted_folder_is_not_restored_into_another_of_the_same_name() {
    let office = Office::with(&FILES).await;
    let _jobs = office.node.start_worker();
    office.restrict().await;
    let then = now();
    let folders = ["denied", "narrow", "ruled"].map(|name| format!("common-files/a/{name}"));
    // Only the name of a renamed folder becomes free of its restrictions.
    for folder in &folders {
        let script = format!("MOVE {folder} {folder}-old 201\nDELETE {folder}-old 204");
        office.expect(&office.ana, &script).await;
    }
    office.node.skip_seconds(3_700).await;
    for folder in &folders {
        office.create(&[folder]).await;
        office.restore(&format!("{folder}/in/x.txt"), &then, "Error").await;
        office
            .expect(&office.ana, &format!("GET {folder}/in/x.txt 404\nDELETE {folder} 204"))
            .await;
    }
    office
        .expect(&office.ana, "DELETE common-files/a/free 204\nMKCOL common-files/a/free 201")
        .await;
    office.restore("common-files/a", &then, "Finished").await;
    office.is_restricted().await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_inherited_restriction_can_be_lifted_and_no_right_is_inherited() {
    let office = Office::with(&FILES).await;
    let _jobs = office.node.start_worker();
    let Office { node, admin, ana, bob } = &office;
    office.restrict().await;
    let then = now();
    office.expect(ana, "MOVE common-files/a common-files/old 201").await;
    office.play(ana, &format!("COPY ~@{then}/a ~/a 201")).await;
    let guest = node.external(ana, "guest").await;
    office.set(&guest.id, "read", "common-files/a/free").await;
    office.expect(&guest, "GET common-files/a/free/in/x.txt 200").await;
    office.expect(&guest, "GET common-files/old/free/in/x.txt 404").await;
    for action in ["read", "write"] {
        office.set(&bob.id, action, "common-files/a/narrow").await;
    }
    let denial = json!({"RoleID": bob.id, "NodeID": office.id("common-files/a/denied").await});
    office.expect(ana, "DELETE common-files/old/denied 204").await;
    node.call_as(admin, "POST", "/a/acl/bulk/delete", denial).await;
    let script = "PUT common-files/a/narrow/in/x.txt new 204
        PUT common-files/old/narrow/in/x.txt new 403
        GET common-files/a/denied/in/x.txt 200";
    office.expect(bob, script).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_denial_hides_totals_only_of_folders_that_contain_the_denied_one() {
    let office = Office::with(&FILES).await;
    office.restrict().await;
    office
        .expect(&office.bob, "MKCOL personal-files/f 201\nPUT personal-files/f/a.txt four 201")
        .await;
    assert_eq!(office.stat(&office.bob, "personal-files/f").await["Size"], "4");
    assert_ne!(office.stat(&office.bob, "common-files/a").await["Size"], "20");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_that_a_restore_returns_to_the_bin_has_its_last_origin() {
    let office = Office::with(&FILES).await;
    let (_jobs, ana) = (office.node.start_worker(), &office.ana);
    office.restrict().await;
    office.play(ana, "DELETE ~/a/denied/in/x.txt 204").await;
    let then = now();
    office.play(ana, "MOVE ~/recycle_bin/x.txt ~/a/denied/y.txt 201").await;
    office.restore("common-files/recycle_bin", &then, "Finished").await;
    office
        .play(ana, "DELETE ~/a/denied/y.txt 204\nDELETE ~/recycle_bin 204\nDELETE ~/a/free 204")
        .await;
    office.restore("common-files/recycle_bin", &then, "Finished").await;
    office.play(ana, "GET ~/recycle_bin/x.txt 200\nGET ~/recycle_bin/free/in/x.txt 200").await;
    office.play(&office.bob, "GET ~/recycle_bin/x.txt 404").await;
    office.node.stop().await;
}
