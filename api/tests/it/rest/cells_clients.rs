//! Replays requests of `cec` and of Cells' Android app. The clients themselves are not run.

mod retries;

use axum::body::Body;
use http::Request;
use serde_json::{Value, json};

use crate::harness::{By, Node, PASSWORD};
use crate::people_fixtures::{column, text_of};

const CEC: &str = "linux/amd64 go1.23 github.com/pydio/cells-client@v4.4.0";
const OLD_CEC: &str = "cells-client/4.0.1";
const ANDROID: &str = "Android/Pydio-3.1/200/com.pydio.android.Client";

async fn send(node: &Node, agent: &str, call: &str, body: Value) -> (u16, Value) {
    let (method, path) = call.split_once(' ').expect("a method and a path");
    let request = By::Token(&node.admin().await.token).request(method, path).json(&body);
    let headers = [("content-type", "application/json"), ("user-agent", agent)];
    let answer = request.headers(&headers).send(node).await;
    (answer.status.as_u16(), answer.json())
}

async fn ok(node: &Node, agent: &str, call: &str, body: Value) -> Value {
    let (status, answer) = send(node, agent, call, body).await;
    assert_eq!(status, 200, "{call}: {answer}");
    answer
}

/// Starts a job, waits until it has this status, and returns its id.
async fn run_job(node: &Node, agent: &str, name: &str, parameters: &Value, status: &str) -> String {
    let start = json!({"JsonParameters": parameters.to_string()});
    let id = text_of(&ok(node, agent, &format!("PUT /a/jobs/user/{name}"), start).await["JobUuid"]);
    node.eventually(status, async || {
        let found = ok(node, agent, "POST /a/jobs/user", json!({"JobIDs": [id]})).await;
        found["Jobs"][0]["Tasks"][0]["Status"] == status
    })
    .await;
    id
}

fn new_node(name: &str, kind: &str) -> Value {
    json!({"Nodes": [{"Path": format!("common-files/{name}"), "Type": kind}]})
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cec_makes_folders_copies_sets_notes_and_manages_jobs() {
    let node = Node::start().await;
    let worker = node.start_worker();
    let create = "POST /a/tree/create";
    for (agent, status) in [(CEC, 200), (CEC, 200), ("curl", 409)] {
        assert_eq!(send(&node, agent, create, new_node("d", "COLLECTION")).await.0, status);
    }
    ok(&node, CEC, create, new_node("d/a.txt", "LEAF")).await;
    let file = ok(&node, CEC, create, new_node("a.txt", "LEAF")).await;
    let copy =
        json!({"nodes": ["common-files/a.txt"], "target": "common-files/d", "targetParent": true});
    let failed = run_job(&node, "curl", "copy", &copy, "Error").await;
    let copied = run_job(&node, CEC, "copy", &copy, "Finished").await;
    ok(&node, CEC, "GET /a/tree/stat/common-files/d/a-1.txt", Value::Null).await;

    let done = json!({"Namespace": "usermeta-done", "JsonDefinition": r#"{"type":"boolean"}"#});
    let namespaces = json!({"Operation": "PUT", "Namespaces": [done]});
    ok(&node, CEC, "PUT /a/user-meta/namespace", namespaces).await;
    let id = &file["Children"][0]["Uuid"];
    let note = json!({"NodeUuid": id, "Namespace": "usermeta-done", "JsonValue": "\"false\""});
    ok(&node, CEC, "PUT /a/user-meta/update", json!({"Operation": "PUT", "MetaDatas": [note]}))
        .await;
    let file = ok(&node, CEC, "GET /a/tree/stat/common-files/a.txt", Value::Null).await;
    assert_eq!(file["Node"]["MetaStore"]["usermeta-done"], "false");

    let datasource = json!({"dsName": "pydiods1"});
    let resync = run_job(&node, CEC, "datasource-resync", &datasource, "Finished").await;
    for id in [failed, resync] {
        ok(&node, CEC, &format!("DELETE /a/scheduler/jobs/{id}"), Value::Null).await;
    }
    let jobs = ok(&node, CEC, "POST /a/jobs/user", json!({"Owner": "*"})).await;
    assert_eq!(column(&jobs["Jobs"], "/ID"), [copied]);
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_java_sdk_gets_answers_without_the_fields_of_skep() {
    let node = Node::start().await;
    let file = ok(&node, ANDROID, "POST /a/tree/create", new_node("a.jpg", "LEAF")).await;
    let sign_in =
        json!({"AuthInfo": {"type": "credentials", "login": "admin", "password": PASSWORD}});
    let root = json!({"Uuid": file["Children"][0]["Uuid"]});
    let link = json!({"ShareLink": {"RootNodes": [root], "Permissions": ["Preview", "Download"]}});
    for (call, body, kept, dropped) in [
        ("POST /a/frontend/session", sign_in, "/JWT", "/ExpiresIn"),
        ("GET /a/user/admin", Value::Null, "/Roles/0/Uuid", "/Roles/0/Revision"),
        ("PUT /a/share/link", link, "/LinkUrl", "/Revision"),
    ] {
        for agent in [ANDROID, CEC] {
            let answer = ok(&node, agent, call, body.clone()).await;
            assert!(answer.pointer(kept).is_some(), "{call}: {answer}");
            assert_eq!(answer.pointer(dropped).is_some(), agent == CEC, "{call}: {answer}");
        }
    }
    let trimmed = ok(&node, ANDROID, "GET /a/user/admin", Value::Null).await.to_string();
    let head = Request::head("/a/user/admin").header("user-agent", ANDROID);
    let head = head.header("authorization", format!("Bearer {}", node.admin().await.token));
    let head = node.send(head.body(Body::empty()).expect("a request")).await;
    assert_eq!(head.headers["content-length"], trimmed.len().to_string());
    assert_eq!(head.text(), "");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_item_is_restored_by_its_id_if_its_path_lacks_the_workspace() {
    let node = Node::start().await;
    let file = ok(&node, ANDROID, "POST /a/tree/create", new_node("a", "LEAF")).await;
    ok(&node, ANDROID, "POST /a/tree/delete", new_node("a", "LEAF")).await;
    let id = text_of(&file["Children"][0]["Uuid"]);
    for (uuid, status) in [("", 404), (id.as_str(), 200), (id.as_str(), 400)] {
        let item = json!({"Nodes": [{"Uuid": uuid, "Path": "/recycle_bin/a"}]});
        assert_eq!(send(&node, ANDROID, "POST /a/tree/restore", item).await.0, status);
    }
    ok(&node, ANDROID, "GET /a/tree/stat/common-files/a", Value::Null).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_clients_find_the_s3_gateway() {
    let node = Node::start().await;
    let discovery = ok(&node, CEC, "GET /a/config/discovery", Value::Null).await;
    assert!(text_of(&discovery["Endpoints"]["s3"]).ends_with("/io"), "{discovery}");
    let boot = ok(&node, ANDROID, "GET /a/frontend/bootconf", Value::Null).await;
    assert_eq!(boot["ENDPOINT_S3_GATEWAY"], "/io");
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_without_a_type_or_contents_is_a_folder() {
    let node = Node::start().await;
    let create = "POST /a/tree/create";
    for names in [&["a"][..], &["a"], &["b", "b/c"], &["b", "b/c", "b/d"]] {
        let nodes: Vec<_> =
            names.iter().map(|name| json!({"Path": format!("common-files/{name}")})).collect();
        let made = ok(&node, OLD_CEC, create, json!({"Nodes": nodes})).await;
        assert_eq!(column(&made["Children"], "/Type"), vec!["COLLECTION"; names.len()]);
    }
    let text = json!({"Nodes": [{"Path": "common-files/t", "MetaStore": {"Contents": "text"}}]});
    for bad in [text, new_node("t", "FILE")] {
        assert_eq!(send(&node, OLD_CEC, create, bad).await.0, 400);
    }
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_the_java_sdk_gets_workspaces_pictures_and_shares_in_its_own_form() {
    let node = Node::start().await;
    let bearer = format!("Bearer {}", node.admin().await.token);
    let file = ok(&node, CEC, "POST /a/tree/create", new_node("a.png", "LEAF")).await;
    let root = json!({"Uuid": file["Children"][0]["Uuid"]});
    let link = json!({"ShareLink": {"RootNodes": [root], "Permissions": ["Preview", "Download"]}});
    for (agent, side, scope) in [(ANDROID, json!("0"), json!(3)), (CEC, Value::Null, json!("LINK"))]
    {
        let headers = [("authorization", bearer.as_str()), ("user-agent", agent)];
        let state = node.visit("GET", "/a/frontend/state", &headers, "").await.text();
        assert_eq!(state.contains("<description></"), agent == CEC, "{state}");
        let id = text_of(&ok(&node, agent, "PUT /a/share/link", link.clone()).await["Uuid"]);
        let listing = json!({"NodePaths": ["common-files/a.png"], "AllMetaProviders": true});
        for (call, body, pointer) in [
            ("POST /a/tree/stats", listing, "/Nodes/0/MetaStore"),
            ("GET /a/tree/stat/common-files/a.png", Value::Null, "/Node/MetaStore"),
        ] {
            let answer = ok(&node, agent, call, body).await;
            let notes = answer.pointer(pointer).expect("notes");
            assert_eq!([&notes["image_width"], &notes["image_height"]], [&side; 2], "{call}");
            let shares: Value =
                serde_json::from_str(&text_of(&notes["workspaces_shares"])).expect("JSON");
            assert_eq!(shares[0]["Scope"], scope, "{call}");
        }
        let deleted = ok(&node, agent, &format!("DELETE /a/share/link/{id}"), Value::Null).await;
        assert_eq!(deleted == json!({"Success": true}), agent == ANDROID, "{deleted}");
    }
    for (ids, status) in [(json!([]), 200), (json!([root["Uuid"]]), 400)] {
        let search = json!({"Query": {"FileName": "a", "Paths": [], "UUIDs": ids}});
        assert_eq!(send(&node, ANDROID, "POST /a/search/nodes", search).await.0, status);
    }
    node.stop().await;
}
