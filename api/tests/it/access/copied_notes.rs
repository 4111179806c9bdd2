//! Tests that the notes which policies test follow a content, and open no other content.

use serde_json::json;

use super::{Office, now};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_keeps_the_tested_note_of_a_source_that_has_been_deleted() {
    let office = Office::with(&["common-files/p/pay.txt", "common-files/p/open.txt"]).await;
    let (_jobs, Office { ana, bob, .. }) = (office.node.start_worker(), &office);
    office.classify("p/pay.txt", "secret").await;
    office.rule("read", "NodeMeta:class", "secret").await;
    let then = now();
    office.destroy("common-files/p").await;
    let script = format!(
        "COPY ~@{then}/p personal-files/p 201
        COPY ~@{then}/p/pay.txt personal-files/p/single.txt 201
        COPY personal-files/p ~/back 201"
    );
    office.play(ana, &script).await;
    let script = "GET ~/back/open.txt 200\nGET ~/back/pay.txt 404\nGET ~/back/single.txt 404";
    office.play(bob, script).await;
    office.node.stop().await;
}

/// Creates files, of which Bob may read only those that are classified as public.
async fn only_public(paths: &[&str]) -> Office {
    let office = Office::with(paths).await;
    let options = json!({"matches": "public"}).to_string();
    let test = json!({"type": "StringNotMatchCondition", "jsonOptions": options});
    office.rule_on("acl", "read", json!({"NodeMeta:class": test})).await;
    office
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_overwrite_publishes_no_older_version() {
    let office = only_public(&["common-files/report.txt", "common-files/draft.txt"]).await;
    let (Office { ana, bob, admin, .. }, then) = (&office, now());
    office.classify("report.txt", "public").await;
    office.play(ana, "PUT ~/draft.txt clean 204\nMOVE ~/draft.txt ~/report.txt 204").await;
    let script = format!(
        "GET ~/report.txt 200\nGET ~/recycle_bin/draft.txt 404\nGET ~@{then}/draft.txt 404"
    );
    office.play(bob, &script).await;

    office.play(ana, "PUT ~/denied.txt secret 201").await;
    office.set(&admin.id, "deny", "common-files/denied.txt").await;
    office.play(ana, "COPY ~/report.txt ~/denied.txt 403").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_does_not_mix_a_public_file_with_a_hidden_one() {
    for was_public in [true, false] {
        let office = only_public(&["common-files/d/f.txt"]).await;
        let (_jobs, then) = (office.node.start_worker(), now());
        if was_public {
            office.classify("d/f.txt", "public").await;
        }
        office.destroy("common-files/d/f.txt").await;
        office.play(&office.ana, "PUT ~/d/f.txt other 201").await;
        if !was_public {
            office.classify("d/f.txt", "public").await;
        }
        office.restore("common-files/d", &then, "Finished").await;
        let status = if was_public { 200 } else { 404 };
        office.play(&office.bob, &format!("GET ~/d/f.txt {status}")).await;
        office.node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restored_content_brings_its_note_into_a_file_of_the_same_lineage() {
    let office = Office::with(&["common-files/d/f.txt"]).await;
    let (_jobs, ana, first) = (office.node.start_worker(), &office.ana, now());
    office.rule("read", "NodeMeta:class", "secret").await;
    office.play(ana, "DELETE ~/d/f.txt 204\nMOVE ~/recycle_bin/f.txt ~/clean.txt 201").await;
    office.play(ana, &format!("COPY ~@{first}/d/f.txt ~/d/f.txt 201")).await;
    office.classify("d/f.txt", "secret").await;
    office.play(ana, "PUT ~/d/f.txt secret 204").await;
    let then = now();
    office.play(ana, "DELETE ~/d/f.txt 204\nMOVE ~/clean.txt ~/d/f.txt 201").await;
    office.restore("common-files/d", &then, "Finished").await;
    office.play(&office.bob, "GET ~/d/f.txt 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_note_that_opens_nothing_still_follows_a_content() {
    let office = only_public(&["common-files/open.txt", "common-files/secret.txt"]).await;
    office.classify("secret.txt", "secret").await;
    office.set(&office.admin.id, "deny", "common-files/open.txt").await;
    office.play(&office.ana, "COPY ~/secret.txt ~/open.txt 204").await;
    let copy = office.stat(&office.ana, "common-files/open.txt").await;
    assert!(copy.to_string().contains("secret"), "{copy}");
    office.node.stop().await;
}
