//! Tests that each refusal leaves one audit line with the user, address, action and subject,
//! whether the gateway or a group refused the request.

use axum::body::Body;
use http::Request;
use serde_json::{Value, json};
use skep_metadata::wire::meta::v1::{
    Actor, AuditRecord, Command, EntryPath, LockKind, SetLock, TreeCommand, command, tree_command,
};
use skep_placement::ids::GroupId;

use crate::harness::Node;

/// The group of `common-files`.
const FILES: GroupId = GroupId(1);

/// Returns the audit lines of all refusals.
async fn refusals(node: &Node) -> Vec<AuditRecord> {
    let mut lines = node.audit(GroupId::SYSTEM).await;
    lines.extend(node.audit(FILES).await);
    lines.retain(|line| line.outcome != "done");
    lines
}

/// Asserts that exactly one refusal was added since `before`, and returns it.
async fn one_more(node: &Node, before: &mut usize) -> AuditRecord {
    let mut lines = refusals(node).await;
    assert_eq!(lines.len(), *before + 1, "one line for one refusal: {lines:#?}");
    *before += 1;
    lines.sort_by_key(|line| line.stamp);
    lines.pop().expect("there is one")
}

fn login(line: &AuditRecord) -> &str {
    line.actor.as_ref().map_or("", |actor| actor.login.as_str())
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn gateway_refusal_is_audited_once() {
    let node = Node::start().await;
    let bob = node.session_of("bob").await;
    let mut count = refusals(&node).await.len();

    assert_eq!(node.rest(&bob, "GET", "/a/skep/status?x=secret", &Value::Null).await.status, 403);
    let line = one_more(&node, &mut count).await;
    assert_eq!(
        (login(&line), line.action.as_str(), line.outcome.as_str()),
        ("bob", "request", "FORBIDDEN")
    );
    assert_eq!(
        (line.subject.as_str(), line.from.as_str()),
        ("GET /a/skep/status", "0.0.0.0"),
        "the query string is omitted"
    );
    assert!(line.stamp > 0 && !line.request_id.is_empty() && !line.detail.is_empty(), "{line:?}");
    assert_eq!(
        line.actor.map(|actor| actor.user.len()),
        Some(16),
        "the line has the user's id as well as the login"
    );

    let wrong = json!({"AuthInfo": {"type": "credentials", "login": "bob", "password": "wrong"}});
    assert_eq!(node.rest("none", "POST", "/a/frontend/session", &wrong).await.status, 401);
    let line = one_more(&node, &mut count).await;
    assert_eq!(
        (login(&line), line.action.as_str(), line.outcome.as_str()),
        ("bob", "sign-in", "UNAUTHORIZED")
    );
    assert!(
        line.actor.as_ref().is_some_and(|actor| actor.user.is_empty()),
        "a failed sign-in has no user id: {line:?}"
    );
    assert_eq!(node.rest("bad-token", "GET", "/a/user/bob", &Value::Null).await.status, 401);
    assert_eq!(one_more(&node, &mut count).await.subject, "GET /a/user/bob");

    // Two cases are not audited: requests without credentials, which clients send to get the
    // authentication challenge, and requests for missing entries.
    let anonymous = Request::builder().uri("/a/user/bob").body(Body::empty()).expect("a request");
    assert_eq!(node.send(anonymous).await.status, 401);
    assert_eq!(
        node.rest(&bob, "GET", "/a/tree/stat/common-files/none", &Value::Null).await.status,
        404
    );
    assert_eq!(refusals(&node).await.len(), count);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn failed_precondition_is_audited_once_by_gateway_or_group() {
    let node = Node::start().await;
    assert!(node.dav("PUT", "/dav/common-files/f", &[], "one").await.status.is_success());
    let mut count = refusals(&node).await.len();
    let small = node
        .dav(
            "PUT",
            "/dav/common-files/f",
            &[("if-match", "\"other\""), ("content-length", "3")],
            "two",
        )
        .await;
    assert_eq!(small.status, 412, "{}", small.text());
    let line = one_more(&node, &mut count).await;
    assert_eq!(
        (login(&line), line.action.as_str(), line.subject.as_str()),
        ("admin", "write-file", "common-files/f"),
        "the datasource's Raft group rejected the write"
    );
    assert_eq!((line.outcome.as_str(), line.entry.len()), ("PRECONDITION_FAILED", 16));

    let large = node
        .dav(
            "PUT",
            "/dav/common-files/f",
            &[("if-none-match", "*"), ("content-length", "5000")],
            vec![0; 5_000],
        )
        .await;
    assert_eq!(large.status, 412, "{}", large.text());
    let line = one_more(&node, &mut count).await;
    assert_eq!(
        (line.action.as_str(), line.subject.as_str()),
        ("request", "PUT /dav/common-files/f"),
        "the gateway rejected it early"
    );
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lock_conflict_is_audited_once() {
    let node = Node::start().await;
    assert!(node.dav("PUT", "/dav/common-files/f", &[], "one").await.status.is_success());
    let lock = SetLock {
        path: Some(EntryPath::new(
            vec![0; 16].into(),
            vec!["common-files".to_owned(), "f".to_owned()],
        )),
        token: vec![9; 16].into(),
        lifetime_seconds: 600,
        kind: LockKind::Webdav.into(),
        ..SetLock::default()
    };
    let what =
        Some(command::What::Tree(TreeCommand { what: Some(tree_command::What::SetLock(lock)) }));
    let bob = Some(Actor { user: vec![8; 16].into(), login: "bob".to_owned() });
    node.propose(
        FILES,
        Command { actor: bob, from: "192.0.2.8".to_owned(), what, ..Command::default() },
    )
    .await;
    let mut count = refusals(&node).await.len();
    let refused = node.dav("PUT", "/dav/common-files/f", &[], "two").await;
    assert_eq!(refused.status, 423, "{}", refused.text());
    let line = one_more(&node, &mut count).await;
    assert_eq!(
        (login(&line), line.action.as_str(), line.outcome.as_str()),
        ("admin", "write-file", "LOCKED")
    );
    assert!(line.detail.contains("bob"), "the lock holder is named: {line:?}");
    let taken: Vec<AuditRecord> =
        node.audit(FILES).await.into_iter().filter(|line| line.action == "lock").collect();
    assert_eq!((taken.len(), taken[0].from.as_str(), login(&taken[0])), (1, "192.0.2.8", "bob"));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_change_of_a_batch_is_audited() {
    let node = Node::start().await;
    let token = node.token().await;
    let nodes: Vec<Value> = (0..3)
        .map(|number| json!({"Path": format!("common-files/d{number}"), "Type": "COLLECTION"}))
        .collect();
    assert_eq!(
        node.rest(&token, "POST", "/a/tree/create", &json!({"Nodes": nodes})).await.status,
        200
    );
    let delete = json!({"Nodes": [{"Path": "common-files/d1"}], "RemovePermanently": true});
    assert_eq!(node.rest(&token, "POST", "/a/tree/delete", &delete).await.status, 200);
    let lines = node.audit(FILES).await;
    let made: Vec<&str> = lines
        .iter()
        .filter(|line| line.action == "create-folder")
        .map(|line| line.subject.as_str())
        .collect();
    assert_eq!(made, ["common-files/d0", "common-files/d1", "common-files/d2"]);
    let of = |action: &str| {
        lines
            .iter()
            .find(|line| line.action == action && line.subject == "common-files/d1")
            .map(|line| line.entry.clone())
    };
    assert_eq!(
        (of("delete"), of("delete").map(|entry| entry.len())),
        (of("create-folder"), Some(16)),
        "both lines refer to the same entry"
    );
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_flood_of_refusals_does_not_keep_another_users_out_of_the_log() {
    let node = Node::start().await;
    let (ana, bob) = (node.session_of("ana").await, node.session_of("bob").await);
    for token in std::iter::repeat_n(&bob, skep_api::limits::REFUSALS_WAITING).chain([&ana]) {
        assert_eq!(node.rest(token, "GET", "/a/skep/status", &Value::Null).await.status, 403);
    }
    node.audit(GroupId::SYSTEM).await;
    let query = json!({"Query": "+UserName:ana"});
    let found = node.rest(&node.token().await, "POST", "/a/log/audit", &query).await.text();
    assert!(found.contains("GET /a/skep/status"), "{found}");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_refusals_of_a_links_visitor_are_summed_up() {
    let node = Node::start().await;
    assert_eq!(node.dav("MKCOL", "/dav/common-files/d", &[], "").await.status, 201);
    let link = node.create_link(&node.token().await, "common-files/d", &["Download"]).await;
    for number in 0..20 {
        let request = Request::builder().method("MKCOL").uri(format!("{}/dav/{number}", link.url));
        assert_eq!(node.send(request.body(Body::empty()).unwrap()).await.status, 403);
    }
    let counts: Vec<u64> = refusals(&node).await.iter().map(|line| line.count.max(1)).collect();
    assert_eq!((counts.len(), counts.iter().sum()), (2, 20_u64));
    node.stop().await;
}
