//! Tests that the author of a refused last save is told, and when its text is kept.

use serde_json::{Value, json};
use skep_metadata::wire::meta::v1::operator_command::What;
use skep_metadata::wire::meta::v1::{ClusterCommand, Command, SetFrozen, command};
use skep_placement::ids::GroupId;

use super::{FILE, LOCK, OPEN};
use crate::access::Office;
use crate::harness::stand_in_editor::EditorSession;
use crate::people_fixtures::{Person, column, text_of};

const LOST: &str = "The office editor could not save your last changes to plan.txt";
const KEPT: &str = "The office editor could not save a document, but your changes are in plan (";

impl Office {
    /// Sends a last save twice, as an editor does after a refusal, and returns its status.
    pub(super) async fn exit_save(&self, session: &EditorSession, text: &str) -> u16 {
        let headers = [(LOCK, "a"), ("x-cool-wopi-isexitsave", "true")];
        let status = self.wopi(session, "PUT", &headers, text).await.status;
        assert_eq!(self.wopi(session, "PUT", &headers, text).await.status, status, "the last save");
        status.as_u16()
    }

    pub(super) async fn told(&self, who: &Person) -> Vec<String> {
        let inbox = json!({"KeepUnread": true});
        let inbox = self.node.call_as(who, "POST", "/a/activity/stream", inbox).await;
        let mut told = column(&inbox["items"], "/summary");
        told.retain(|summary| summary.starts_with("The office editor"));
        told
    }

    pub(super) async fn unsaved_texts(&self, who: &Person) -> Vec<String> {
        let mut texts = Vec::new();
        for name in self.names(who, "personal-files").await {
            if name.contains(" (unsaved ") && name.ends_with(").txt") {
                let path = format!("personal-files/{}", name.replace(' ', "%20"));
                texts.push(self.dav(who, "GET", &path, "").await.text());
            }
        }
        texts.sort();
        texts
    }

    pub(super) async fn freeze(&self, name: &str) {
        let all = self.node.metadata.system_stale().datasources().expect("a view");
        let datasource = all.iter().find(|record| record.name == name).expect(name).id;
        let what = Some(What::SetFrozen(SetFrozen { datasource, frozen: true }).into());
        let what = Some(command::What::Cluster(ClusterCommand { what }));
        self.node.propose(GroupId::SYSTEM, Command { what, ..Command::default() }).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_text_goes_home_if_its_author_may_still_download_the_document() {
    let path = |folder: &str| format!("common-files/{folder}/plan.txt");
    let folders = ["locked", "deleted", "moved", "read", "frozen"];
    let (office, _editor) = Office::editing(&[]).await;
    let Office { node, ana, bob, .. } = &office;
    let _jobs = node.start_worker();
    let mut texts = Vec::new();
    for folder in folders {
        let file = path(folder);
        office.create(&[&file]).await;
        let session = office.edit(bob, &file).await;
        match folder {
            "locked" => office.expect(ana, &format!("LOCK {file} 200")).await,
            "deleted" => office.expect(ana, &format!("DELETE {file} 204")).await,
            "moved" => {
                office.expect(bob, &format!("MOVE {file} personal-files/plan.txt 201")).await;
            }
            "read" => drop(office.set(&bob.id, "read", "common-files/read").await),
            _ => office.freeze("pydiods1").await,
        }
        // Only the commit finds the lock, after it has read this whole body.
        texts.push(folder.repeat(40_000));
        let status = office.exit_save(&session, &texts[texts.len() - 1]).await;
        assert_eq!(status, if folder == "locked" { 409 } else { 404 }, "{folder}");
        texts.sort();
        assert!(office.unsaved_texts(bob).await == texts, "{folder}");
        let told = office.told(bob).await;
        assert_eq!(told.iter().filter(|it| it.starts_with(KEPT)).count(), texts.len(), "{told:?}");
        assert_eq!(told.len(), texts.len(), "{told:?}");
    }
    let inbox = node.call_as(bob, "POST", "/a/activity/stream", json!({})).await;
    let link = column(&inbox["items"], "/object/href").remove(0).replace(' ', "%20");
    assert!(office.dav(bob, "GET", &link, "").await.text().starts_with("frozen"));
    assert!(office.told(ana).await.is_empty());
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn otherwise_its_author_is_only_told() {
    let (office, _editor) = Office::editing(&[]).await;
    let Office { node, admin, ana, bob } = &office;
    let _jobs = node.start_worker();
    let mut bob = bob.clone();
    for (count, case) in (1..).zip(["denied", "private", "network", "full", "suspended", "policy"])
    {
        let file = format!("common-files/{case}/plan.txt");
        office.create(&[&file]).await;
        let mut session = office.edit(&bob, &file).await;
        let change = async |attributes: Value| {
            node.call_as(admin, "PUT", "/a/user/bob", json!({"Attributes": attributes})).await;
        };
        match case {
            "denied" => drop(office.set(&bob.id, "deny", "common-files/denied").await),
            "private" => office.expect(ana, &format!("MOVE {file} personal-files/a.txt 201")).await,
            "network" => session.from = "192.0.2.16",
            "full" => {
                office.expect(&bob, "PUT personal-files/a.txt full 201").await;
                change(json!({"skep:quota_bytes": "4"})).await;
                office.expect(ana, &format!("LOCK {file} 200")).await;
            }
            "suspended" => change(json!({"locks": r#"["logout"]"#})).await,
            _ => {
                office.expect(ana, &format!("LOCK {file} 200")).await;
                office.forbid("rest:/skep/content", "GET", json!({})).await;
            }
        }
        assert_ne!(office.exit_save(&session, "late").await, 200, "{case}");
        change(json!({"locks": "[]", "skep:quota_bytes": ""})).await;
        if case == "suspended" {
            bob = office.with_token(&bob, json!({})).await.0;
        }
        assert_eq!(office.told(&bob).await, vec![LOST; count], "{case}");
        assert!(office.unsaved_texts(&bob).await.is_empty(), "{case}");
    }
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_long_name_is_shortened_and_viewers_and_visitors_store_nothing() {
    let file = format!("common-files/{}.txt", "n".repeat(250));
    let (office, _editor) = Office::editing(&[FILE, &file]).await;
    let Office { node, admin, ana, bob } = &office;
    let link = node.create_link(&ana.token, "common-files/team", &["Preview", "Download"]).await;
    let wanted = json!({"Uuid": office.id(FILE).await});
    let site = [("x-pydio-minisite", link.card["LinkHash"].as_str().expect("a hash"))];
    let visit = node.visit("POST", "/a/frontend/session", &site, "{}").await.json();
    let visitor = Person { token: text_of(&visit["JWT"]), ..bob.clone() };
    assert!(node.status_as(&visitor, "POST", OPEN, wanted).await >= 400);
    let viewed = node.call_as(bob, "POST", OPEN, json!({"Path": FILE, "ReadOnly": true})).await;
    assert_eq!(office.exit_save(&EditorSession::of(&viewed), "viewed").await, 404);
    assert!(office.told(bob).await.is_empty());

    let session = office.edit(bob, &file).await;
    office.expect(ana, &format!("LOCK {file} 200")).await;
    // The second copy exceeds this.
    node.call_as(admin, "PUT", "/a/user/bob", json!({"Attributes": {"skep:quota_bytes": "4"}}))
        .await;
    for text in ["one", "two"] {
        assert_eq!(office.exit_save(&session, text).await, 409);
    }
    assert_eq!(office.unsaved_texts(bob).await, ["one", "two"]);
    assert_eq!(office.told(bob).await.len(), 2);
    office.node.stop().await;
}
