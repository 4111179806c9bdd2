//! Tests the calls behind the web page: listings, recent changes, signed paths and CORS.

use std::sync::Arc;

use serde_json::{Value, json};
use skep_placement::ids::NodeId;

use crate::harness::{By, FakePort, Node, TestResponse};

async fn put(node: &Node, path: &str, text: &'static str) -> TestResponse {
    node.dav("PUT", &format!("/a/skep/files/common-files/{path}"), &[], text).await
}

async fn anonymous(node: &Node, url: &str) -> TestResponse {
    By::Stranger.request("GET", url).send(node).await
}

async fn listed(node: &Node, path: &str) -> Vec<Value> {
    let text = node.dav("GET", &format!("/a/skep/list/common-files/{path}"), &[], "").await.text();
    let lines: Vec<Value> =
        text.lines().map(|line| serde_json::from_str(line).expect("a line is JSON")).collect();
    assert_eq!(lines.last(), Some(&json!({"End": true})), "the listing is complete");
    lines.iter().filter_map(Value::as_array).flatten().map(|row| row[1].clone()).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn listings_and_recent_changes_span_pages() {
    let node = Node::start().await;
    put(&node, "a/folder/first", "").await;
    let file = |number| json!({"Type": "PUT_FILE", "Path": format!("common-files/a/{number}")});
    let batch = json!({"Operations": (0..1_100).map(file).collect::<Vec<_>>()});
    node.dav("POST", "/a/tree/batch", &[], batch.to_string()).await;
    put(&node, "another", "").await;
    assert_eq!(listed(&node, "a").await.len(), 1_101);
    assert_eq!(listed(&node, "a?folders").await, ["folder"]);
    assert_eq!(listed(&node, "a?count&skip=1098&limit=2").await, ["998", "999"]);
    let counted = node.dav("GET", "/a/skep/list/common-files/a?count&limit=0", &[], "").await;
    assert!(counted.text().contains(r#""Total":1101"#));
    assert_eq!(node.dav("GET", "/a/skep/list/common-files/a?skip=-1", &[], "").await.status, 400);

    let recent = node.dav("GET", "/a/skep/recent/common-files/a", &[], "").await.json();
    assert_eq!(recent["Changes"].as_array().map(Vec::len), Some(1_103));
    assert_eq!(recent["IsComplete"], true);
    let stamp = recent["Changes"][0]["Stamp"].as_u64().expect("a stamp");
    let then = format!("a?at={}", skep_api::service::paths::instant::show(stamp));
    assert_eq!(listed(&node, &then).await, ["folder"]);
    assert_eq!(anonymous(&node, "/a/skep/list/common-files").await.status, 401);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn recent_changes_reach_the_present_after_more_changes_than_are_read() {
    let node = Node::start().await;
    let file = |number| json!({"Type": "PUT_FILE", "Path": format!("common-files/{number}")});
    for numbers in [0..8_500, 8_500..17_000] {
        let batch = json!({"Operations": numbers.map(file).collect::<Vec<_>>()});
        assert_eq!(node.dav("POST", "/a/tree/batch", &[], batch.to_string()).await.status, 200);
    }
    put(&node, "a/new", "").await;
    let recent = node.dav("GET", "/a/skep/recent/common-files/a", &[], "").await.json();
    assert_eq!(recent["Changes"][1]["To"], "common-files/a/new", "{recent}");
    assert_eq!(recent["IsComplete"], false);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_signed_path_cannot_be_changed_and_ends_with_its_session() {
    let node = Node::start().await;
    let token = node.token().await;
    let first = put(&node, "a.html", "first").await;
    put(&node, "a.html", "second").await;
    let version = first.header("etag").trim_matches('"');
    let wanted = json!({"Path": "common-files/a.html", "VersionId": version});
    let signed = node.rest(&token, "POST", "/a/skep/content", &wanted).await.json();
    let url = signed["Url"].as_str().expect("a path");
    let read = anonymous(&node, url).await;
    assert_eq!(read.text(), "first");
    assert!(read.header("content-security-policy").contains("sandbox"));
    assert_eq!(anonymous(&node, &url.replace("ticket=", "ticket=AAAA")).await.status, 401);
    node.rest(&token, "POST", "/a/frontend/session", &json!({"Logout": true})).await;
    assert_eq!(anonymous(&node, url).await.status, 401);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_start_says_who_may_create_cells() {
    let node = Node::start().await;
    let admin = node.admin().await;
    let ana = node.person("ana").await;
    let guest = node.external(&ana, "guest").await;
    for (who, no_cells, is_external, may_create) in
        [(&ana, false, false, true), (&guest, false, true, false), (&ana, true, false, false)]
    {
        node.call_as(&admin, "PUT", "/a/skep/share/rules", json!({"NoCells": no_cells})).await;
        let start = node.call_as(who, "GET", "/a/skep/start", Value::Null).await;
        assert_eq!(start["IsExternal"], is_external);
        assert_eq!(start["MayCreateCells"], may_create);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_nodes_of_the_cluster_may_call_across_origins() {
    let node = Node::start().await;
    let own = "http://127.0.0.1:1";
    assert_eq!(node.dav("GET", "/a/skep/start", &[], "").await.json()["Nodes"], json!([own]));
    for (origin, allowed) in [(own, own), ("http://127.0.0.1:10", ""), ("null", "")] {
        for method in ["OPTIONS", "GET"] {
            let headers = [("origin", origin), ("access-control-request-method", "GET")];
            let answer = node.dav(method, "/a/skep/start", &headers, "").await;
            assert_eq!(answer.header("access-control-allow-origin"), allowed);
            assert_eq!(answer.header("access-control-allow-credentials"), "");
        }
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_missing_asset_is_never_answered_with_html() {
    let node = Node::start().await;
    for url in ["/_/a/index.missing.js", "/_/a/..%2F..%2Findex.html"] {
        let answer = anonymous(&node, url).await;
        assert_eq!((answer.status.as_u16(), answer.text().as_str()), (404, ""), "{url}");
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_idempotency_key_restores_several_items() {
    let node = Node::start().await;
    let nodes = |folder: &str| {
        let nodes = ["x", "y"].map(|name| json!({"Path": format!("common-files/{folder}/{name}")}));
        json!({"Nodes": nodes}).to_string()
    };
    put(&node, "a/x", "").await;
    put(&node, "a/y", "").await;
    node.dav("POST", "/a/tree/delete", &[("idempotency-key", "1")], nodes("a")).await;
    assert_eq!(listed(&node, "recycle_bin").await, ["x", "y"]);
    node.dav("POST", "/a/tree/restore", &[("idempotency-key", "2")], nodes("recycle_bin")).await;
    assert_eq!(listed(&node, "a").await, ["x", "y"]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_asset_of_another_release_comes_from_a_peer() {
    let port = Arc::new(FakePort::default());
    let older = [("_/a/index.older.js".to_owned(), "start()".into())];
    port.peers.lock().unwrap().extend([(NodeId(2), [].into()), (NodeId(3), older.into())]);
    let node = Node::start_behind(Arc::clone(&port)).await;
    assert_eq!(anonymous(&node, "/_/a/index.wrong.js").await.status, 404);
    for _before_and_after_the_peers_leave in 0..2 {
        let answer = anonymous(&node, "/_/a/index.older.js").await;
        assert_eq!(answer.text(), "start()");
        assert!(answer.header("content-type").ends_with("javascript"));
        port.peers.lock().unwrap().clear();
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn sign_in_without_a_quorum_says_so() {
    let node = Node::start().await;
    node.metadata.close().await;
    let form = [("content-type", "application/x-www-form-urlencoded"), ("origin", "http://here")];
    let page = node.visit("POST", "/login", &form, "login=admin&password=any").await.text();
    assert!(page.contains("too many servers are offline"), "{page}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_retried_upload_gets_its_first_result_although_its_condition_fails_now() {
    let node = Node::start().await;
    for (key, status) in [("1", 201), ("1", 201), ("2", 412)] {
        let headers =
            [("idempotency-key", key), ("if-none-match", "*"), ("content-length", "9000")];
        let answer = node.dav("PUT", "/dav/common-files/f", &headers, vec![7; 9_000]).await;
        assert_eq!(answer.status, status, "{}", answer.text());
    }
    node.stop().await;
}
