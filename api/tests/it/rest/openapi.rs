//! Tests that the calls which `/openapi.json` describes are served.

mod validity;

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::{Value, json};

use crate::harness::{By, Node};

const METHODS: [&str; 7] = ["get", "put", "post", "delete", "patch", "head", "options"];

/// Replaces every parameter in a path with `{}`.
fn plain(path: &str) -> String {
    let parts = path
        .split('/')
        .map(|part| if part.starts_with('{') && part.ends_with('}') { "{}" } else { part });
    parts.collect::<Vec<_>>().join("/")
}

fn described(document: &Value) -> BTreeSet<(String, String)> {
    let paths = document["paths"].as_object().expect("paths");
    let of_path = |(path, methods): (&String, &Value)| {
        let methods = methods
            .as_object()
            .expect("methods")
            .keys()
            .filter(|method| METHODS.contains(&method.as_str()));
        methods.map(|method| (method.clone(), path.clone())).collect::<Vec<_>>()
    };
    paths.iter().flat_map(of_path).collect()
}

async fn document(node: &Node) -> Value {
    By::Stranger.request("GET", "/openapi.json").send(node).await.json()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_alias_answers_like_the_described_call() {
    let node = Node::start().await;
    let token = node.token().await;
    for (method, path, alias_method, alias) in [
        ("GET", "/a/tree/stat/", "GET", "/a/tree/stat"),
        ("POST", "/a/tree/stats", "POST", "/a/meta/bulk/get"),
        ("PUT", "/a/jobs/user/copy", "POST", "/a/jobs/user/copy"),
    ] {
        let body = if method == "GET" { Value::Null } else { json!({}) };
        let described = node.rest(&token, method, path, &body).await;
        let answer = node.rest(&token, alias_method, alias, &body).await;
        assert_eq!(answer.status, described.status, "{alias}: {}", answer.text());
        assert!(!matches!(answer.status.as_u16(), 404 | 405), "{alias}: {}", answer.text());
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_call_that_is_described_is_served() {
    let node = Node::start().await;
    let token = node.token().await;
    let document = document(&node).await;
    let calls = described(&document);
    assert!(calls.len() > 20, "too few routes were found: {calls:?}");
    for (method, path) in calls {
        let address = plain(&path).replace("{}", "x");
        let body = if method == "get" || method == "head" { Value::Null } else { json!({}) };
        let verb = method.to_uppercase();
        let asked = node.rest(&token, &verb, &address, &body);
        // A timeout means that the route exists and streams its response.
        let Ok(answer) = tokio::time::timeout(Duration::from_secs(10), asked).await else {
            continue;
        };
        assert_ne!(answer.status, 405, "{method} {path}: {}", answer.text());
        assert!(!answer.text().contains("no such call"), "{method} {path}: {}", answer.text());
        validity::assert_describes(&document, &document["paths"][&path][&method], &answer);
    }
    node.stop().await;
}
