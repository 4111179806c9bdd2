//! Tests that no way of bringing an entry back to its old path gives it new readers by accident.

use serde_json::{Value, json};

use crate::access::{Office, now};
use crate::history::restore::fill;
use crate::jobs::run;

impl Office {
    /// Copies a path's past to that path with a job, and returns the job's task.
    async fn copy_back(&self, path: &str, at: &str) -> Value {
        let (source, target) =
            (format!("common-files@{at}/{path}"), format!("common-files/{path}"));
        let wanted = json!({"nodes": [source], "target": target});
        run(&self.node, &self.ana.token, "copy", &wanted).await
    }

    /// Tries all four ways of bringing back the deleted `w/d/pay.txt`, and expects one refusal. Its
    /// folder is deleted from `moved` first, because a restore from the bin would follow it.
    async fn refuses_every_return(&self, moved: &str, at: &str, why: &str) {
        let (Self { node, ana, .. }, path) = (self, "common-files/w/d/pay.txt");
        self.play(ana, &format!("DELETE ~/{moved} 204")).await;
        let recycled = json!({"Nodes": [{"Path": "common-files/recycle_bin/pay.txt"}]});
        let past = format!("common-files@{at}/w/d/pay.txt");
        let answers = [
            self.restore_task(json!({"node": path, "at": at, "intoShares": true}))
                .await
                .to_string(),
            node.rest(&ana.token, "POST", "/a/tree/restore", &recycled).await.text(),
            self.dav(ana, "COPY", &past, path).await.text(),
            self.copy_back("w/d/pay.txt", at).await.to_string(),
        ];
        for (way, answer) in answers.iter().enumerate() {
            assert!(answer.contains(why), "way {way}: {answer}");
        }
        self.expect(ana, &format!("GET {path} 404")).await;
    }

    async fn restore_task(&self, wanted: Value) -> Value {
        run(&self.node, &self.ana.token, "restore-instant", &wanted).await
    }

    /// Checks that a restore is refused until it is confirmed.
    pub(crate) async fn needs_consent(&self, path: &str, at: &str) {
        let task = self.restore_task(json!({"node": path, "at": at})).await;
        assert_eq!(task["ErrorCode"], "into-shares", "{path}: {task}");
        let message = task["StatusMessage"].as_str().expect("a message");
        assert!(message.ends_with("Nothing was restored") && !message.contains("Work"), "{task}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nothing_returns_into_the_namesake_of_a_denied_folder() {
    let office = Office::with(&["common-files/w/d/pay.txt"]).await;
    let (_jobs, Office { ana, bob, .. }) = (office.node.start_worker(), &office);
    office.set(&bob.id, "deny", "common-files/w").await;
    let then = now();
    office.play(ana, "DELETE ~/w/d/pay.txt 204\nMOVE ~/w ~/people 201").await;
    office.play(bob, "MKCOL ~/w 201\nMKCOL ~/w/d 201").await;
    office.refuses_every_return("people", &then, "with restricted access has been replaced").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nothing_returns_into_a_shared_namesake() {
    let office = Office::with(&["common-files/w/d/pay.txt", "common-files/open/d"]).await;
    let (_jobs, Office { node, ana, .. }) = (office.node.start_worker(), &office);
    node.create_link(&ana.token, "common-files/open", &["Download"]).await;
    let then = now();
    office.play(ana, "DELETE ~/w/d/pay.txt 204\nMOVE ~/w ~/old 201\nMOVE ~/open ~/w 201").await;
    office.refuses_every_return("old", &then, "a shared file or folder has taken the name").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_job_that_copies_the_past_to_its_own_path_keeps_restrictions() {
    let files = ["common-files/hr/pay.txt", "common-files/w/in/pay.txt", "common-files/pay.txt"];
    let office = Office::with(&files).await;
    let (_jobs, Office { ana, bob, .. }) = (office.node.start_worker(), &office);
    for path in ["common-files/hr", "common-files/w/in/pay.txt", "common-files/pay.txt"] {
        office.set(&bob.id, "deny", path).await;
    }
    let then = now();
    office.play(ana, "DELETE ~/hr 204\nDELETE ~/w/in 204\nDELETE ~/pay.txt 204").await;
    for (path, file) in ["hr", "w/in", "pay.txt"].into_iter().zip(files) {
        let task = office.copy_back(path, &then).await;
        assert_eq!(task["Status"], "Finished", "{task}");
        office.expect(ana, &format!("GET {file} 200")).await;
        office.expect(bob, &format!("GET {file} 404")).await;
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_of_the_past_beside_its_source_keeps_restrictions() {
    let files = ["w/hr/pay.txt", "w/pay.txt", "w/open.txt"].map(|it| format!("common-files/{it}"));
    let office = Office::with(&files.each_ref().map(String::as_str)).await;
    let (_jobs, Office { node, ana, bob, .. }) = (office.node.start_worker(), &office);
    office.set(&bob.id, "deny", "common-files/w/hr").await;
    office.set(&bob.id, "deny", "common-files/w/pay.txt").await;
    let past = format!("common-files@{}", now());
    for source in ["w", "w/hr", "w/pay.txt"] {
        let target = format!("common-files/{source}-job");
        let wanted = json!({"nodes": [format!("{past}/{source}")], "target": target});
        assert_eq!(run(node, &ana.token, "copy", &wanted).await["Status"], "Finished");
        office.play(ana, &format!("COPY {past}/{source} ~/{source}-dav 201")).await;
    }
    for way in ["job", "dav"] {
        for copy in ["w-*/hr/pay.txt", "w-*/pay.txt", "w/hr-*/pay.txt", "w/pay.txt-*"] {
            office.play(ana, &format!("GET ~/{} 200", copy.replace('*', way))).await;
            office.play(bob, &format!("GET ~/{} 404", copy.replace('*', way))).await;
        }
        office.play(bob, &format!("GET ~/w-{way}/open.txt 200")).await;
        office.set(&bob.id, "deny", &format!("common-files/w-{way}")).await;
        office.play(bob, "GET ~/w/open.txt 200").await;
    }
    office.play(ana, "MOVE ~/w/hr ~/w/people 201").await;
    office.play(bob, "MKCOL ~/w/hr 201").await;
    office.play(ana, &format!("COPY {past}/w/hr/pay.txt ~/w/hr/copy.txt 409")).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_of_a_read_only_past_can_be_removed_unless_its_source_is_hidden_from_someone() {
    let office = Office::with(&["common-files/d/a.txt", "common-files/pay.txt"]).await;
    let (_jobs, Office { node, ana, bob, .. }) = (office.node.start_worker(), &office);
    office.set(&bob.id, "read", "common-files/d").await;
    office.set(&bob.id, "read", "common-files/pay.txt").await;
    office.set(&ana.id, "deny", "common-files/pay.txt").await;
    let past = format!("common-files@{}", now());
    let wanted = json!({"nodes": [format!("{past}/d")], "target": "common-files/job"});
    assert_eq!(run(node, &bob.token, "copy", &wanted).await["Status"], "Finished");
    office.play(bob, &format!("COPY {past}/d ~/dav 201\nDELETE ~/dav 204\nDELETE ~/job 204")).await;
    office.play(bob, &format!("COPY {past}/pay.txt ~/copy.txt 201")).await;
    office.play(ana, "GET ~/copy.txt 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_out_of_a_denied_folder_within_a_later_share_needs_consent() {
    let office = Office::with(&["common-files/c/pay.txt", "common-files/c/hr"]).await;
    let (_jobs, Office { ana, bob, .. }) = (office.node.start_worker(), &office);
    let then = now();
    office.play(ana, "MOVE ~/c/pay.txt ~/c/hr/pay.txt 201").await;
    office.set(&bob.id, "deny", "common-files/c/hr").await;
    office.share(&["common-files/c"], "r").await;
    office.needs_consent("common-files", &then).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_job_replaces_a_folder_only_by_a_past_with_all_its_restricted_entries() {
    let office = Office::with(&["personal-files/w/pay.txt"]).await;
    let (_jobs, Office { ana, bob, .. }) = (office.node.start_worker(), &office);
    let copy = format!("COPY personal-files@{}/w common-files/w", now());
    office.play(ana, "MOVE personal-files/w ~/w 201").await;
    office.set(&bob.id, "deny", "common-files/w/pay.txt").await;
    office.play(ana, &format!("{copy} 204\nGET ~/w/pay.txt 200\nPUT ~/w/new.txt text 201")).await;
    office.play(bob, "GET ~/w/pay.txt 404").await;
    office.set(&bob.id, "deny", "common-files/w/new.txt").await;
    office.play(ana, &format!("{copy} 403\nGET ~/w/new.txt 200")).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_into_a_later_share_needs_consent() {
    let office = Office::with(&["common-files/w/p/d/pay.txt", "common-files/v/offer.txt"]).await;
    let (_jobs, Office { node, ana, bob, .. }) = (office.node.start_worker(), &office);
    let then = now();
    office.play(ana, "MOVE ~/w/p/d/pay.txt ~/w/pay.txt 201\nPUT ~/v/offer.txt clean 204").await;
    let cell = office.share(&["common-files/w/p"], "r").await;
    node.create_link(&ana.token, "common-files/v/offer.txt", &["Download"]).await;
    for path in ["w", "w/p", "w/p/d", "w/p/d/pay.txt", "v", "v/offer.txt"] {
        office.needs_consent(&format!("common-files/{path}"), &then).await;
    }
    // The shared folder gets its old member even if it is itself moved back.
    office.play(ana, "MOVE ~/w/p ~/w/q 201").await;
    office.needs_consent("common-files/w", &then).await;
    office.expect(bob, &format!("GET {cell}/d/pay.txt 404")).await;
    let task = office.restore_task(json!({"node": "common-files", "at": then, "intoShares": true}));
    assert_eq!(task.await["Status"], "Finished");
    office.expect(bob, &format!("GET {cell}/d/pay.txt 200")).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_that_puts_nothing_into_a_later_share_needs_no_consent() {
    let office = Office::with(&["common-files/w/new/a.txt", "common-files/w/old/b.txt"]).await;
    let (_jobs, ana) = (office.node.start_worker(), &office.ana);
    office.share(&["common-files/w/old"], "r").await;
    let then = now();
    office.share(&["common-files/w/new"], "r").await;
    let script = "PUT ~/w/old/b.txt second 204
        PUT ~/w/new/c.txt added 201
        MOVE ~/w/new/a.txt ~/w/new/renamed.txt 201";
    office.play(ana, script).await;
    office.restore("common-files", &then, "Finished").await;
    office
        .play(ana, "GET ~/w/new/a.txt 200\nGET ~/w/new/c.txt 404\nDELETE ~/w/new/a.txt 204")
        .await;
    office.needs_consent("common-files", &then).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_in_steps_asks_for_consent_before_its_first_step() {
    let office = Office::with(&["common-files/a", "common-files/z/pay.txt"]).await;
    let (_jobs, Office { node, ana, .. }) = (office.node.start_worker(), &office);
    let then = now();
    fill(node, &ana.token, "common-files/a", 10_001).await;
    office.play(ana, "PUT ~/z/pay.txt clean 204").await;
    office.share(&["common-files/z"], "r").await;
    office.needs_consent("common-files", &then).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_past_of_a_file_that_was_given_away_lacks_its_later_notes() {
    let office = Office::with(&["personal-files/in"]).await;
    let (_jobs, Office { node, ana, bob, .. }) = (office.node.start_worker(), &office);
    let cell = office.share(&["personal-files/in"], "rw").await;
    let tag = async |who, path: &str, tag: &str| {
        let note = json!({"Namespace": "usermeta-tags", "JsonMeta": json!(tag).to_string()});
        let url = format!("/a/meta/set/personal-files/{path}");
        node.call_as(who, "POST", &url, json!({"Metadatas": [note]})).await;
    };
    let script = "MKCOL personal-files/w 201
        PUT personal-files/w/cv.txt text 201
        PUT personal-files/w/own.txt text 201";
    office.expect(bob, script).await;
    tag(bob, "w/own.txt", "mine").await;
    let then = now();
    office.expect(bob, &format!("MOVE personal-files/w/cv.txt {cell}/cv.txt 201")).await;
    office.expect(ana, "MOVE personal-files/in/cv.txt personal-files/cv.txt 201").await;
    tag(ana, "cv.txt", "rejected").await;
    office.expect(bob, "DELETE personal-files/w/own.txt 204").await;
    office.expect(bob, "DELETE personal-files/recycle_bin/own.txt 204").await;

    let past = format!("personal-files@{then}/w");
    office.expect(bob, &format!("COPY {past} personal-files/dav 201")).await;
    let copy = json!({"nodes": [past], "target": "personal-files/job"});
    let restore = json!({"node": "personal-files/w", "at": then});
    for (job, wanted) in [("copy", copy), ("restore-instant", restore)] {
        assert_eq!(run(node, &bob.token, job, &wanted).await["Status"], "Finished");
    }
    for folder in ["dav", "job"] {
        let given = office.stat(bob, &format!("personal-files/{folder}/cv.txt")).await;
        assert!(!given.to_string().contains("rejected"), "{given}");
        let own = office.stat(bob, &format!("personal-files/{folder}/own.txt")).await;
        assert!(own.to_string().contains("mine"), "{own}");
    }
    office.expect(bob, "GET personal-files/w/cv.txt 404\nGET personal-files/w/own.txt 200").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_fills_no_shared_relative_that_has_taken_the_name() {
    let office = Office::with(&["common-files/w/old.txt"]).await;
    let (_jobs, ana, first) = (office.node.start_worker(), &office.ana, now());
    office.play(ana, "MOVE ~/w ~/open 201").await;
    assert_eq!(office.copy_back("w", &first).await["Status"], "Finished");
    let cell = office.share(&["common-files/open"], "r").await;
    office.play(ana, "PUT ~/w/pay.txt pay 201").await;
    let then = now();
    office.play(ana, "MOVE ~/w ~/private 201\nMOVE ~/open ~/w 201").await;
    office.restore("common-files/w", &then, "Finished").await;
    office.play(ana, "GET ~/w/pay.txt 200").await;
    office.play(&office.bob, &format!("GET {cell}/pay.txt 404")).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_restore_asks_before_it_renames_a_file_out_of_a_ban() {
    let office = Office::with(&["common-files/w/a.txt", "common-files/v/a.txt"]).await;
    let _jobs = office.node.start_worker();
    office.rule("read", "NodeMetaExtension", "^env$").await;
    let then = now();
    let script = "MOVE ~/w/a.txt ~/w/a.env 201\nMOVE ~/v/a.txt ~/v/b.txt 201";
    office.play(&office.ana, script).await;
    office.restore("common-files/w", &then, "Error").await;
    office.restore("common-files/v", &then, "Finished").await;
    office.node.stop().await;
}
