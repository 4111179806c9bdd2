//! Tests office editing: the editor's tokens here, and its set-up, locks and saves below.

mod locks;
mod quotas;
mod refused_saves;
mod saves;
mod set_up;

use std::net::SocketAddr;

use axum::body::Body;
use serde_json::{Value, json};
use skep_placement::ids::GroupId;

use crate::access::{Office, request};
use crate::harness::TestResponse;
use crate::harness::stand_in_editor::{EditorSession, StandInEditor};
use crate::people_fixtures::{Person, text_of};

const FILE: &str = "common-files/team/plan.txt";
const SETTINGS: &str = "/a/skep/office";
const OPEN: &str = "/a/skep/office/open";
const LOCK: &str = "x-wopi-lock";

impl Office {
    /// Starts a node on which editing is on. The editor must be kept while files are opened.
    async fn editing(paths: &[&str]) -> (Self, StandInEditor) {
        let office = Self::with(paths).await;
        let editor = StandInEditor::start().await;
        office.node.call_as(&office.admin, "PUT", SETTINGS, editor.settings()).await;
        (office, editor)
    }

    async fn edit(&self, who: &Person, path: &str) -> EditorSession {
        EditorSession::of(&self.node.call_as(who, "POST", OPEN, json!({"Path": path})).await)
    }

    async fn wopi(
        &self,
        session: &EditorSession,
        call: &str,
        headers: &[(&str, &str)],
        body: &str,
    ) -> TestResponse {
        let request = session.request(call, headers).header("content-length", body.len());
        self.node.send(request.body(Body::from(body.to_owned())).expect("a request")).await
    }

    async fn info(&self, session: &EditorSession) -> Value {
        let answer = self.wopi(session, "INFO", &[], "").await;
        assert_eq!(answer.status, 200, "{}", answer.text());
        answer.json()
    }

    /// Checks calls, each `CALL [lock] status [present lock]`. `-` is an empty name. A PUT stores
    /// its own line.
    async fn expect_wopi(&self, session: &EditorSession, script: &str) {
        for line in script.lines().map(str::trim) {
            let words: Vec<&str> = line.split(' ').collect();
            let at = words.iter().position(|word| word.parse::<u16>().is_ok()).expect(line);
            let headers = Vec::from_iter(words[1..at].iter().map(|name| (LOCK, *name)));
            let body = if words[0] == "PUT" { line } else { "" };
            let answer = self.wopi(session, words[0], &headers, body).await;
            assert_eq!(answer.status.as_str(), words[at], "{line}: {}", answer.text());
            if let Some(present) = words.get(at + 1) {
                assert_eq!(answer.headers[LOCK], present.trim_matches('-'), "{line}");
            }
        }
    }

    async fn forbid(&self, resource: &str, action: &str, conditions: Value) {
        let rule = json!({
            "id": "rule", "effect": "deny", "subjects": ["profile:standard"],
            "resources": [resource], "actions": [action], "conditions": conditions,
        });
        let group = json!({"Uuid": "test", "ResourceGroup": "rest", "Policies": [rule]});
        self.node.call_as(&self.admin, "PUT", "/a/policy", group).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_token_opens_one_file_by_wopi_from_the_editors_networks_for_ten_hours() {
    let (office, _editor) = Office::editing(&[FILE, "common-files/team/other.txt"]).await;
    let Office { node, admin, ana, .. } = &office;
    let session = office.edit(ana, FILE).await;
    office.expect_wopi(&session, "INFO 200\nGET 200\nPUT_RELATIVE 501\nDELETE 501").await;
    let small = office.wopi(&session, "GET", &[("x-wopi-maxexpectedsize", "4")], "").await;
    assert_eq!(small.status, 412);
    let by_header = request(&session.token, "GET", &format!("/_/wopi/files/{}", session.uuid), "");
    let (mut parts, body) = by_header.into_parts();
    parts.extensions.insert(SocketAddr::from(([192, 0, 2, 7], 1)));
    assert_eq!(node.send(http::Request::from_parts(parts, body)).await.status, 200);

    for wrong in [
        EditorSession { uuid: office.id("common-files/team/other.txt").await, ..session.clone() },
        EditorSession { uuid: office.id("common-files/team").await, ..session.clone() },
        EditorSession { token: ana.token.clone(), ..session.clone() },
        EditorSession { token: "INVALID".to_owned(), ..session.clone() },
        EditorSession { from: "192.0.2.16", ..session.clone() },
    ] {
        office.expect_wopi(&wrong, "INFO 401\nGET 401\nLOCK a 401\nUNLOCK a 401\nPUT a 401").await;
    }
    let shown = node.call_as(admin, "GET", SETTINGS, Value::Null).await;
    assert!(text_of(&shown["LastRefusal"]).contains("192.0.2.16"), "{shown}");
    let elsewhere = Person { token: session.token.clone(), ..ana.clone() };
    office.expect(&elsewhere, &format!("GET {FILE} 401")).await;
    assert!(!format!("{:?}", node.audit(GroupId::SYSTEM).await).contains(&session.token));

    node.skip_seconds(10 * 3_600 - 60).await;
    office.expect_wopi(&session, "GET 200").await;
    node.skip_seconds(61).await;
    office.expect_wopi(&session, "GET 401").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_token_survives_a_sign_out_but_no_revocation() {
    let (office, _editor) = Office::editing(&[FILE]).await;
    let Office { node, admin, ana, bob } = &office;
    let browser = Person { token: node.session_of("eve").await, ..ana.clone() };
    let session = office.edit(&browser, FILE).await;
    node.call_as(&browser, "POST", "/a/frontend/session", json!({"Logout": true})).await;
    office.expect(&browser, &format!("GET {FILE} 401")).await;
    office.expect_wopi(&session, "LOCK a 200\nPUT a 200\nUNLOCK a 200").await;
    node.call_as(admin, "DELETE", "/a/skep/sessions?user=eve", Value::Null).await;
    office.expect_wopi(&session, "GET 401").await;
    let browser = Person { token: node.session_of("eve").await, ..browser };
    let session = office.edit(&browser, FILE).await;
    node.call_as(&browser, "DELETE", "/a/auth/tokens", Value::Null).await;
    office.expect_wopi(&session, "GET 401").await;

    let (script, id) = office.with_token(ana, json!({})).await;
    let of_script = office.edit(&script, FILE).await;
    let of_ana = office.edit(ana, FILE).await;
    let of_bob = office.edit(bob, FILE).await;
    node.call_as(ana, "DELETE", &format!("/a/auth/tokens/{id}"), Value::Null).await;
    office.expect_wopi(&of_script, "GET 401").await;
    office.expect_wopi(&of_ana, "GET 200").await;
    node.call_as(ana, "DELETE", "/a/auth/tokens", Value::Null).await;
    office.expect_wopi(&of_ana, "GET 401").await;
    office.expect_wopi(&of_bob, "GET 200").await;
    node.call_as(admin, "DELETE", SETTINGS, Value::Null).await;
    office.expect_wopi(&of_bob, "GET 404").await;
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_call_has_the_present_rights() {
    let own = "personal-files/own/a.txt";
    let (office, _editor) = Office::editing(&[FILE, own]).await;
    let Office { node, ana, bob, .. } = &office;
    let cell = office.share(&[own], "r").await;
    let reader = office.edit(bob, &format!("{cell}/a.txt")).await;
    assert_eq!(reader.uuid, office.edit(ana, own).await.uuid);
    assert_eq!(office.info(&reader).await["UserCanWrite"], false);
    office.expect_wopi(&reader, "GET 200\nGET_LOCK 200 -\nLOCK a 404\nPUT a 404").await;
    office.expect(ana, &format!("DELETE {own} 204")).await;
    office.expect_wopi(&reader, "GET 404").await;

    let session = office.edit(bob, FILE).await;
    assert_eq!(office.info(&session).await["UserCanWrite"], true);
    office.expect_wopi(&session, "LOCK a 200").await;
    office.set(&bob.id, "deny", "common-files/team").await;
    office.expect_wopi(&session, "INFO 404\nGET 404\nPUT a 404\nUNLOCK a 404").await;
    let last = [(LOCK, "a"), ("x-cool-wopi-isexitsave", "true")];
    assert_eq!(office.wopi(&session, "PUT", &last, "late").await.status, 404);
    assert_eq!(node.status_as(bob, "POST", OPEN, json!({"Uuid": session.uuid})).await, 404);
    assert_eq!(office.dav(ana, "GET", FILE, "").await.text(), "first");
    office.node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn policies_see_the_persons_address_and_the_calls_of_the_page() {
    let (office, _editor) = Office::editing(&[FILE]).await;
    let Office { node, ana, .. } = &office;
    let mut open = request(&ana.token, "POST", OPEN, &json!({"Path": FILE}).to_string());
    open.extensions_mut().insert(SocketAddr::from(([10, 1, 1, 1], 1)));
    let from_inside = EditorSession::of(&node.send(open).await.json());
    let from_outside = office.edit(ana, FILE).await;
    let options = json!({"cidr": "10.0.0.0/8", "not": true}).to_string();
    let outside = json!({"RemoteAddress": {"type": "CIDRCondition", "jsonOptions": options}});
    office.forbid("rest:/skep/<.*>", "<.*>", outside).await;
    office.expect_wopi(&from_outside, "GET 404\nLOCK a 404").await;
    office.expect_wopi(&from_inside, "GET 200\nLOCK a 200\nPUT a 200").await;
    let audit = format!("{:?}", [node.audit(GroupId(1)).await, node.audit(GroupId(2)).await]);
    assert!(audit.contains("10.1.1.1") && !audit.contains("192.0.2.7"), "{audit}");

    office.forbid("rest:/skep/files/<.*>", "PUT", json!({})).await;
    assert_eq!(office.info(&from_inside).await["UserCanWrite"], false);
    office.expect_wopi(&from_inside, "GET 200\nPUT a 404").await;
    let blank = json!({"Path": "common-files/new.docx"});
    assert_eq!(node.status_as(ana, "POST", "/a/skep/office/new", blank).await, 403);
    for method in ["GET", "POST"] {
        office.forbid("rest:/skep/content", method, json!({})).await;
        office.expect_wopi(&from_inside, "GET 404").await;
        assert_eq!(node.status_as(ana, "POST", OPEN, json!({"Path": FILE})).await, 403);
    }
    office.node.stop().await;
}
