//! Tests the editor's lock, alone and beside the other protocols.

use serde_json::{Value, json};

use super::{FILE, LOCK, OPEN};
use crate::access::{Office, request};
use crate::harness::stand_in_editor::EditorSession;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lock_belongs_to_all_editors_who_know_its_name() {
    let (office, _editor) = Office::editing(&[FILE]).await;
    let ana = office.edit(&office.ana, FILE).await;
    let bob = office.edit(&office.bob, FILE).await;
    let unlocked = "GET_LOCK 200 -\nUNLOCK a 409 -\nREFRESH_LOCK a 409 -\nPUT a 409 -\nLOCK 400";
    office.expect_wopi(&ana, unlocked).await;
    office.expect_wopi(&ana, "LOCK a 200").await;
    let script = "LOCK b 409 a
                  REFRESH_LOCK b 409 a
                  UNLOCK b 409 a
                  PUT b 409 a
                  PUT 409 a
                  LOCK a 200
                  REFRESH_LOCK a 200
                  PUT a 200
                  GET_LOCK 200 a";
    office.expect_wopi(&bob, script).await;

    let long = format!(r#"{{"S":"{}"}}"#, "x".repeat(1_016));
    for (old, status) in [("b", 409), ("a", 200), ("a", 409)] {
        let headers = [(LOCK, long.as_str()), ("x-wopi-oldlock", old)];
        assert_eq!(office.wopi(&bob, "LOCK", &headers, "").await.status, status);
    }
    let script = format!("UNLOCK a 409 {long}\nUNLOCK {long} 200\nLOCK {long}x 400\nLOCK a 200");
    office.expect_wopi(&ana, &script).await;

    office.node.skip_seconds(29 * 60).await;
    office.expect_wopi(&bob, "LOCK a 200").await;
    office.node.skip_seconds(29 * 60).await;
    office.expect_wopi(&bob, "GET_LOCK 200 a").await;
    office.node.skip_seconds(61).await;
    office.expect_wopi(&bob, unlocked).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn other_protocols_and_the_editor_keep_each_other_out() {
    let (office, _editor) = Office::editing(&[FILE]).await;
    let Office { node, admin, ana, .. } = &office;
    let session = office.edit(ana, FILE).await;
    office.expect_wopi(&session, "LOCK a 200").await;
    let script = format!(
        "GET {FILE} 200\nPUT {FILE} other 423\nLOCK {FILE} 423\nDELETE {FILE} 423
         MOVE common-files/team common-files/moved 423"
    );
    office.expect(ana, &script).await;
    let by_s3 = || node.send(request(&ana.token, "PUT", &format!("/io/{FILE}"), "other"));
    let refused = by_s3().await;
    assert!(
        refused.status == 403 && refused.text().contains("office editor"),
        "{}",
        refused.text()
    );
    let url = format!("/a/skep/locks/{FILE}");
    let listed = node.call_as(ana, "GET", &url, Value::Null).await;
    assert_eq!(listed["Locks"][0]["Kind"], "editor", "{listed}");
    assert!(!listed.to_string().contains("opaquelocktoken"), "{listed}");
    node.call_as(admin, "DELETE", &url, Value::Null).await;
    assert_eq!(by_s3().await.status, 200);

    office.expect(ana, &format!("LOCK {FILE} 200")).await;
    office.expect_wopi(&session, "LOCK a 409 -\nGET_LOCK 409 -\nUNLOCK a 409 -\nGET 200").await;
    let last = [(LOCK, "a"), ("x-cool-wopi-isexitsave", "true")];
    assert_eq!(office.wopi(&session, "PUT", &last, "late").await.status, 409);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_others_work_on_when_the_first_editor_leaves() {
    let own = "personal-files/own/a.txt";
    let (office, _editor) = Office::editing(&[FILE, own]).await;
    let Office { node, admin, ana, bob } = &office;
    let first = [office.edit(ana, FILE).await, office.edit(ana, own).await];
    for session in &first {
        office.expect_wopi(session, "LOCK a 200").await;
    }
    let hand_over = async || {
        node.status_as(admin, "POST", "/a/skep/user/ana/hand-over", json!({"Heir": "bob"})).await
    };
    assert_eq!(hand_over().await, 423);
    office.expect_wopi(&first[1], "PUT a 200\nUNLOCK a 200").await;
    assert_eq!(hand_over().await, 200);
    office.expect_wopi(&first[0], "PUT a 401").await;

    let second = office.edit(bob, FILE).await;
    office.expect_wopi(&second, "REFRESH_LOCK a 200\nPUT a 200\nUNLOCK a 200").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_person_breaks_the_own_editors_lock_and_a_content_lock_leaves_others_reading() {
    let (office, _editor) = Office::editing(&[FILE]).await;
    let Office { node, ana, bob, .. } = &office;
    let [own, other] = [office.edit(ana, FILE).await, office.edit(bob, FILE).await];
    office.expect_wopi(&own, "LOCK a 200").await;
    node.call_as(ana, "DELETE", &format!("/a/skep/locks/{FILE}"), Value::Null).await;
    office.expect_wopi(&other, "GET_LOCK 200 -").await;

    let file = node.call_as(ana, "GET", &format!("/a/tree/stat/{FILE}"), Value::Null).await;
    let id = &file["Node"]["Uuid"];
    let lock = json!({"NodeUuid": id, "Namespace": "content_lock", "JsonValue": "ana"});
    node.call_as(ana, "PUT", "/a/user-meta/update", json!({"MetaDatas": [lock]})).await;
    assert_eq!(office.info(&own).await["UserCanWrite"], true);
    assert_eq!(office.info(&other).await["UserCanWrite"], false);
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn all_who_may_change_a_file_can_break_the_lock_that_its_list_shows() {
    let (office, _editor) = Office::editing(&[FILE]).await;
    let Office { node, admin, ana, bob } = &office;
    let is_marked = async || {
        let path = "/a/skep/list/common-files/team";
        let list = node.rest(&ana.token, "GET", path, &Value::Null).await;
        list.text().contains(r#""skep:editor_lock":"true""#)
    };
    let session = office.edit(admin, FILE).await;
    assert!(!is_marked().await);
    office.expect_wopi(&session, "LOCK a 200").await;
    assert!(is_marked().await);
    let refused = office.dav(ana, "PUT", FILE, "other").await.text();
    assert!(refused.contains("Unlock"), "{refused}");

    let url = format!("/a/skep/locks/{FILE}");
    let options = json!({"matches": ".*"}).to_string();
    let rule = json!({
        "effect": "deny", "subjects": ["user:bob"], "resources": ["acl"], "actions": ["write"],
        "conditions": {"NodeMetaName": {"type": "StringMatchCondition", "jsonOptions": options}},
    });
    let group = json!({"Uuid": "no-changes", "ResourceGroup": "acl", "Policies": [rule]});
    node.call_as(admin, "PUT", "/a/policy", group).await;
    assert_eq!(node.status_as(bob, "DELETE", &url, Value::Null).await, 403, "a rule on files");
    office.set(&bob.id, "read", FILE).await;
    assert_eq!(node.status_as(bob, "DELETE", &url, Value::Null).await, 403);
    assert_eq!(node.call_as(ana, "DELETE", &url, Value::Null).await["Broken"], "1");
    assert_eq!(node.call_as(ana, "DELETE", &url, Value::Null).await["Broken"], "0");
    assert!(!is_marked().await);
    office.expect(ana, &format!("PUT {FILE} other 204")).await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_document_that_is_only_viewed_cannot_be_locked() {
    let path = "common-files/a.docx";
    let (office, _editor) = Office::editing(&[path]).await;
    let wanted = json!({"Path": path, "ReadOnly": true});
    let form = office.node.call_as(&office.ana, "POST", OPEN, wanted).await;
    assert!(form["Url"].to_string().contains("/word/view?"), "{form}");
    let session = EditorSession::of(&form);
    assert_eq!(office.info(&session).await["UserCanWrite"], false);
    office.expect_wopi(&session, "GET 200\nLOCK a 404\nPUT a 404").await;
    office.node.stop().await;
}
