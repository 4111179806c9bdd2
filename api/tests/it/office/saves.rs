//! Tests what a save of the editor replaces, and what it must not.

use serde_json::{Value, json};

use super::{FILE, LOCK};
use crate::access::Office;
use crate::harness::TestResponse;
use crate::harness::stand_in_editor::EditorSession;
use crate::people_fixtures::{column, text_of};

const VERSION: &str = "x-wopi-itemversion";

impl Office {
    /// Saves as Collabora does.
    async fn save(&self, session: &EditorSession, base: &Value, text: &str) -> TestResponse {
        let time = text_of(&base["LastModifiedTime"]);
        self.wopi(session, "PUT", &[(LOCK, "a"), ("x-cool-wopi-timestamp", &time)], text).await
    }

    /// Saves as OnlyOffice does when everybody has left.
    async fn save_last(&self, session: &EditorSession, base: &Value, text: &str) -> Value {
        let time = base["LastModifiedTime"].as_str().unwrap_or_default();
        let headers =
            [(LOCK, "a"), ("x-lool-wopi-timestamp", time), ("x-lool-wopi-isexitsave", "true")];
        let answer = self.wopi(session, "PUT", &headers, text).await;
        assert_eq!(answer.status, 200, "{}", answer.text());
        answer.json()
    }

    /// Returns the texts of all versions, newest first.
    async fn history(&self) -> Vec<String> {
        let wanted = json!({"NodePaths": [FILE], "Versions": true});
        let listed = self.node.call_as(&self.ana, "POST", "/a/tree/stats", wanted).await;
        let mut texts = Vec::new();
        for id in column(&listed["Nodes"], "/Etag") {
            let url = format!("{FILE}?versionId={id}");
            texts.push(self.dav(&self.ana, "GET", &url, "").await.text());
        }
        texts
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_save_is_a_version_of_the_one_that_the_editor_read() {
    let (office, _editor) = Office::editing(&[FILE]).await;
    let session = office.edit(&office.bob, FILE).await;
    let first = office.info(&session).await;
    assert_eq!([&first["BaseFileName"], &first["UserFriendlyName"]], ["plan.txt", "bob"]);
    assert_eq!(text_of(&first["LastModifiedTime"]).len(), "2026-11-20T08:00:00.000000Z".len());
    for call in ["GET", "LOCK", "UNLOCK", "LOCK"] {
        let answer = office.wopi(&session, call, &[(LOCK, "a")], "").await;
        assert_eq!(first["Version"], answer.header(VERSION), "{call}");
    }
    let large = "x".repeat(200_000);
    let saved = office.save(&session, &first, &large).await;
    let second = office.info(&session).await;
    assert_eq!(saved.json()["LastModifiedTime"], second["LastModifiedTime"]);
    assert_eq!(second["Version"], saved.header(VERSION));
    assert_eq!(second["Size"], large.len());
    // The editor has missed that answer.
    assert_eq!(office.save(&session, &first, "more").await.status, 200);
    let third = office.info(&session).await;

    office.expect_wopi(&session, "UNLOCK a 200").await;
    let repeated = office.save(&session, &second, "more").await;
    assert_eq!(repeated.json()["LastModifiedTime"], third["LastModifiedTime"]);
    assert_eq!(third["Version"], repeated.header(VERSION));
    office.expect(&office.ana, &format!("PUT {FILE} other 204")).await;
    office.expect_wopi(&session, "LOCK a 200").await;
    for base in [&third, &json!({"LastModifiedTime": "yesterday"})] {
        let stale = office.save(&session, base, "stale").await;
        assert_eq!(stale.status, 409);
        assert_eq!(stale.json()["COOLStatusCode"], 1010);
    }
    office.expect_wopi(&session, "PUT a 200").await;
    assert_eq!(office.history().await, ["PUT a 200", "other", "more", &large, "first"]);

    assert_eq!(office.wopi(&session, "PUT", &[(LOCK, "a")], "").await.status, 200);
    office.expect_wopi(&session, "UNLOCK a 200\nPUT 200\nPUT 409 -").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_conflicting_last_save_is_kept_behind_the_newer_work() {
    let (office, _editor) = Office::editing(&[FILE]).await;
    let Office { node, ana, bob, .. } = &office;
    let session = office.edit(bob, FILE).await;
    let first = office.info(&session).await;
    office.expect_wopi(&session, "LOCK a 200").await;
    node.skip_seconds(31 * 60).await;
    // Without the lock, but also without a rival, it is an ordinary save.
    let second = office.save_last(&session, &first, "alone").await;
    assert_eq!(office.history().await, ["alone", "first"]);

    let newer = "n".repeat(5_000);
    office.expect(ana, &format!("PUT {FILE} {newer} 204")).await;
    for _attempt in 0..2 {
        assert_eq!(office.save_last(&session, &second, "late").await, second);
        assert_eq!(office.history().await, [newer.as_str(), "late", &newer, "alone", "first"]);
    }
    for who in [ana, bob] {
        let inbox = json!({"KeepUnread": true});
        let told = node.call_as(who, "POST", "/a/activity/stream", inbox).await;
        assert_eq!(
            column(&told["items"], "/summary"),
            ["bob saved a conflicting version of plan.txt"]
        );
    }
    office.save_last(&session, &json!({}), "undated").await;
    assert_eq!(office.history().await[..2], [newer.as_str(), "undated"]);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_save_follows_its_file_and_never_reaches_another_of_that_name() {
    let (office, _editor) = Office::editing(&[FILE]).await;
    let Office { node, ana, .. } = &office;
    let session = office.edit(ana, FILE).await;
    let first = office.info(&session).await;
    office.expect(ana, "MOVE common-files/team common-files/moved 201").await;
    office.create(&[FILE]).await;
    office.save_last(&session, &first, "moved").await;
    assert_eq!(office.history().await, ["first"]);
    assert_eq!(office.dav(ana, "GET", "common-files/moved/plan.txt", "").await.text(), "moved");
    let nodes = json!({"Nodes": [{"Path": "common-files/moved"}]});
    node.call_as(ana, "POST", "/a/tree/delete", nodes).await;
    office.expect_wopi(&session, "INFO 404\nLOCK a 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_editor_whose_lock_was_broken_saves_on_and_can_overwrite_when_asked() {
    let (office, _editor) = Office::editing(&[FILE]).await;
    let Office { node, ana, bob, .. } = &office;
    let session = office.edit(bob, FILE).await;
    let first = office.info(&session).await;
    office.expect_wopi(&session, "LOCK a 200").await;
    node.call_as(ana, "DELETE", &format!("/a/skep/locks/{FILE}"), Value::Null).await;
    let saved = office.save(&session, &first, "unlocked").await;
    assert_eq!(saved.status, 200, "{}", saved.text());
    office.expect_wopi(&session, "PUT b 409 -").await;

    office.expect(ana, &format!("PUT {FILE} other 204")).await;
    for _attempt in 0..2 {
        let stale = office.save(&session, &saved.json(), "stale").await;
        assert_eq!(stale.json()["COOLStatusCode"], 1010);
    }
    office.expect_wopi(&session, "PUT a 200\nUNLOCK a 200").await;
    assert_eq!(office.history().await, ["PUT a 200", "other", "unlocked", "first"]);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_editor_without_timestamps_goes_on_until_somebody_else_writes() {
    let (office, _editor) = Office::editing(&[FILE]).await;
    let Office { node, admin, ana, bob } = &office;
    let url = format!("/a/skep/locks/{FILE}");
    let session = office.edit(bob, FILE).await;
    office.expect_wopi(&session, "LOCK a 200").await;
    node.call_as(ana, "DELETE", &url, Value::Null).await;
    let script = "PUT b 409 -\nREFRESH_LOCK b 409 -\nPUT a 200\nREFRESH_LOCK a 200\nGET_LOCK 200 a";
    office.expect_wopi(&session, script).await;
    node.call_as(admin, "DELETE", &url, Value::Null).await;
    office.save_last(&session, &json!({}), "last").await;
    assert_eq!(office.history().await, ["last", "PUT a 200", "first"]);

    office.expect(ana, &format!("PUT {FILE} other 204")).await;
    office.expect_wopi(&session, "REFRESH_LOCK a 409 -\nPUT a 409 -").await;
    office.save_last(&session, &json!({}), "late").await;
    assert_eq!(office.history().await[..2], ["other", "late"]);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_last_save_under_another_editors_lock_is_kept_and_that_editor_saves_on() {
    let (office, _editor) = Office::editing(&[FILE]).await;
    let Office { node, admin, bob, .. } = &office;
    let session = office.edit(bob, FILE).await;
    let first = office.info(&session).await;
    office.expect_wopi(&session, "LOCK a 200").await;
    node.call_as(admin, "DELETE", &format!("/a/skep/locks/{FILE}"), Value::Null).await;
    let rival = office.edit(admin, FILE).await;
    office.expect_wopi(&rival, "LOCK b 200").await;
    office.expect_wopi(&session, "REFRESH_LOCK a 409 b\nPUT a 409 b").await;
    for _attempt in 0..2 {
        office.save_last(&session, &first, "late").await;
        assert_eq!(office.history().await, ["first", "late", "first"]);
    }
    for who in [admin, bob] {
        let inbox = json!({"KeepUnread": true});
        let told = node.call_as(who, "POST", "/a/activity/stream", inbox).await.to_string();
        assert!(told.contains("bob saved a conflicting version of plan.txt"), "{told}");
    }
    let time = text_of(&first["LastModifiedTime"]);
    let headers = [(LOCK, "b"), ("x-cool-wopi-timestamp", time.as_str())];
    assert_eq!(office.wopi(&rival, "PUT", &headers, "next").await.status, 200);
    assert_eq!(office.history().await, ["next", "first", "late", "first"]);
    office.node.stop().await;
}
