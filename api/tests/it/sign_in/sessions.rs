//! Tests the sign-in form, the web page's tokens, and the list of sessions.

use axum::body::Body;
use futures_util::StreamExt;
use http::Request;
use serde_json::{Value, json};
use skep_api::app::AppOptions;
use skep_placement::ids::GroupId;

use super::{
    ADMIN, answer_step, basic_works, browse, cookie_of, encoded, is_accepted, renew, submit,
};
use crate::harness::{Node, PASSWORD};
use crate::people_fixtures::{column, text_of};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_cookie_yields_short_tokens_that_cannot_renew_themselves() {
    let node = Node::start().await;
    let cookie = cookie_of(&submit(&node, "/login", ADMIN).await);
    let token = text_of(&renew(&node, &cookie).await.json()["JWT"]);
    assert!(is_accepted(&node, &token).await);
    assert_eq!(renew(&node, &format!("skep_session={token}")).await.status, 401);
    assert_eq!(renew(&node, "").await.status, 401);
    node.skip_seconds(601).await;
    assert!(!is_accepted(&node, &token).await);
    assert_eq!(renew(&node, &cookie).await.json()["Login"], "admin");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn signing_out_ends_the_cookie_and_the_tokens_of_all_tabs() {
    let node = Node::start().await;
    let cookie = cookie_of(&submit(&node, "/login", ADMIN).await);
    let first = text_of(&renew(&node, &cookie).await.json()["JWT"]);
    let second = text_of(&renew(&node, &cookie).await.json()["JWT"]);
    let out = node.rest(&first, "POST", "/a/frontend/session", &json!({"Logout": true})).await;
    assert!(out.header("set-cookie").contains("Max-Age=0"), "{out:?}");
    assert!(!is_accepted(&node, &second).await);
    assert_eq!(renew(&node, &cookie).await.status, 401);
    let mut lines = node.audit(GroupId::SYSTEM).await;
    lines.retain(|line| line.outcome == "done");
    let actions: Vec<_> = lines.iter().map(|line| line.action.as_str()).collect();
    assert_eq!(actions, ["sign-in", "sign-out"]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn over_https_a_cookie_from_a_sibling_host_does_not_replace_the_session() {
    let public_url = Some("https://files.example.org".to_owned());
    let node = Node::start_with(AppOptions { public_url, ..AppOptions::default() }).await;
    let cookie = cookie_of(&submit(&node, "/login", ADMIN).await);
    assert!(cookie.starts_with("__Host-"), "{cookie}");
    let plain = cookie.trim_start_matches("__Host-");
    for prefix in ["", "__Secure-", "__host-", "\u{a0}__Host-", "\u{2000}__Host-", "a=b,__Host-"] {
        let planted = format!("{prefix}{plain}");
        assert_eq!(renew(&node, &planted).await.status, 401, "{prefix}");
        for (sent, is_signed_in) in [(planted.as_str(), false), (cookie.as_str(), true)] {
            let page = node.visit("GET", "/web", &[("cookie", sent)], "").await.text();
            assert_eq!(page.contains("/web/logout"), is_signed_in, "{sent}");
        }
        let both = format!("{prefix}skep_session=planted; {cookie}");
        assert_eq!(renew(&node, &both).await.status, 200, "{prefix}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn other_sites_can_neither_submit_the_form_nor_be_its_destination() {
    let node = Node::start().await;
    let foreign = [("origin", "http://evil.example")];
    assert_eq!(browse(&node, "POST /login", &foreign, encoded(ADMIN)).await.status, 403);
    for next in ["/f/a%20b?x=1", "//evil", "/\\evil", "/\t/evil", "https://evil", "/a\r\nb: c"] {
        let signed = submit(&node, "/login", &[ADMIN, &[("next", next)]].concat()).await;
        assert_eq!(signed.header("location"), if next.starts_with("/f") { next } else { "/" });
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn known_and_unknown_logins_get_the_same_page() {
    let node = Node::start().await;
    let known = submit(&node, "/login", &[("login", "admin"), ("password", "x")]).await;
    let unknown = submit(&node, "/login", &[("login", "\"><b>"), ("password", "x")]).await;
    assert_eq!([known.status, unknown.status], [401, 401]);
    assert!(known.text().contains("Incorrect username or password."));
    assert_eq!(known.text().replace("admin", "&quot;&gt;&lt;b&gt;"), unknown.text());
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sessions_are_listed_and_ended_only_by_their_user_and_administrators() {
    let node = Node::start().await;
    let admin = node.admin().await;
    let ana = node.person_with("ana", json!({"Password": PASSWORD})).await;
    let bob = node.person("bob").await;
    let form = encoded(&[("login", "ana"), ("password", PASSWORD)]);
    let phone = browse(&node, "POST /login", &[("user-agent", "phone")], form.clone()).await;
    let laptop = browse(&node, "POST /login", &[("user-agent", "laptop")], form).await;
    let listed = node.call_as(&ana, "GET", "/a/skep/sessions", Value::Null).await;
    assert_eq!(column(&listed["Sessions"], "/UserAgent"), ["laptop", "phone"]);
    let path = format!("/a/skep/sessions/{}", text_of(&listed["Sessions"][1]["Uuid"]));
    for (query, status) in [("", 404), ("?user=ana", 403), ("?user=nobody", 403)] {
        let path = format!("{path}{query}");
        assert_eq!(node.status_as(&bob, "DELETE", &path, Value::Null).await, status);
    }
    node.call_as(&ana, "DELETE", &path, Value::Null).await;
    assert_eq!(renew(&node, &cookie_of(&phone)).await.status, 401);
    assert_eq!(renew(&node, &cookie_of(&laptop)).await.status, 200);
    node.call_as(&admin, "DELETE", "/a/skep/sessions?user=ana", Value::Null).await;
    assert_eq!(renew(&node, &cookie_of(&laptop)).await.status, 401);
    assert!(!is_accepted(&node, &ana.token).await, "personal tokens end too");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_lost_device_stays_signed_out_and_keys_for_s3_stay() {
    let node = Node::start().await;
    let admin = node.admin().await;
    let (desk, _) = node.person_on_duty("desk", "help-desk").await;
    let ana = node.person("ana").await;
    node.call_as(&ana, "POST", "/a/auth/token/s3", json!({"Label": "backup"})).await;
    node.call_as(&ana, "DELETE", "/a/skep/sessions", Value::Null).await;
    assert!(is_accepted(&node, &ana.token).await, "her own sign-out keeps her tokens");
    node.call_as(&desk, "DELETE", "/a/skep/sessions?user=ana", Value::Null).await;
    let listed = node.call_as(&admin, "POST", "/a/auth/tokens", json!({"ByUser": "ana"})).await;
    assert_eq!(column(&listed["Tokens"], "/Label"), ["backup"]);
    for locks in [r#"["logout"]"#, "[]"] {
        node.call_as(&admin, "PUT", "/a/user/ana", json!({"Attributes": {"locks": locks}})).await;
    }
    assert!(!is_accepted(&node, &ana.token).await);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ending_the_other_sessions_keeps_the_current_one() {
    let node = Node::start().await;
    let (admin, other) = (node.admin().await, node.token().await);
    node.call_as(&admin, "DELETE", "/a/skep/sessions", Value::Null).await;
    assert!(!is_accepted(&node, &other).await);
    let listed = node.call_as(&admin, "GET", "/a/skep/sessions", Value::Null).await;
    assert_eq!(listed["Sessions"][0]["Current"], true);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_password_set_by_the_accounts_creator_must_be_changed_first() {
    let node = Node::start().await;
    let ana = node.person("ana").await;
    node.call_as(&ana, "PUT", "/a/user/guest", json!({"Password": PASSWORD})).await;
    assert!(!basic_works(&node, &format!("guest:{PASSWORD}")).await);
    let form = [("login", "guest"), ("password", PASSWORD)];
    let (page, owners) =
        (submit(&node, "/login", &form).await, submit(&node, "/login", &form).await);
    assert_eq!(page.header("set-cookie"), "");
    for refused in [PASSWORD, "short"] {
        assert_eq!(answer_step(&node, &page, ("password", refused)).await.status, 400);
    }
    let cookie = cookie_of(&answer_step(&node, &page, ("password", "only mine now")).await);
    assert_eq!(renew(&node, &cookie).await.json()["Login"], "guest");
    assert!(basic_works(&node, "guest:only mine now").await);
    assert_eq!(answer_step(&node, &owners, ("password", "taken back again")).await.status, 401);
    let change = json!({"Attributes": {"email": "ana@example.org"}});
    assert_eq!(node.status_as(&ana, "PUT", "/a/user/guest", change).await, 403);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_download_outlasts_its_access_token_but_not_its_session() {
    let node = Node::start().await;
    node.write("common-files/a.txt", &"x".repeat(300_000)).await;
    let cookie = cookie_of(&submit(&node, "/login", ADMIN).await);
    let access = async || text_of(&renew(&node, &cookie).await.json()["JWT"]);
    let get = Request::get("/dav/common-files/a.txt")
        .header("host", "here")
        .header("authorization", format!("Bearer {}", access().await));
    let mut pieces =
        node.open(get.body(Body::empty()).unwrap()).await.into_body().into_data_stream();
    node.skip_seconds(601).await;
    // After a change of rights, the download is authorized again at once.
    let change_rights = async |permission: &str| {
        let grant =
            json!({"Login": "admin", "Workspace": "common-files", "Permission": permission});
        let granted = node.rest(&node.token().await, "PUT", "/a/skep/grant", &grant).await;
        assert_eq!(granted.status, 200, "{}", granted.text());
    };
    change_rights("r").await;
    let token = access().await;
    assert!(pieces.next().await.unwrap().is_ok(), "the download ended with its token");
    node.rest(&token, "POST", "/a/frontend/session", &json!({"Logout": true})).await;
    change_rights("rw").await;
    assert!(!is_accepted(&node, &token).await);
    assert!(pieces.next().await.unwrap().is_err(), "the download outlasted its session");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_browser_that_would_drop_the_cookie_is_told_to_use_https() {
    let public_url = Some("https://files.example.org".to_owned());
    let node = Node::start_with(AppOptions { public_url, ..AppOptions::default() }).await;
    let plain = ("origin", "http://here");
    let refused = browse(&node, "POST /login", &[plain], encoded(ADMIN)).await;
    assert!(refused.text().contains("needs HTTPS"), "{}", refused.text());
    let secure = [plain, ("sec-fetch-site", "same-origin")];
    assert_eq!(browse(&node, "POST /login", &secure, encoded(ADMIN)).await.status, 303);
    node.stop().await;
}
