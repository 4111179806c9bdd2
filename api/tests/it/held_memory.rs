//! Tests the limit on the memory of all requests, with work that no other budget refuses.

use axum::body::Body;
use http::Request;
use serde_json::{Value, json};
use skep_api::app::AppOptions;
use skep_api::client_connection::ClientConnection;

use crate::harness::Node;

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
    let node = Node::start_with(AppOptions { held_bytes: 4 << 20, ..AppOptions::default() }).await;
    let (eve, token) = (node.person("eve").await, node.token().await);
    let names: Vec<_> = (0..500).map(|index| format!("<a{index}/>")).collect();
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
