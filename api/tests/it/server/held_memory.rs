//! Tests that small requests cannot make a node hold much memory.

use std::time::Duration;

use axum::body::Body;
use http::Request;
use serde_json::{Value, json};
use skep_admission::client_connection::ClientConnection;
use skep_api::app::AppOptions;
use skep_metadata::wire::meta::v1::{EntryPath, ListQuery, Query, answer, query};
use tokio::time::Instant;

use crate::harness::Node;
use crate::harness::shortcuts::COMMON;

fn new_folders(prefix: &str, count: usize) -> Value {
    let step =
        |index| json!({"Type": "CREATE_FOLDER", "Path": format!("common-files/{prefix}{index}")});
    json!({"Operations": (0..count).map(step).collect::<Vec<_>>()})
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn without_memory_a_large_change_has_an_unknown_outcome_and_small_ones_work() {
    let node = Node::start_with(AppOptions { held_bytes: 0, ..AppOptions::default() }).await;
    let token = node.token().await;
    let large = node.rest(&token, "POST", "/a/tree/batch", &new_folders("a", 1_000)).await;
    assert_eq!(large.status, 504);
    assert!(large.text().contains("short of memory"), "{}", large.text());
    let small = node.rest(&token, "POST", "/a/tree/batch", &new_folders("b", 2)).await;
    assert_eq!(small.status, 200, "{}", small.text());
    assert_eq!(node.dav("PUT", "/dav/common-files/file", &[], "content").await.status, 201);
    assert_eq!(node.dav("GET", "/dav/common-files/file", &[], "").await.text(), "content");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unread_listings_lose_their_connections_and_another_user_is_served() {
    let node = Node::start_with(AppOptions { held_bytes: 2 << 20, ..AppOptions::default() }).await;
    let (eve, token) = (node.person("eve").await, node.token().await);
    let names: Vec<_> = (0..500).map(|index| format!("<a{index:0>60}/>")).collect();
    let (namespace, names) = ("n".repeat(120), names.concat());
    let body = format!(
        "<D:propfind xmlns:D='DAV:' xmlns='{namespace}'><D:prop>{names}</D:prop></D:propfind>"
    );
    let mut unread = Vec::new();
    for _ in 0..200 {
        let connection = ClientConnection::default();
        let request = Request::builder()
            .method("PROPFIND")
            .uri("/dav/personal-files/")
            .header("authorization", format!("Bearer {}", eve.token))
            .header("depth", "1")
            .extension(connection.clone());
        let response = node.open(request.body(Body::from(body.clone())).expect("a request")).await;
        unread.push((connection, response));
        unread.retain(|(it, response)| !it.evicted().is_cancelled() && response.status() == 207);
    }
    assert!((10..150).contains(&unread.len()), "{} are still open", unread.len());
    let batch = node.rest(&token, "POST", "/a/tree/batch", &new_folders("a", 200)).await;
    assert_eq!(batch.status, 200, "{}", batch.text());
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_names_of_notes_count_towards_the_size_of_a_page() {
    let node = Node::start().await;
    let token = node.token().await;
    node.mkdir("common-files/noted").await;
    node.write("common-files/noted/0", "").await;
    let set = async |names: Vec<String>| {
        let notes = names.iter().map(|name| json!({"Namespace": name, "JsonMeta": "1"}));
        let body = json!({"Metadatas": notes.collect::<Vec<_>>()});
        node.rest(&token, "POST", "/a/meta/set/common-files/noted/0", &body).await.status
    };
    assert_eq!(set(vec!["a\u{1}".to_owned()]).await, 400);
    assert_eq!(set((0..128).map(|index| format!("{index:n>255}")).collect()).await, 200);
    for copy in 1..130 {
        let target = format!("/dav/common-files/noted/{copy}");
        let headers = [("destination", target.as_str())];
        assert_eq!(node.dav("COPY", "/dav/common-files/noted/0", &headers, "").await.status, 201);
    }
    let folder = node.stat(&token, "common-files/noted").await;
    let id = uuid::Uuid::parse_str(folder["Uuid"].as_str().expect("an id")).expect("a UUID");
    let path = Some(EntryPath::new(id.as_bytes().to_vec().into(), Vec::new()));
    let list = query::What::List(ListQuery { path, with_meta: true, ..ListQuery::default() });
    let deadline = Instant::now() + Duration::from_secs(60);
    let found =
        node.metadata.query(COMMON, Query { what: Some(list), reach: None }, deadline).await;
    let Some(answer::What::List(page)) = found.expect("an answer").what else { panic!("no page") };
    assert!(page.more && page.entries.len() < 115, "{} entries", page.entries.len());
    let listed = node.rest(&token, "GET", "/a/skep/list/common-files/noted", &Value::Null).await;
    assert!(listed.text().contains("\"99\"") && listed.text().ends_with("{\"End\":true}\n"));
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_body_that_its_budget_can_never_hold_is_too_large() {
    let options =
        AppOptions { bodies_bytes: 1 << 20, json_body_bytes: 2 << 20, ..Default::default() };
    let node = Node::start_with(options).await;
    let token = node.token().await;
    for (bytes, status) in [(1_000_000, 400), (1_100_000, 413)] {
        let answer =
            node.rest(&token, "POST", "/a/tree/batch", &json!({"X": "x".repeat(bytes)})).await;
        assert_eq!(answer.status, status, "{bytes} bytes");
    }
    node.stop().await;
}
