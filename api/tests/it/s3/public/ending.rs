//! Tests what limits and ends public reading.

use serde_json::{Value, json};
use skep_metadata::wire::meta::v1::{
    PutWorkspace, WorkspaceCommand, WorkspaceRecord, command, workspace_command,
};
use skep_placement::ids::GroupId;

use super::{Gallery, texts_of, usual_policy};
use crate::access::acl_row;
use crate::people_fixtures::{Person, text_of};

const OPEN: &str = "GET /media/pub/a.png 200\nGET /media?prefix=pub/ 200";
const CLOSED: &str = "GET /media/pub/a.png 403\nGET /media?prefix=pub/ 403";

impl Gallery {
    async fn administer(&self, method: &str, path: &str, body: Value) -> Value {
        self.office.node.call_as(&self.office.admin, method, path, body).await
    }

    async fn forbid(&self, subject: &str, resource: &str, action: &str) {
        let kind = if resource == "acl" { "acl" } else { "rest" };
        let group = json!({"Uuid": "test", "ResourceGroup": kind, "Policies": [{
            "id": "rule", "effect": "deny", "subjects": [subject], "resources": [resource],
            "actions": [action],
        }]});
        self.administer("PUT", "/a/policy", group).await;
    }

    async fn publish_as(&self, who: &Person) -> u16 {
        self.send(&who.token, "PUT /media?policy", &[], &usual_policy()).await.status.as_u16()
    }

    async fn listed(&self) -> Value {
        let all = json!({"ShareType": "LINKS", "Subject": "*"});
        self.administer("POST", "/a/share/resources", all).await["PublicBuckets"][0].clone()
    }

    async fn rename(&self, old: &str, new: &str) {
        let node = &self.office.node;
        let was = node.metadata.system_stale().workspace_by_slug(old).expect("a view").expect(old);
        let what = Some(workspace_command::What::PutWorkspace(PutWorkspace {
            changed_at_was: was.changed_at,
            workspace: Some(WorkspaceRecord { slug: new.to_owned(), ..was }),
            may_overlap: false,
        }));
        node.propose_command(GroupId::SYSTEM, command::What::Workspace(WorkspaceCommand { what }))
            .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn visitors_are_bound_by_the_rules_and_by_the_author() {
    let gallery = Gallery::open().await;
    let Gallery { office, eve } = &gallery;
    for (subject, resource, action) in [
        ("profile:anon", "public:<.*>", "GET"),
        ("profile:anon", "s3:/media<.*>", "GET"),
        ("profile:anon", "acl", "read"),
        ("user:eve", "acl", "read"),
    ] {
        gallery.forbid(subject, resource, action).await;
        gallery.expect(&[], CLOSED).await;
        assert_eq!(
            gallery.send(&office.bob.token, "GET /media/pub/a.png", &[], "").await.status,
            403
        );
        gallery.administer("DELETE", "/a/policy/test", Value::Null).await;
    }
    gallery.forbid("user:eve", "rest:/share<.*>", "PUT").await;
    assert_eq!(gallery.publish_as(eve).await, 403);
    gallery.administer("DELETE", "/a/policy/test", Value::Null).await;
    for (is_banned, script, status) in [(true, CLOSED, 403), (false, OPEN, 204)] {
        gallery.administer("PUT", "/a/skep/share/rules", json!({"NoLinks": is_banned})).await;
        gallery.expect(&[], script).await;
        assert_eq!(gallery.publish_as(eve).await, status);
        let answer = gallery.change("GET /media?policyStatus", "").await;
        assert_eq!(texts_of(&answer, "IsPublic"), [(!is_banned).to_string()]);
    }

    let file = text_of(&office.stat(eve, "media/pub/b.txt").await["Uuid"]);
    gallery.administer("PUT", "/a/acl", acl_row(&eve.id, "deny", "", &file)).await;
    gallery.expect(&[], "GET /media/pub/b.txt 404").await;
    assert_eq!(texts_of(&gallery.get("/media?prefix=pub/").await, "Key"), ["pub/a.png"]);
    for (locks, script) in [(r#"["logout"]"#, CLOSED), ("[]", OPEN)] {
        gallery.administer("PUT", "/a/user/eve", json!({"Attributes": {"locks": locks}})).await;
        gallery.expect(&[], script).await;
    }
    gallery.administer("DELETE", "/a/user/eve", Value::Null).await;
    office.node.person_with("eve", json!({"Attributes": {"profile": "admin"}})).await;
    gallery.expect(&[], CLOSED).await;
    assert_eq!(gallery.listed().await["Ended"], true);
    gallery.office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_policy_shows_with_the_links_and_passes_to_nothing_else() {
    let gallery = Gallery::open().await;
    let Gallery { office, eve } = &gallery;
    let listed = gallery.listed().await;
    assert_eq!(listed["Author"], "eve");
    assert_eq!(listed["Readable"], json!(["pub/*"]));
    let lines = format!("{:?}", office.node.audit(GroupId::SYSTEM).await);
    assert!(lines.contains(r#""anybody may read", before: "", after: "pub/*""#), "{lines}");

    let forged = json!({"objects": [{"is_prefix": true}], "author": eve.id});
    let attributes = json!({"DEFAULT_RIGHTS": "rw", "public_reading": forged}).to_string();
    gallery.administer("PUT", "/a/workspace/media", json!({"Attributes": attributes})).await;
    gallery.expect(&[], "GET /media/secret 403").await;
    let link = format!("/a/share/link/{}", text_of(&listed["Uuid"]));
    let ana = &office.ana;
    assert_eq!(gallery.publish_as(ana).await, 403);
    assert_eq!(gallery.send(&ana.token, "DELETE /media?policy", &[], "").await.status, 403);
    assert_eq!(office.node.rest(&ana.token, "DELETE", &link, &Value::Null).await.status, 404);
    gallery.expect(&[], OPEN).await;
    gallery.administer("DELETE", &link, Value::Null).await;
    gallery.expect(&[], CLOSED).await;

    assert_eq!(gallery.publish_as(eve).await, 204);
    gallery.rename("media", "other").await;
    gallery.expect(&[], "GET /other/pub/a.png 403").await;
    gallery.rename("other", "media").await;
    assert_eq!(gallery.publish_as(eve).await, 204);
    gallery.administer("DELETE", "/a/workspace/media", Value::Null).await;
    gallery.change("PUT /media", "").await;
    gallery.change("PUT /media/pub/a.png", "later").await;
    gallery.expect(&[], CLOSED).await;

    assert_eq!(gallery.publish_as(eve).await, 204);
    let roots = json!({"RootNodes": {"r": {"Path": "pydiods1/elsewhere"}}});
    gallery.administer("PUT", "/a/workspace/media", roots).await;
    assert_eq!(gallery.listed().await, Value::Null);
    gallery.office.node.stop().await;
}
