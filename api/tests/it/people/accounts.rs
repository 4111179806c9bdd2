//! Tests accounts, sessions and tokens: revocation, rate limits and concurrent updates.

use std::net::SocketAddr;

use axum::body::Body;
use futures_util::future::join_all;
use http::Request;
use serde_json::{Value, json};
use skep_api::app::AppOptions;
use skep_placement::ids::GroupId;

use crate::harness::{By, Node, PASSWORD};

async fn user(node: &Node, token: &str, login: &str) -> Value {
    node.rest(token, "GET", &format!("/a/user/{login}"), &Value::Null).await.json()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_updates_of_one_record_are_not_lost() {
    let node = Node::start().await;
    let token = node.token().await;
    node.session_of("carol").await;
    let plans = json!({
        "Label": "Plans",
        "RootNodes": {"r": {"Path": "pydiods1/plans"}},
        "Attributes": "{\"DEFAULT_RIGHTS\":\"rw\"}",
    });
    assert_eq!(node.rest(&token, "PUT", "/a/workspace/plans", &plans).await.status, 200);
    let (user_path, workspace_path) = ("/a/user/carol", "/a/workspace/plans");
    for round in 0..5 {
        let name = format!("Carol {round}");
        let changes = [
            (user_path, json!({"Attributes": {"displayName": name}})),
            (user_path, json!({"Attributes": {"locks": "[\"logout\"]"}})),
            (user_path, json!({"Attributes": {"email": name}})),
            (workspace_path, json!({"Description": name})),
            (workspace_path, json!({"Attributes": "{\"DEFAULT_RIGHTS\":\"\"}"})),
            (workspace_path, json!({"Label": name})),
        ];
        for answer in
            join_all(changes.iter().map(|(path, body)| node.rest(&token, "PUT", path, body))).await
        {
            assert_eq!(answer.status, 200, "{}", answer.text());
        }
        let carol = &user(&node, &token, "carol").await["Attributes"];
        assert_eq!(
            (&carol["displayName"], &carol["email"], &carol["locks"]),
            (&json!(name), &json!(name), &json!("[\"logout\"]"))
        );
        let listed = node.rest(&token, "POST", "/a/workspace", &json!({})).await.json();
        let plans = listed["Workspaces"]
            .as_array()
            .and_then(|all| all.iter().find(|one| one["Slug"] == "plans"))
            .expect("it is listed");
        assert_eq!((&plans["Label"], &plans["Description"]), (&json!(name), &json!(name)));
        assert!(
            plans["Attributes"]
                .as_str()
                .is_some_and(|text| text.contains("\"DEFAULT_RIGHTS\":\"\"")),
            "{plans}"
        );
        let back = json!({"Attributes": {"locks": ""}});
        assert_eq!(node.rest(&token, "PUT", user_path, &back).await.status, 200);
        let back = json!({"Attributes": "{\"DEFAULT_RIGHTS\":\"rw\"}"});
        assert_eq!(node.rest(&token, "PUT", workspace_path, &back).await.status, 200);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_new_password_revokes_all_tokens() {
    let node = Node::start().await;
    let admin = node.token().await;
    for (login, is_own) in [("alice", true), ("bob", false)] {
        let (session, path) = (node.session_of(login).await, format!("/a/user/{login}"));
        let made = node.rest(&session, "POST", "/a/auth/token/personal", &json!({})).await;
        let personal = made.json()["AccessToken"].as_str().expect("a token").to_owned();
        let (by, change) = if is_own {
            (&session, json!({"Password": "another horse", "OldPassword": PASSWORD}))
        } else {
            (&admin, json!({"Password": "another horse"}))
        };
        assert_eq!(node.rest(by, "PUT", &path, &change).await.status, 200);
        for token in [&session, &personal] {
            assert_eq!(node.rest(token, "GET", &path, &Value::Null).await.status, 401, "{login}");
        }
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn scoped_token_writes_only_with_write_scope() {
    let node = Node::start().await;
    let alice = node.session_of("alice").await;
    node.write("common-files/a.txt", "text").await;
    let uuid = async |path: &str| {
        node.stat(&alice, path).await["Uuid"].as_str().expect("an id").to_owned()
    };
    let make = async |scope: String| {
        node.rest(&alice, "POST", "/a/auth/token/personal", &json!({"Scopes": [scope]})).await
    };
    let one_file = make(format!("node:{}:r", uuid("common-files/a.txt").await)).await;
    assert_eq!(one_file.status, 200, "{}", one_file.text());

    for (rights, may_write) in [("r", false), ("rw", true)] {
        let made = make(format!("node:{}:{rights}", uuid("common-files").await)).await;
        let token = made.json()["AccessToken"].as_str().expect("a token").to_owned();
        let file = uuid("common-files/a.txt").await;
        let note = json!({
            "MetaDatas": [{"NodeUuid": file, "Namespace": "usermeta-tags", "JsonValue": "\"x\""}],
            "Operation": "PUT",
        });
        let writes = [
            ("/a/user-meta/tags/usermeta-tags", json!({"Tag": format!("by-{rights}")})),
            ("/a/user-meta/update", note),
            (
                "/a/tree/create",
                json!({
                    "Nodes": [{"Path": format!("common-files/by-{rights}"), "Type": "COLLECTION"}],
                }),
            ),
        ];
        for (path, body) in writes {
            let method = if path.ends_with("update") { "PUT" } else { "POST" };
            let answer = node.rest(&token, method, path, &body).await;
            assert_eq!(
                answer.status == 200,
                may_write,
                "{rights} {path}: {} {}",
                answer.status,
                answer.text()
            );
        }
        assert_eq!(node.stat(&token, "common-files/a.txt").await["Type"], "LEAF");
    }
    node.stop().await;
}

/// Signs in from `address` and returns the status code.
async fn sign_in(node: &Node, login: &str, password: &str, address: [u8; 4]) -> u16 {
    let body = json!({"AuthInfo": {"type": "credentials", "login": login, "password": password}});
    let request = By::Stranger.request("POST", "/a/frontend/session").json(&body);
    request.remote(&std::net::IpAddr::from(address).to_string()).send(node).await.status.as_u16()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_password_guesses_are_rate_limited() {
    let node = Node::start().await;
    for login in ["bob", "carol"] {
        node.session_of(login).await;
    }
    let guesses: Vec<String> = (0..100).map(|number| format!("wrong-{number}")).collect();
    let guesses =
        join_all(guesses.iter().map(|guess| sign_in(&node, "bob", guess, [192, 0, 2, 1])));
    let (guesses, other) = tokio::join!(guesses, sign_in(&node, "carol", PASSWORD, [192, 0, 2, 2]));
    let checked = guesses.iter().filter(|status| **status == 401).count();
    assert_eq!(
        (checked, guesses.len() - checked),
        (10, guesses.iter().filter(|status| **status == 429).count())
    );
    assert_eq!(other, 200);
    assert_eq!(
        sign_in(&node, "bob", PASSWORD, [192, 0, 2, 1]).await,
        429,
        "the guessing address is blocked"
    );
    assert_eq!(
        sign_in(&node, "bob", PASSWORD, [192, 0, 2, 2]).await,
        200,
        "other addresses are not blocked"
    );
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn nobody_is_locked_out_by_others_behind_the_same_address() {
    let node = Node::start().await;
    node.session_of("carol").await;
    for number in 0..105 {
        assert_eq!(sign_in(&node, &format!("nobody{number}"), "wrong", [192, 0, 2, 1]).await, 401);
    }
    assert_eq!(sign_in(&node, "carol", PASSWORD, [192, 0, 2, 1]).await, 200);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_flood_of_sign_ins_is_stopped_only_for_its_user_and_address() {
    let node = Node::start().await;
    node.session_of("carol").await;
    for round in 0.. {
        assert!(round < 100, "the flood is never refused");
        let flood = (0..25).map(|_| sign_in(&node, "carol", PASSWORD, [192, 0, 2, 1]));
        if join_all(flood).await.iter().all(|status| *status == 429) {
            break;
        }
    }
    assert_eq!(sign_in(&node, "carol", PASSWORD, [192, 0, 2, 2]).await, 200);
    assert_eq!(sign_in(&node, "admin", PASSWORD, [192, 0, 2, 1]).await, 200);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn clients_behind_a_trusted_proxy_count_by_their_own_addresses() {
    let proxy = [10, 0, 0, 1];
    let options = AppOptions {
        trusted_proxies: vec!["10.0.0.0/8".parse().expect("a network")],
        ..AppOptions::default()
    };
    let node = Node::start_with(options).await;
    let sign_in = async |password: &str, client: &str| {
        let body =
            json!({"AuthInfo": {"type": "credentials", "login": "admin", "password": password}})
                .to_string();
        let request = Request::builder()
            .method("POST")
            .uri("/a/frontend/session")
            .header("x-forwarded-for", client);
        let mut request = request.body(Body::from(body)).expect("a request");
        request.extensions_mut().insert(SocketAddr::from((proxy, 4_711)));
        node.send(request).await.status.as_u16()
    };
    for _ in 0..10 {
        assert_eq!(sign_in("wrong", "192.0.2.1").await, 401);
    }
    assert_eq!(sign_in(PASSWORD, "192.0.2.1").await, 429);
    assert_eq!(
        sign_in(PASSWORD, "192.0.2.1, 192.0.2.2").await,
        200,
        "a client cannot spoof its address"
    );
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unauthenticated_refusals_are_aggregated_in_the_audit_log() {
    let node = Node::start().await;
    let before = node.audit(GroupId::SYSTEM).await.len();
    for number in 0..500 {
        let path = format!("/a/user/{number}-{}", "x".repeat(500));
        assert_eq!(node.rest("invalid-token", "GET", &path, &Value::Null).await.status, 401);
    }
    let lines = node.audit(GroupId::SYSTEM).await.split_off(before);
    assert_eq!(
        (lines.len(), lines[0].count + lines[1].count),
        (2, 499),
        "one line records the first refusal and another counts the rest: {lines:?}"
    );
    assert!(lines.iter().all(|line| line.subject.len() <= 200));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn creating_a_home_folder_does_not_use_up_the_idempotency_key_of_an_upload() {
    let node = Node::start().await;
    let bearer = format!("Bearer {}", node.person("ana").await.token);
    let headers = [("authorization", bearer.as_str()), ("idempotency-key", "first")];
    for _ in 0..2 {
        let answer = node.visit("PUT", "/a/skep/files/personal-files/a", &headers, "text").await;
        assert_eq!(answer.status, 204, "{}", answer.text());
    }
    node.stop().await;
}
