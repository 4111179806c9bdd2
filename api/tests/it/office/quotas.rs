//! Tests that a document opens for editing only if its saves can be stored.

use std::sync::atomic::Ordering;

use serde_json::{Value, json};
use skep_api::app::AppOptions;
use skep_metadata::keys::LimitsKey;
use skep_metadata::level::Level;
use skep_metadata::state::read;
use skep_placement::ids::GroupId;
use tokio::time::{Duration, Instant};

use super::{FILE, LOCK, OPEN, SETTINGS};
use crate::access::Office;
use crate::harness::Node;
use crate::harness::stand_in_editor::{EditorSession, StandInEditor};
use crate::people_fixtures::Person;

const OWN: &str = "personal-files/own/a.txt";
const COMMON: GroupId = GroupId(1);

#[derive(Clone, Copy, Debug)]
enum QuotaOwner {
    User,
    Workspace,
    Datasource(&'static str),
}

impl Office {
    async fn set_quota(&self, owner: QuotaOwner, bytes: &str) {
        let quota = json!({"skep:quota_bytes": bytes});
        let (method, path, body) = match owner {
            QuotaOwner::User => ("PUT", "user/ana".to_owned(), json!({"Attributes": quota})),
            QuotaOwner::Workspace => {
                let attributes = json!({"DEFAULT_RIGHTS": "rw", "QUOTA": bytes}).to_string();
                ("PUT", "workspace/common-files".to_owned(), json!({"Attributes": attributes}))
            }
            QuotaOwner::Datasource(name) => {
                let body = json!({"StorageConfiguration": quota});
                ("POST", format!("config/datasource/{name}"), body)
            }
        };
        self.node.call_as(&self.admin, method, &format!("/a/{path}"), body).await;
        if let QuotaOwner::Datasource(name) = owner {
            let group =
                if name == "personal" { self.node.home_group(&self.ana.id) } else { COMMON };
            let is_known = async || {
                let deadline = Instant::now() + Duration::from_secs(30);
                let state = self.node.metadata.snapshot(group, deadline).await.expect("a replica");
                let limits = read::get(state.as_ref(), &LimitsKey {}).expect("it can be read");
                limits.unwrap_or_default().stored_bytes_max.to_string() == bytes
            };
            self.node.eventually("the quota to reach its group", is_known).await;
        }
    }

    /// Opens a file, and checks that the token can write only if no reason is given.
    pub(super) async fn read_only_reason(&self, who: &Person, path: &str) -> Value {
        let mut form = self.node.call_as(who, "POST", OPEN, json!({"Path": path})).await;
        let session = EditorSession::of(&form);
        let may_write = form["ReadOnlyReason"].is_null();
        assert_eq!(self.info(&session).await["UserCanWrite"], may_write, "{form}");
        if !may_write {
            self.expect_wopi(&session, "GET 200\nLOCK a 404\nPUT a 404").await;
        }
        form["ReadOnlyReason"].take()
    }

    /// Edits a file beyond a quota, and then shrinks it and lifts the quota.
    async fn edit_beyond(&self, owner: QuotaOwner, who: &Person, path: &str) {
        self.set_quota(owner, "50").await;
        let session = self.edit(who, path).await;
        self.expect_wopi(&session, "LOCK a 200").await;
        // The sizes take the three paths of an upload.
        for (size, is_last) in [(100, "false"), (60_000, "false"), (300_000, "true")] {
            let headers = [(LOCK, "a"), ("x-cool-wopi-isexitsave", is_last)];
            let saved = self.wopi(&session, "PUT", &headers, &"x".repeat(size)).await;
            assert_eq!(saved.status, 200, "{owner:?}: {}", saved.text());
            assert_eq!(self.info(&session).await["UserCanWrite"], true, "{path}");
        }
        assert_eq!(self.dav(who, "GET", path, "").await.body.len(), 300_000, "{path}");
        assert_eq!(self.read_only_reason(who, path).await, "Quota", "{owner:?}");
        self.expect(who, &format!("PUT {path}.new more 507")).await;
        self.expect_wopi(&session, "PUT a 200\nUNLOCK a 200").await;
        self.set_quota(owner, "0").await;
        assert_eq!(self.read_only_reason(who, path).await, Value::Null, "{path}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_open_document_is_saved_beyond_each_quota_and_then_opens_read_only() {
    let (office, _editor) = Office::editing(&[FILE, OWN]).await;
    let Office { ana, bob, .. } = &office;
    // The datasources come first, because they also count old versions.
    office.edit_beyond(QuotaOwner::Datasource("pydiods1"), bob, FILE).await;
    office.edit_beyond(QuotaOwner::Datasource("personal"), ana, OWN).await;
    office.edit_beyond(QuotaOwner::Workspace, bob, FILE).await;
    office.edit_beyond(QuotaOwner::User, ana, OWN).await;
    let cell = office.share(&["personal-files/own"], "rw").await;
    office.edit_beyond(QuotaOwner::User, bob, &format!("{cell}/a.txt")).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_form_says_why_a_document_is_read_only() {
    let (office, _editor) = Office::editing(&[FILE, OWN]).await;
    let Office { node, ana, bob, .. } = &office;
    let cell = office.share(&["personal-files/own"], "r").await;
    assert_eq!(office.read_only_reason(bob, &format!("{cell}/a.txt")).await, "Rights");
    // The file has five bytes.
    for (quota, reason) in [("5", json!("Quota")), ("6", Value::Null)] {
        office.set_quota(QuotaOwner::User, quota).await;
        assert_eq!(office.read_only_reason(ana, OWN).await, reason);
    }
    node.chunks.is_full.store(true, Ordering::Relaxed);
    assert_eq!(office.read_only_reason(bob, FILE).await, "Disks");
    node.chunks.is_full.store(false, Ordering::Relaxed);
    office.expect(ana, &format!("LOCK {FILE} 200")).await;
    assert_eq!(office.read_only_reason(bob, FILE).await, "Locked");
    office.freeze("pydiods1").await;
    assert_eq!(office.read_only_reason(bob, FILE).await, "Frozen");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn saves_pass_and_refusals_are_told_before_the_level_has_risen() {
    let office = Office::on(Node::start_at_level(Level::FIVE, AppOptions::default()).await).await;
    let Office { node, admin, ana, bob } = &office;
    office.create(&[FILE, OWN]).await;
    let editor = StandInEditor::start().await;
    node.call_as(admin, "PUT", SETTINGS, editor.settings()).await;
    office.edit_beyond(QuotaOwner::User, ana, OWN).await;
    let session = office.edit(bob, FILE).await;
    office.expect(ana, &format!("LOCK {FILE} 200")).await;
    assert_eq!(office.exit_save(&session, "late").await, 409);
    assert_eq!(office.unsaved_texts(bob).await, ["late"]);
    let told = office.told(bob).await;
    assert!(matches!(&told[..], [only] if only.contains("your changes are in")), "{told:?}");
    office.node.stop().await;
}
