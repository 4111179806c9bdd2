//! Tests second factors: their setup, their use, and the ways around them that must stay closed.

use std::time::Duration;

use axum::body::Body;
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use futures_util::future::join_all;
use serde_json::{Value, json};
use skep_metadata::wire::meta::v1::{
    Command, IdentityCommand, SignInCommand, UseFactor, command, identity_command, sign_in_command,
};
use skep_placement::ids::{GroupId, RecordId};
use tokio::time::Instant;

use super::{
    ADMIN, answer_step, basic_works, between, browse, code_in, cookie_of, encoded, hidden,
    is_accepted, renew, submit,
};
use crate::harness::{Node, PASSWORD};
use crate::jobs::{begin, end_of};
use crate::people_fixtures::{Person, column, text_of};

/// The seed of the examples in RFC 6238, which is the digits from 1 to 0 twice.
pub(super) const SECRET: &str = "GEZDGNBVGY3TQOJQGEZDGNBVGY3TQOJQ";

/// Sets up a factor and returns the recovery codes.
pub(super) async fn enrol(node: &Node, who: &Person) -> Vec<String> {
    let factor = json!({"Secret": SECRET, "Code": code_in(node, SECRET, 0), "Password": PASSWORD});
    column(&node.call_as(who, "POST", "/a/skep/factors", factor).await["RecoveryCodes"], "")
}

async fn sign_in_with(node: &Node, code: &str) -> u16 {
    answer_step(node, &submit(node, "/login", ADMIN).await, ("code", code)).await.status.as_u16()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_password_alone_opens_nothing() {
    let node = Node::start().await;
    let admin = node.admin().await;
    assert!(basic_works(&node, &format!("admin:{PASSWORD}")).await);
    enrol(&node, &admin).await;
    assert!(!basic_works(&node, &format!("admin:{PASSWORD}")).await);
    let page = submit(&node, "/login", ADMIN).await;
    let ticket = hidden(&page, "ticket");
    assert_eq!(page.header("set-cookie"), "");
    assert!(!is_accepted(&node, &ticket).await);
    assert!(!basic_works(&node, &format!("admin:{ticket}")).await);
    assert_eq!(renew(&node, &format!("skep_session={ticket}")).await.status, 401);
    let password = ("password", "a new password");
    assert_eq!(answer_step(&node, &page, password).await.status, 403);
    let reset = submit(&node, &format!("/user/reset-password/{ticket}"), &[password]).await;
    assert_eq!(reset.status, 401);
    let grant = [("grant_type", "refresh_token"), ("refresh_token", &ticket)];
    assert_eq!(submit(&node, "/oidc/oauth2/token", &grant).await.status, 400);
    let personal = node.call_as(&admin, "POST", "/a/auth/token/personal", json!({})).await;
    assert!(basic_works(&node, &format!("admin:{}", text_of(&personal["AccessToken"]))).await);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_program_gets_a_ticket_first_and_its_token_after_the_code() {
    let node = Node::start().await;
    enrol(&node, &node.admin().await).await;
    let send = async |info: Value| {
        node.rest("none", "POST", "/a/frontend/session", &json!({"AuthInfo": info})).await.json()
    };
    let first = send(json!({"type": "credentials", "login": "admin", "password": PASSWORD})).await;
    assert_eq!((&first["Trigger"], &first["JWT"]), (&json!("code"), &Value::Null));
    let (ticket, code) = (&first["TriggerInfo"]["ticket"], code_in(&node, SECRET, 30));
    let second = send(json!({"type": "step", "ticket": ticket, "code": code})).await;
    assert!(is_accepted(&node, &text_of(&second["JWT"])).await);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_code_works_once_even_if_it_is_sent_twice_at_once() {
    let node = Node::start().await;
    let recovery = enrol(&node, &node.admin().await).await;
    assert_eq!(sign_in_with(&node, &code_in(&node, SECRET, 150)).await, 403, "it is too early");
    for code in [code_in(&node, SECRET, 30), recovery[3].to_uppercase()] {
        let mut statuses = join_all([0, 1].map(|_| sign_in_with(&node, &code))).await;
        statuses.sort_unstable();
        assert_eq!(statuses, [303, 403]);
        assert_eq!(sign_in_with(&node, &code).await, 403);
    }
    let listed = node.call_as(&node.admin().await, "GET", "/a/skep/factors", Value::Null).await;
    assert_eq!(listed["RecoveryCodesLeft"], 9);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ten_wrong_codes_close_the_second_step_for_ten_minutes() {
    let node = Node::start().await;
    let recovery = enrol(&node, &node.admin().await).await;
    let page = submit(&node, "/login", ADMIN).await;
    let guess = encoded(&[("ticket", &hidden(&page, "ticket")), ("code", "wrong")]);
    for _ in 0..10 {
        let headers = [("idempotency-key", "must-not-hide-a-guess")];
        assert_eq!(browse(&node, "POST /login/step", &headers, guess.clone()).await.status, 403);
    }
    let closed = answer_step(&node, &page, ("code", &recovery[0])).await;
    assert!(closed.text().contains("Try again in 10 minutes"), "{}", closed.text());
    assert_eq!(sign_in_with(&node, &recovery[0]).await, 429, "a new ticket does not help");
    // A gateway may have verified a correct code just before the tenth wrong one was applied. The
    // state machine must still refuse it, so propose that command directly.
    let user = RecordId([1; 16]);
    let factor = node.metadata.system_stale().factors(user).unwrap().unwrap().factors.remove(0).id;
    let right =
        UseFactor { user: vec![1; 16].into(), factor, step: u64::MAX, ..Default::default() };
    let what = Some(sign_in_command::What::UseFactor(right));
    let what = Some(identity_command::What::SignIn(SignInCommand { what }));
    let what = Some(command::What::Identity(IdentityCommand { what }));
    let deadline = Instant::now() + Duration::from_secs(30);
    let late =
        node.metadata.propose(GroupId::SYSTEM, Command { what, ..Command::default() }, deadline);
    assert!(format!("{:?}", late.await).contains("too many wrong codes"));
    node.skip_seconds(601).await;
    assert_eq!(answer_step(&node, &closed, ("code", &recovery[0])).await.status, 303);
    assert_eq!(answer_step(&node, &closed, ("code", &recovery[1])).await.status, 401);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sign_in_of_the_owner_makes_up_for_only_one_wrong_code() {
    let node = Node::start().await;
    let recovery = enrol(&node, &node.admin().await).await;
    let guesser = submit(&node, "/login", ADMIN).await;
    let guess = async || answer_step(&node, &guesser, ("code", "wrong")).await.status;
    for _ in 0..9 {
        assert_eq!(guess().await, 403);
    }
    assert_eq!(sign_in_with(&node, &recovery[0]).await, 303);
    assert_eq!([guess().await, guess().await, guess().await], [403, 403, 429]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_required_factor_is_set_up_before_the_session_begins() {
    let node = Node::start().await;
    let (admin, old) = (node.admin().await, cookie_of(&submit(&node, "/login", ADMIN).await));
    for (profile, stored, renewed) in
        [("boss", 400, 200), ("shared", 200, 200), ("admin", 200, 401)]
    {
        let rules = json!({"SecondFactorProfiles": [profile]});
        assert_eq!(node.status_as(&admin, "PUT", "/a/skep/sign-in/rules", rules).await, stored);
        assert_eq!(renew(&node, &old).await.status, renewed);
    }
    assert!(!basic_works(&node, &format!("admin:{PASSWORD}")).await);
    let (page, late) = (submit(&node, "/login", ADMIN).await, submit(&node, "/login", ADMIN).await);
    let [code, late_code] =
        [&page, &late].map(|page| code_in(&node, &between(&page.text(), "\"secret\">", '<'), 0));
    assert_eq!(answer_step(&node, &page, ("code", "")).await.status, 403);
    let codes = answer_step(&node, &page, ("code", &code)).await;
    let cookie = cookie_of(&answer_step(&node, &codes, ("code", "")).await);
    assert_eq!(renew(&node, &cookie).await.status, 200);
    assert_eq!(renew(&node, &old).await.status, 401, "it began with the password alone");
    for (path, body) in [
        ("/a/auth/token/personal", json!({})),
        ("/a/skep/factors/remove", json!({"Password": PASSWORD})),
    ] {
        assert_eq!(node.status_as(&admin, "POST", path, body).await, 401, "{path}");
    }
    assert_eq!(answer_step(&node, &late, ("code", &late_code)).await.status, 401);
    assert_eq!(sign_in_with(&node, &between(&codes.text(), "<li>", '<')).await, 303);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn changing_factors_needs_the_password_or_another_administrator() {
    let node = Node::start().await;
    let ana = node.person_with("ana", json!({"Password": PASSWORD})).await;
    let offer = node.call_as(&ana, "POST", "/a/skep/factors/new", json!({})).await;
    let secret = text_of(&offer["Secret"]);
    let code = code_in(&node, &secret, 0);
    for (code, password, status) in
        [(&*code, "x", 403), ("x", PASSWORD, 403), (&code, PASSWORD, 200)]
    {
        let factor = json!({"Secret": secret, "Code": code, "Password": password});
        assert_eq!(node.status_as(&ana, "POST", "/a/skep/factors", factor).await, status);
    }
    let remove = "/a/skep/factors/remove?user=ana";
    for who in [&ana, &node.person("bob").await] {
        assert_eq!(node.status_as(who, "POST", remove, json!({})).await, 403);
    }
    node.call_as(&node.admin().await, "POST", remove, json!({})).await;
    assert!(basic_works(&node, &format!("ana:{PASSWORD}")).await);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_stored_factor_shows_no_secret_and_is_deleted_with_its_user() {
    let node = Node::start().await;
    let ana = node.person_with("ana", json!({"Password": PASSWORD})).await;
    let recovery = enrol(&node, &ana).await;
    let id: RecordId = ana.id.parse().unwrap();
    let stored = format!("{:?}", node.metadata.system_stale().factors(id).unwrap().unwrap());
    for secret in ["12345678901234567890", SECRET, &recovery[0], &recovery[0].replace('-', "")] {
        assert!(!stored.contains(secret), "{stored}");
    }
    node.call_as(&node.admin().await, "DELETE", "/a/user/ana", Value::Null).await;
    assert_eq!(node.metadata.system_stale().factors(id).unwrap(), None);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lockouts_get_longer_even_if_the_user_signs_in_between_them() {
    let node = Node::start().await;
    let recovery = enrol(&node, &node.admin().await).await;
    for (minutes, code) in [10, 20, 40].into_iter().zip(&recovery) {
        let page = submit(&node, "/login", ADMIN).await;
        for _ in 0..10 {
            assert_eq!(answer_step(&node, &page, ("code", "wrong")).await.status, 403);
        }
        let closed = answer_step(&node, &page, ("code", &code_in(&node, SECRET, 30))).await;
        let seconds: u64 = closed.header("retry-after").parse().expect("a number");
        assert!((minutes * 30 + 1..=minutes * 60 + 1).contains(&seconds), "{seconds}");
        if minutes == 10 {
            node.skip_seconds(601).await;
        }
        assert_eq!(sign_in_with(&node, code).await, 303);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_first_factor_and_each_removal_end_the_other_sessions() {
    let node = Node::start().await;
    let (admin, older) = (node.admin().await, node.token().await);
    let recovery = enrol(&node, &admin).await;
    assert!(!is_accepted(&node, &older).await);
    let page = submit(&node, "/login", ADMIN).await;
    let phone = cookie_of(&answer_step(&node, &page, ("code", &recovery[0])).await);
    assert_eq!(renew(&node, &phone).await.status, 200);
    node.call_as(&admin, "POST", "/a/skep/factors/remove", json!({"Password": PASSWORD})).await;
    assert_eq!(renew(&node, &phone).await.status, 401);
    assert!(is_accepted(&node, &admin.token).await);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn no_sign_in_in_flight_outlives_the_first_factor() {
    let node = Node::start().await;
    let admin = node.admin().await;
    let info = json!({"AuthInfo": {"type": "credentials", "login": "admin", "password": PASSWORD}});
    let sign_in = async |_| node.rest("none", "POST", "/a/frontend/session", &info).await.json();
    let (_codes, answers) = tokio::join!(enrol(&node, &admin), join_all((0..8).map(sign_in)));
    for token in answers.iter().filter_map(|answer| answer["JWT"].as_str()) {
        assert!(!is_accepted(&node, token).await);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_with_a_password_does_not_outlive_the_first_factor() {
    let node = Node::start().await;
    let (reading, is_read) = tokio::sync::oneshot::channel();
    let (bytes, arrival) = tokio::sync::oneshot::channel();
    let body = futures_util::stream::once(async {
        reading.send(()).expect("the test waits");
        arrival.await
    });
    let upload = http::Request::put("/dav/common-files/a.txt")
        .header("authorization", format!("Basic {}", STANDARD.encode(format!("admin:{PASSWORD}"))))
        .body(Body::from_stream(body))
        .expect("a request");
    let (answer, ()) = tokio::join!(node.send(upload), async {
        is_read.await.expect("the upload was accepted");
        enrol(&node, &node.admin().await).await;
        bytes.send("late").expect("the upload waits");
    });
    assert_eq!(answer.status, 401);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_queued_job_does_not_outlive_the_first_factor() {
    let node = Node::start().await;
    let admin = node.admin().await;
    node.write("common-files/a", "alpha").await;
    let copy = |target| json!({"nodes": ["common-files/a"], "target": target});
    let before = begin(&node, &admin.token, "copy", &copy("common-files/b")).await;
    enrol(&node, &admin).await;
    let after = begin(&node, &admin.token, "copy", &copy("common-files/c")).await;
    let worker = node.start_worker();
    assert_eq!(end_of(&node, &admin.token, &before).await["Status"], "Error");
    assert_eq!(end_of(&node, &admin.token, &after).await["Status"], "Finished");
    worker.stop().await;
    node.stop().await;
}
