//! Tests that a restore brings back the same entries, and says what it has skipped.

use serde_json::json;

use crate::access::{Office, now};
use crate::jobs::run;
use crate::people_fixtures::{Person, text_of};

impl Office {
    /// Runs a restore that must finish, and returns its message.
    pub(crate) async fn restored_by(&self, who: &Person, path: &str, at: &str) -> String {
        let task =
            run(&self.node, &who.token, "restore-instant", &json!({"node": path, "at": at})).await;
        assert_eq!(task["Status"], "Finished", "{task}");
        text_of(&task["StatusMessage"])
    }

    /// Checks that a restore asks for consent, and runs it with that.
    pub(crate) async fn restore_with_consent(&self, path: &str, at: &str) {
        self.needs_consent(path, at).await;
        let wanted = json!({"node": path, "at": at, "intoShares": true});
        let task = run(&self.node, &self.ana.token, "restore-instant", &wanted).await;
        assert_eq!(task["Status"], "Finished", "{task}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_deleted_folder_returns_with_its_ids_versions_link_and_cell() {
    let office = Office::with(&[]).await;
    let (_jobs, Office { ana, bob, .. }) = (office.node.start_worker(), &office);
    let id = office.document("work/plans/f.txt").await;
    let link = office.link("work/plans/f.txt").await;
    let cell = office.share(&["common-files/work/plans"], "r").await;
    office.rule("read", "NodeMetaExtension", "^key$").await;
    for script in [
        "DELETE ~/work/plans 204",
        "DELETE ~/work/plans 204\nDELETE ~/recycle_bin 204",
        "DELETE ~/work/plans/f.txt 204\nDELETE ~/work 204\nDELETE ~/recycle_bin/f.txt 204",
        "DELETE ~/work 204\nMKCOL ~/work 201\nMKCOL ~/work/plans 201",
    ] {
        for way in ["restore", "copy"] {
            let then = now();
            office.play(ana, script).await;
            if way == "restore" {
                office.restored_by(bob, "common-files/work", &then).await;
            } else {
                let copied = office
                    .dav(ana, "COPY", &format!("common-files@{then}/work"), "common-files/work")
                    .await;
                assert!(copied.status.is_success(), "{script}: {}", copied.text());
            }
            assert_eq!(
                office.identity("work/plans/f.txt").await,
                (id.clone(), 3, true),
                "{script}"
            );
            assert_eq!(office.served(&link).await, "third", "{script}");
            office.play(bob, &format!("GET {cell}/f.txt 200")).await;
        }
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_file_that_has_taken_the_name_does_not_get_the_past_of_another() {
    let office = Office::with(&[]).await;
    let _jobs = office.node.start_worker();
    let (report, novel) =
        (office.document("d/report.txt").await, office.document("novel.txt").await);
    let then = now();
    office
        .play(&office.ana, "DELETE ~/d/report.txt 204\nMOVE ~/novel.txt ~/d/report.txt 201")
        .await;
    office.restore("common-files/d", &then, "Finished").await;
    assert_eq!(office.identity("d/report.txt").await, (report, 3, true));
    assert_eq!(office.id("common-files/recycle_bin/report%20(2).txt").await, novel);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_member_restores_a_file_that_the_owner_has_saved_by_a_rename() {
    let office = Office::with(&[]).await;
    let (_jobs, id) = (office.node.start_worker(), office.document("c/f.txt").await);
    let (cell, then) = (office.share(&["common-files/c"], "rw").await, now());
    office.play(&office.ana, "PUT ~/c/tmp new 201\nMOVE ~/c/tmp ~/c/f.txt 204").await;
    office.restored_by(&office.bob, &cell, &then).await;
    assert_eq!(office.text("c/f.txt").await, "third");
    assert_eq!(office.identity("c/f.txt").await, (id, 5, true));
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_reports_what_has_left_or_is_read_only() {
    let office = Office::with(&["common-files/d/gone.txt", "common-files/d/fixed.txt"]).await;
    let (_jobs, Office { admin, ana, bob, .. }) = (office.node.start_worker(), &office);
    office.set(&bob.id, "read", "common-files/d/fixed.txt").await;
    let then = now();
    let script = "MOVE ~/d/gone.txt personal-files/gone.txt 201
        MOVE ~/d/fixed.txt ~/d/moved.txt 201
        PUT ~/d/new.txt x 201";
    office.play(ana, script).await;
    let said = office.restored_by(bob, "common-files/d", &then).await;
    assert!(
        said.contains("1 removed, 2 skipped (./fixed.txt") && !said.contains("gone.txt"),
        "{said}"
    );
    assert_eq!(office.names(ana, "common-files/d").await, ["moved.txt"]);
    let said = office.restored_by(admin, "common-files/d", &then).await;
    assert!(said.contains("1 skipped (./gone.txt: it has left the workspace)"), "{said}");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_asks_before_it_takes_a_folder_from_under_a_rule_on_paths() {
    let office = Office::with(&["common-files/d/f.txt", "common-files/hr"]).await;
    let (_jobs, then) = (office.node.start_worker(), now());
    office.rule("read", "NodeMetaPath", "/hr/").await;
    office.play(&office.ana, "MOVE ~/d ~/hr/d 201\nPUT ~/hr/d/new.txt pay 201").await;
    office.restore_with_consent("common-files", &then).await;
    office.play(&office.bob, "GET ~/d/f.txt 200\nGET ~/recycle_bin/new.txt 404").await;
    office.node.stop().await;
}
