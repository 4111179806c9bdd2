//! Tests that the document has what generators of clients need, for every call.

use std::collections::BTreeSet;
use std::path::Path;

use serde_json::Value;

use super::{described, document};
use crate::harness::{Node, TestResponse};

fn members(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
    object.as_object().into_iter().flatten()
}

fn has_text(value: &Value) -> bool {
    value.as_str().is_some_and(|text| !text.is_empty())
}

/// Follows a reference, if the part is one.
fn resolved<'a>(document: &'a Value, part: &'a Value) -> &'a Value {
    part["$ref"].as_str().map_or(part, |to| document.pointer(&to[1..]).expect(to))
}

/// Checks the references and the defaults in a part of the document.
fn assert_consistent(document: &Value, part: &Value) {
    resolved(document, part);
    assert!(part["type"] != "string" || !part["default"].is_number(), "a wrong default: {part}");
    let items = part.as_array().into_iter().flatten();
    for inner in members(part).map(|(_, value)| value).chain(items) {
        assert_consistent(document, inner);
    }
}

/// Checks that a call describes the status and the media type of an answer.
pub(super) fn assert_describes(document: &Value, call: &Value, answer: &TestResponse) {
    let id = &call["operationId"];
    let status = answer.status;
    let listed = call["responses"].get(status.as_str());
    assert!(listed.is_some() || status.as_u16() >= 400, "{id} does not describe {status}");
    let content =
        &resolved(document, listed.unwrap_or_else(|| &call["responses"]["default"]))["content"];
    if !answer.body.is_empty() && content.get("*/*").is_none() {
        let sent = answer.header("content-type").split(';').next().unwrap_or_default();
        assert!(content.get(sent).is_some(), "{id} does not describe {status} as {sent}");
    }
}

/// Returns what a call lacks.
fn omissions(document: &Value, path: &str, call: &Value) -> Vec<&'static str> {
    let parameters = call["parameters"].as_array().into_iter().flatten();
    let declared: BTreeSet<_> =
        parameters.filter(|it| it["in"] == "path").filter_map(|it| it["name"].as_str()).collect();
    let in_path: BTreeSet<_> =
        path.split('/').filter_map(|name| name.strip_prefix('{')?.strip_suffix('}')).collect();
    let by_status = &call["responses"];
    let responses = || members(by_status).map(|(_, it)| resolved(document, it));
    let mut bodies =
        responses().chain([&call["requestBody"]]).flat_map(|it| members(&it["content"]));
    let has_content = |(status, response): (&String, &Value)| {
        matches!(status.as_str(), "204" | "304")
            || members(&resolved(document, response)["content"]).next().is_some()
    };
    let checks = [
        (has_text(&call["summary"]), "a doc comment"),
        (call["tags"][0].as_str().is_some_and(|tag| !tag.contains("::")), "a tag"),
        (declared == in_path, "the parameters of its path"),
        (members(by_status).any(|(status, _)| status.starts_with('2')), "a successful response"),
        (by_status["default"].is_object(), "an error response"),
        (responses().all(|it| has_text(&it["description"])), "a description of each response"),
        (members(by_status).all(has_content), "a body or content for each response"),
        (bodies.all(|(_, body)| body["schema"].is_object()), "a schema for each body"),
    ];
    checks.into_iter().filter(|(holds, _)| !holds).map(|(_, needed)| needed).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_call_is_complete_and_has_its_own_id() {
    let node = Node::start().await;
    let document = document(&node).await;
    assert_consistent(&document, &document);
    let mut ids = BTreeSet::new();
    let mut faults = Vec::new();
    for (method, path) in described(&document) {
        let call = &document["paths"][&path][&method];
        let mut needed = omissions(&document, &path, call);
        // Generators change the case and the separators of an id.
        if !ids.insert(call["operationId"].to_string().to_lowercase().replace(['_', '-'], "")) {
            needed.push("a unique operation_id");
        }
        faults.extend(needed.iter().map(|needed| format!("{method} {path} needs {needed}")));
    }
    assert!(faults.is_empty(), "{faults:#?}");
    node.stop().await;
}

fn sources(folder: &Path, found: &mut Vec<String>) {
    for entry in std::fs::read_dir(folder).expect("the sources are there") {
        let path = entry.expect("a folder can be read").path();
        if path.is_dir() {
            sources(&path, found);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            found.push(std::fs::read_to_string(&path).expect("a source is text"));
        }
    }
}

#[test]
fn a_handler_that_reads_a_body_describes_it() {
    let mut texts = Vec::new();
    sources(Path::new("src/rest"), &mut texts);
    for rest in texts.iter().flat_map(|text| text.split("#[utoipa::path(").skip(1)) {
        let (handler, _) = rest.split_once("\n}\n").expect("a handler follows");
        let signs = [": Body", ": Bytes", "request.json", "request.small_json"];
        let reads = signs.iter().any(|sign| handler.contains(sign));
        assert!(!reads || handler.contains("request_body"), "add request_body to {handler}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_example_succeeds() {
    let node = Node::start().await;
    let document = document(&node).await;
    let mut count = 0;
    for (method, path) in described(&document) {
        let call = &document["paths"][&path][&method];
        let Some(example) = call["requestBody"]["content"]["application/json"].get("example")
        else {
            continue;
        };
        count += 1;
        let token = node.person(&format!("user{count}")).await.token;
        node.rest(&token, "PUT", "/a/skep/files/personal-files/notes/todo.txt", example).await;
        let url = path.replace("{JobName}", "move");
        let answer = node.rest(&token, &method.to_uppercase(), &url, example).await;
        assert_eq!(answer.status, 200, "{method} {path}: {}", answer.text());
        assert_describes(&document, call, &answer);
    }
    assert!(count >= 11, "an example has lost its call");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_malformed_url_gets_the_described_error() {
    let node = Node::start().await;
    for (method, url) in [
        ("GET", "/a/skep/files/%ff"),
        ("GET", "/a/tree/stat/x?at=1&at=2"),
        ("GET", "/a/skep/locks/x?below=3"),
        ("POST", "/n/node/%ff/versions"),
    ] {
        let answer = node.visit(method, url, &[], "").await;
        assert_eq!(answer.json()["Meta"]["code"], "bad-request", "{url}");
    }
    node.stop().await;
}
