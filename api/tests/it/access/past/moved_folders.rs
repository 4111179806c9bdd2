//! Tests that restores and time travel follow renames and moves.
//!
//! Invariant: following gives nobody a content without consent, and names no hidden place.

use serde_json::{Value, json};

use crate::access::{Office, now};
use crate::jobs::run;
use crate::people_fixtures::Person;

const BIN: &str = "common-files/recycle_bin";

impl Office {
    /// Previews the restore of a path in `common-files`. An empty instant means its bin.
    async fn effect(&self, who: &Person, path: &str, at: &str) -> Value {
        let wanted = json!({"Paths": [format!("common-files/{path}")], "At": at, "InPlace": true});
        self.node.call_as(who, "POST", "/a/skep/restore/preview", wanted).await["Effects"][0].take()
    }

    /// Restores a path of the past at the target of its preview, and returns the job's task.
    async fn restore_in_place(&self, path: &str, at: &str, into_shares: bool) -> Value {
        let target = self.effect(&self.ana, path, at).await["Target"].take();
        let node = format!("common-files/{path}");
        let wanted = json!({"node": node, "at": at, "target": target, "intoShares": into_shares});
        run(&self.node, &self.ana.token, "restore-instant", &wanted).await
    }

    async fn take_from_bin(&self, who: &Person, name: &str, into_shares: Option<bool>) -> String {
        let wanted =
            json!({"Nodes": [{"Path": format!("{BIN}/{name}")}], "IntoShares": into_shares});
        self.node.rest(&who.token, "POST", "/a/tree/restore", &wanted).await.text()
    }

    async fn text_at(&self, path: &str) -> String {
        self.dav(&self.ana, "GET", &format!("common-files/{path}"), "").await.text()
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_past_returns_where_the_item_or_its_folder_is_now() {
    let files = ["a.txt", "b.txt", "c.txt", "sub/d.txt"].map(|it| format!("common-files/old/{it}"));
    let office = Office::with(&files.each_ref().map(String::as_str)).await;
    let (_jobs, Office { node, ana, .. }) = (office.node.start_worker(), &office);
    let id = office.id(&files[0]).await;
    let then = now();
    let damage = "PUT ~/old/a.txt bad 204
        PUT ~/old/c.txt bad 204
        PUT ~/old/later.txt new 201
        DELETE ~/old/b.txt 204
        DELETE ~/old/sub 204
        MOVE ~/old ~/new 201
        MOVE ~/new/a.txt ~/new/z.txt 201";
    office.play(ana, damage).await;
    for (path, target) in [("a.txt", "z.txt"), ("b.txt", "b.txt"), ("sub/d.txt", "sub/d.txt")] {
        let effect = office.effect(ana, &format!("old/{path}"), &then).await;
        assert_eq!(effect["Target"], format!("common-files/new/{target}"), "{effect}");
        assert_eq!([&effect["NeedsConsent"], &effect["IsTaken"]], [false, false], "{effect}");
        assert_ne!(office.text_at(&format!("new/{target}")).await, "first", "a preview changed it");
        let task = office.restore_in_place(&format!("old/{path}"), &then, false).await;
        assert_eq!(office.text_at(&format!("new/{target}")).await, "first", "{task}");
    }
    assert_eq!(office.id("common-files/new/z.txt").await, id);

    let effect = office.effect(ana, "old", &then).await;
    // The real `sub` replaces the recreated one, and takes `d.txt` from it.
    let counts = ["Undeleted", "Reverted", "Moved", "Recycled"].map(|kind| &effect[kind]);
    assert_eq!(counts, [1, 1, 2, 2], "{effect}");
    let task = office.restore_in_place("old", &then, false).await;
    let said = "1 undeleted, 1 got an older version, 2 moved back, 2 removed";
    assert!(task.to_string().contains(said), "{task}");
    assert_eq!(office.names(ana, "common-files/new").await, ["a.txt", "b.txt", "c.txt", "sub"]);
    assert_eq!(office.names(ana, "common-files").await, ["new", "recycle_bin"]);

    let elsewhere = json!({"node": files[0], "at": then, "target": "common-files/a.txt"});
    let begin = json!({"JsonParameters": elsewhere.to_string()});
    assert_eq!(node.status_as(ana, "PUT", "/a/jobs/user/restore-instant", begin).await, 409);
    office.restore(&files[0], &then, "Finished").await;
    assert_eq!(office.id(&files[0]).await, id, "without a target, it returns to its old path");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_item_returns_to_its_renamed_folder() {
    let office = Office::with(&["common-files/old/b.txt", "common-files/old/sub/c.txt"]).await;
    let ana = &office.ana;
    let script = "DELETE ~/old/b.txt 204
        DELETE ~/old/sub/c.txt 204
        DELETE ~/old/sub 204
        MOVE ~/old ~/new 201
        MKCOL ~/old 201";
    office.play(ana, script).await;
    for (name, target) in [("b.txt", "b.txt"), ("c.txt", "sub/c.txt"), ("sub", "sub")] {
        let effect = office.effect(ana, &format!("recycle_bin/{name}"), "").await;
        assert_eq!(effect["Target"], format!("common-files/new/{target}"), "{effect}");
        let said = office.take_from_bin(ana, name, Some(false)).await;
        assert!(said.contains("RestoreJobs"), "{said}");
    }
    office.play(ana, "GET ~/new/b.txt 200\nGET ~/new/sub/c.txt 200").await;
    assert!(office.names(ana, "common-files/old").await.is_empty());
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn following_a_folder_to_new_readers_needs_consent() {
    let folders = ["public", "plain", "vault"].map(|name| format!("common-files/{name}"));
    let office = Office::with(&folders.each_ref().map(String::as_str)).await;
    let (_jobs, Office { node, ana, bob, .. }) = (office.node.start_worker(), &office);
    node.create_link(&ana.token, "common-files/public", &["Download"]).await;
    office.set(&bob.id, "deny", "common-files/vault").await;
    for (old, new) in [("plain/a", "public/a"), ("vault/b", "plain/b"), ("plain/c", "plain/linked")]
    {
        let files = ["f.txt", "g.txt", "h.txt"].map(|name| format!("common-files/{old}/{name}"));
        office.create(&files.each_ref().map(String::as_str)).await;
        let then = now();
        let script = format!(
            "PUT ~/{old}/f.txt redacted 204
            DELETE ~/{old}/g.txt 204
            DELETE ~/{old}/h.txt 204
            MOVE ~/{old} ~/{new} 201"
        );
        office.play(ana, &script).await;
        if new.ends_with("linked") {
            node.create_link(&ana.token, &format!("common-files/{new}"), &["Download"]).await;
        }
        for path in [format!("{old}/f.txt"), format!("{old}/g.txt"), old.to_owned()] {
            assert_eq!(office.effect(ana, &path, &then).await["NeedsConsent"], true, "{path}");
            let task = office.restore_in_place(&path, &then, false).await;
            assert_eq!(task["ErrorCode"], "into-shares", "{path}: {task}");
        }
        assert_eq!(office.effect(ana, "recycle_bin/g.txt", "").await["NeedsConsent"], true);
        assert!(office.take_from_bin(ana, "g.txt", Some(false)).await.contains("into-shares"));
        // A client that cannot ask gets the old path.
        office.take_from_bin(ana, "h.txt", None).await;
        assert_eq!(office.text_at(&format!("{old}/h.txt")).await, "first");
        assert_eq!(office.names(ana, &format!("common-files/{new}")).await, ["f.txt"]);
        assert_eq!(office.text_at(&format!("{new}/f.txt")).await, "redacted");

        office.take_from_bin(ana, "g.txt", Some(true)).await;
        office.restore_in_place(&format!("{old}/f.txt"), &then, true).await;
        for name in ["f.txt", "g.txt"] {
            assert_eq!(office.text_at(&format!("{new}/{name}")).await, "first", "{new}/{name}");
        }
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_rename_out_of_a_rule_on_paths_needs_consent() {
    let office = Office::with(&["common-files/vault/f.txt"]).await;
    let ana = &office.ana;
    office.rule("read", "NodeMetaPath", "^/vault/f").await;
    let then = now();
    office
        .play(ana, "PUT ~/vault/f.txt redacted 204\nMOVE ~/vault/f.txt ~/vault/open.txt 201")
        .await;
    assert_eq!(office.effect(ana, "vault/f.txt", &then).await["NeedsConsent"], true);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hidden_place_is_neither_named_nor_filled() {
    let office = Office::with(&["common-files/old/f.txt", "common-files/vault"]).await;
    let Office { node, ana, bob, .. } = &office;
    office.set(&bob.id, "deny", "common-files/vault").await;
    let then = now();
    office.play(ana, "DELETE ~/old/f.txt 204\nMOVE ~/old ~/vault/secret 201").await;
    let url = format!("/a/skep/follow/common-files/old?from={then}");
    let found = node.call_as(ana, "GET", &url, Value::Null).await;
    assert_eq!(found["Path"], "common-files/vault/secret");
    assert_eq!(node.status_as(bob, "GET", &url, Value::Null).await, 404);
    for (path, at) in [("recycle_bin/f.txt", ""), ("old/f.txt", then.as_str())] {
        let wanted = json!({"Paths": [format!("common-files/{path}")], "At": at, "InPlace": true});
        let said = node.rest(&bob.token, "POST", "/a/skep/restore/preview", &wanted).await.text();
        assert!(!said.contains("secret"), "{said}");
    }
    office.take_from_bin(bob, "f.txt", Some(true)).await;
    office.play(ana, "GET ~/vault/secret/f.txt 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn time_travel_follows_a_folder_both_ways() {
    let office = Office::with(&["common-files/a/d"]).await;
    let Office { node, ana, .. } = &office;
    let mut paths = vec![(now(), "a/d")];
    for (step, path) in [("~/a ~/b", "b/d"), ("~/b/d ~/b/e", "b/e"), ("~/b/e ~/a", "a")] {
        office.play(ana, &format!("MOVE {step} 201")).await;
        paths.push((now(), path));
    }
    paths.push((String::new(), "a"));
    for (from, path) in &paths {
        for (at, expected) in &paths {
            let url = format!("/a/skep/follow/common-files/{path}?from={from}&at={at}");
            let found = node.call_as(ana, "GET", &url, Value::Null).await;
            assert_eq!(found["Path"], format!("common-files/{expected}"), "{url}");
        }
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_job_empties_the_bin_of_all_that_can_return() {
    let files = ["a", "b", "c"].map(|name| format!("common-files/d/{name}.txt"));
    let office = Office::with(&files.each_ref().map(String::as_str)).await;
    let (_jobs, Office { node, ana, .. }) = (office.node.start_worker(), &office);
    let mut ids = Vec::new();
    for file in &files {
        ids.push(office.id(file).await);
        office.expect(ana, &format!("DELETE {file} 204")).await;
    }
    office.play(ana, "PUT ~/d/b.txt newer 201").await;
    let wanted = json!({"nodes": files, "nodeIds": ids});
    let task = run(node, &ana.token, "restore-recycled", &wanted).await;
    assert!(task.to_string().contains("1 of 3 items were not restored"), "{task}");
    assert_eq!(office.names(ana, BIN).await, ["b.txt"]);
    assert_eq!(office.text_at("d/b.txt").await, "newer");

    office.play(ana, "MOVE ~/d/b.txt ~/d/newer.txt 201").await;
    assert_eq!(run(node, &ana.token, "restore-recycled", &wanted).await["Status"], "Finished");
    for (file, id) in files.iter().zip(ids) {
        assert_eq!(office.id(file).await, id);
    }
    office.node.stop().await;
}
