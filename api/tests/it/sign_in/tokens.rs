//! Tests tokens that open only one folder or one file.

use serde_json::{Value, json};

use crate::harness::Node;
use crate::people_fixtures::text_of;

/// Creates `in/a`, `in/b` and `out` in the administrator's personal files, and returns a scope for
/// reading `in`.
async fn create_files(node: &Node) -> String {
    for (method, name) in [("MKCOL", "in"), ("PUT", "in/a"), ("PUT", "in/b"), ("PUT", "out")] {
        let made = node.dav(method, &format!("/dav/personal-files/{name}"), &[], "").await;
        assert_eq!(made.status, 201, "{}", made.text());
    }
    let path = "/a/tree/stat/personal-files/in";
    let folder = node.call_as(&node.admin().await, "GET", path, Value::Null).await;
    format!("node:{}:r", text_of(&folder["Node"]["Uuid"]))
}

async fn expect(node: &Node, token: &Value, calls: &[(&str, &str, u16)]) {
    for (method, path, status) in calls {
        let path = path.replace('~', "/dav/personal-files");
        let is_personal = path.ends_with("/token/personal");
        let body = if is_personal { json!({}) } else { json!({"Path": "personal-files/in/a"}) };
        let answer = node.rest(&text_of(&token["AccessToken"]), method, &path, &body).await;
        assert_eq!(answer.status, *status, "{method} {path}: {}", answer.text());
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_token_for_a_folder_opens_nothing_else() {
    let node = Node::start().await;
    let wanted = json!({"Scopes": [create_files(&node).await]});
    let (admin, path) = (node.admin().await, "/a/auth/token/personal");
    let token = node.call_as(&admin, "POST", path, wanted.clone()).await;
    let calls = [
        ("GET", "~/in/a", 200),
        ("PUT", "~/in/a", 403),
        ("GET", "~/out", 404),
        ("POST", path, 403),
        ("POST", "/a/auth/token/document", 403),
        ("DELETE", "/a/skep/sessions", 403),
        ("GET", "/a/skep/mail", 403),
    ];
    expect(&node, &token, &calls).await;
    assert_eq!(node.status_as(&node.person("bob").await, "POST", path, wanted).await, 400);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_document_token_opens_one_file_while_it_is_used_and_its_session_lasts() {
    let node = Node::start().await;
    create_files(&node).await;
    let (admin, wanted) = (node.admin().await, json!({"Path": "personal-files/in/a"}));
    let used = node.call_as(&admin, "POST", "/a/auth/token/document", wanted.clone()).await;
    let idle = node.call_as(&admin, "POST", "/a/auth/token/document", wanted).await;
    expect(&node, &used, &[("PUT", "~/in/a", 204), ("GET", "~/in/b", 404)]).await;
    for _ in 0..2 {
        node.skip_seconds(1_000).await;
        expect(&node, &used, &[("GET", "~/in/a", 200)]).await;
    }
    expect(&node, &idle, &[("GET", "~/in/a", 401)]).await;
    node.call_as(&admin, "POST", "/a/frontend/session", json!({"Logout": true})).await;
    expect(&node, &used, &[("GET", "~/in/a", 401)]).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn users_revoke_only_their_own_tokens() {
    let node = Node::start().await;
    let (ana, bob) = (node.person("ana").await, node.person("bob").await);
    for (who, status) in [(&bob, 404), (&ana, 200), (&ana, 401)] {
        let token = json!({"TokenId": ana.token});
        assert_eq!(node.status_as(who, "POST", "/a/auth/token/revoke", token).await, status);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_document_token_ends_with_the_personal_token_that_made_it() {
    let node = Node::start().await;
    create_files(&node).await;
    let admin = node.admin().await;
    let derive = async |personal: &Value| {
        let (token, file) =
            (text_of(&personal["AccessToken"]), json!({"Path": "personal-files/out"}));
        node.rest(&token, "POST", "/a/auth/token/document", &file).await.json()
    };
    let create =
        async |wanted| node.call_as(&admin, "POST", "/a/auth/token/personal", wanted).await;
    let (revoked, expiring) = (create(json!({})).await, create(json!({"AutoRefresh": 100})).await);
    let documents = [derive(&revoked).await, derive(&expiring).await];
    expect(&node, &documents[0], &[("GET", "~/out", 200)]).await;
    let revoke = format!("/a/auth/tokens/{}", text_of(&revoked["TokenUuid"]));
    node.call_as(&admin, "DELETE", &revoke, Value::Null).await;
    expect(&node, &documents[0], &[("GET", "~/out", 401)]).await;
    expect(&node, &documents[1], &[("GET", "~/out", 200)]).await;
    node.skip_seconds(101).await;
    expect(&node, &documents[1], &[("GET", "~/out", 401)]).await;
    node.stop().await;
}

async fn made_with(node: &Node, token: &Value, wanted: Value) -> Value {
    let token = text_of(&token["AccessToken"]);
    let made = node.rest(&token, "POST", "/a/auth/token/personal", &wanted).await;
    assert_eq!(made.status, 200, "{}", made.text());
    made.json()
}

async fn expect_status(node: &Node, tokens: &[&Value], status: u16) {
    for token in tokens {
        expect(node, token, &[("POST", "/a/auth/tokens", status)]).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tokens_end_with_an_expiring_token_that_made_them_but_not_with_a_permanent_one() {
    let node = Node::start().await;
    let admin = node.admin().await;
    let session = json!({"AccessToken": admin.token});
    let expiring = json!({"ExpiresAt": crate::harness::now_micros() / 1_000_000 + 100});
    for (wanted, is_revoked, status) in [
        (expiring.clone(), true, 401),
        (expiring, false, 401),
        (json!({"AutoRefresh": 100}), false, 401),
        (json!({}), true, 200),
    ] {
        let first = made_with(&node, &session, wanted).await;
        let second = made_with(&node, &first, json!({})).await;
        let third = made_with(&node, &second, json!({"AutoRefresh": 10_000})).await;
        expect_status(&node, &[&second, &third], 200).await;
        if is_revoked {
            let revoke = format!("/a/auth/tokens/{}", text_of(&first["TokenUuid"]));
            node.call_as(&admin, "DELETE", &revoke, Value::Null).await;
        } else {
            node.skip_seconds(101).await;
        }
        expect_status(&node, &[&second, &third], status).await;
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_chain_of_dependent_tokens_is_limited() {
    let node = Node::start().await;
    let mut token = json!({"AccessToken": node.token().await});
    for _ in 0..skep_api::limits::TOKEN_CHAIN {
        token = made_with(&node, &token, json!({"AutoRefresh": 1_000})).await;
    }
    let token = text_of(&token["AccessToken"]);
    let refused = node.rest(&token, "POST", "/a/auth/token/personal", &json!({})).await;
    assert!(refused.text().contains("depends on too many others"), "{}", refused.text());
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn impersonation_ends_with_the_right_of_its_administrator() {
    let node = Node::start().await;
    let (admin, profile) = (node.admin().await, |name| json!({"Attributes": {"profile": name}}));
    node.person("ana").await;
    let changes = [
        ("demoted", "PUT", profile("standard")),
        ("deleted", "DELETE", json!({})),
        ("reset", "PUT", json!({"Password": "another password"})),
    ];
    for (login, method, change) in changes {
        let maker = json!({"AccessToken": node.person_with(login, profile("admin")).await.token});
        let as_ana = made_with(&node, &maker, json!({"UserLogin": "ana"})).await;
        let derived = made_with(&node, &as_ana, json!({})).await;
        expect_status(&node, &[&as_ana, &derived], 200).await;
        node.call_as(&admin, method, &format!("/a/user/{login}"), change).await;
        expect_status(&node, &[&as_ana, &derived], 401).await;
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_document_token_ends_when_its_session_is_revoked_or_expires() {
    let node = Node::start().await;
    create_files(&node).await;
    let (revoked, expiring) = (node.token().await, node.admin().await);
    let (path, file) = ("/a/auth/token/document", json!({"Path": "personal-files/out"}));
    let first = node.rest(&revoked, "POST", path, &file).await.json();
    let second = node.call_as(&expiring, "POST", path, file).await;
    let revoke = json!({"TokenId": revoked});
    node.call_as(&expiring, "POST", "/a/auth/token/revoke", revoke).await;
    expect(&node, &first, &[("GET", "~/out", 401)]).await;
    for status in [200, 200, 200, 401] {
        node.skip_seconds(1_000).await;
        expect(&node, &second, &[("GET", "~/out", status)]).await;
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_session_without_a_required_factor_creates_no_personal_token() {
    let node = Node::start().await;
    let (admin, path) = (node.admin().await, "/a/auth/token/personal");
    let earlier = node.call_as(&admin, "POST", path, json!({})).await;
    let rules = json!({"SecondFactorProfiles": ["admin"]});
    node.call_as(&admin, "PUT", "/a/skep/sign-in/rules", rules).await;
    assert_eq!(node.status_as(&admin, "POST", path, json!({})).await, 401);
    made_with(&node, &earlier, json!({})).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn revoking_all_tokens_stops_a_thief_who_keeps_making_new_ones() {
    let node = Node::start().await;
    let (admin, bob) = (node.admin().await, node.session_of("bob").await);
    let of_bob = made_with(&node, &json!({"AccessToken": bob}), json!({})).await;
    let stolen = made_with(&node, &json!({"AccessToken": admin.token}), json!({})).await;
    let rotate = async || {
        let mut token = text_of(&stolen["AccessToken"]);
        for _ in 0..200 {
            let made = node.rest(&token, "POST", "/a/auth/token/personal", &json!({})).await;
            if made.status != 200 {
                break;
            }
            token = text_of(&made.json()["AccessToken"]);
        }
        json!({"AccessToken": token})
    };
    let revoke = node.call_as(&admin, "DELETE", "/a/auth/tokens", Value::Null);
    let (first, _done, second) = tokio::join!(rotate(), revoke, rotate());
    expect_status(&node, &[&stolen, &first, &second], 401).await;
    expect_status(&node, &[&of_bob, &json!({"AccessToken": admin.token})], 200).await;
    node.stop().await;
}
