//! Tests that a request which names an id never acts on another entry that has taken the path.

use serde_json::{Value, json};

use crate::harness::Node;
use crate::jobs::run;
use crate::people_fixtures::text_of;

async fn id_of(node: &Node, token: &str, path: &str) -> String {
    text_of(&node.stat(token, path).await["Uuid"])
}

async fn rename(node: &Node, from: &str, to: &str) {
    let destination = format!("/dav/{to}");
    let moved =
        node.dav("MOVE", &format!("/dav/{from}"), &[("destination", &destination)], "").await;
    assert_eq!(moved.status, 201, "{}", moved.text());
}

/// Creates the folder `common-files/d`, and replaces it with another. Returns both ids.
async fn replaced_folder(node: &Node, token: &str) -> (String, String) {
    node.mkdir("common-files/d").await;
    let old = id_of(node, token, "common-files/d").await;
    rename(node, "common-files/d", "common-files/elsewhere").await;
    node.mkdir("common-files/d").await;
    (old, id_of(node, token, "common-files/d").await)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn moves_deletions_and_restores_refuse_another_entry() {
    let node = Node::start().await;
    let token = node.token().await;
    let (old, new) = replaced_folder(&node, &token).await;
    let post = async |path: &str, body: Value| node.rest(&token, "POST", path, &body).await.status;
    for kind in ["MOVE", "DELETE"] {
        let (from, to) = ("common-files/d", "common-files/e");
        let step = json!({"Type": kind, "Path": from, "Target": to, "Uuid": old});
        assert_eq!(post("/a/tree/batch", json!({"Operations": [step]})).await, 412, "{kind}");
    }
    for (call, path) in
        [("/a/tree/delete", "common-files/d"), ("/a/tree/restore", "common-files/recycle_bin/d")]
    {
        for (id, status) in [("no id", 400), (old.as_str(), 412), (new.as_str(), 200)] {
            let nodes = json!({"Nodes": [{"Path": path, "Uuid": id}]});
            assert_eq!(post(call, nodes).await, status, "{call}");
        }
    }
    assert_eq!(id_of(&node, &token, "common-files/d").await, new);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn jobs_refuse_another_entry() {
    let node = Node::start().await;
    let (worker, token) = (node.start_worker(), node.token().await);
    let (old, new) = replaced_folder(&node, &token).await;
    for (kind, target) in [("copy", "common-files/copy"), ("move", "personal-files/moved")] {
        for (id, status) in [(&old, "Error"), (&new, "Finished")] {
            let wanted = json!({"nodes": ["common-files/d"], "nodeIds": [id], "target": target});
            let task = run(&node, &token, kind, &wanted).await;
            assert_eq!(task["Status"], status, "{kind}: {task}");
        }
    }
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_upload_does_not_recreate_a_folder_that_was_moved() {
    let node = Node::start().await;
    let token = node.token().await;
    node.mkdir("common-files/d").await;
    let id = id_of(&node, &token, "common-files/d").await;
    let upload = async |name: &str| {
        let url = format!("/a/skep/files/common-files/d/{name}");
        node.dav("PUT", &url, &[("x-skep-within", &id)], "secret").await.status
    };
    assert_eq!(upload("new/a").await, 204, "folders below it are created");
    rename(&node, "common-files/d", "common-files/elsewhere").await;
    assert_eq!(upload("new/b").await, 404);
    assert_eq!(node.names(&token, "common-files").await, ["elsewhere"]);
    node.mkdir("common-files/d").await;
    assert_eq!(upload("c").await, 404, "another folder has the name");
    node.stop().await;
}
