//! Tests copy and move jobs, within and across datasources.

use std::sync::atomic::Ordering;

use axum::body::Body;
use serde_json::{Value, json};
use skep_api::service::jobs::worker::Worker;
use skep_placement::ids::NodeId;
use tokio_util::sync::CancellationToken;

use crate::harness::Node;

/// Starts a job and polls it until it finishes, as clients do.
pub(crate) async fn run(node: &Node, token: &str, name: &str, parameters: &Value) -> Value {
    let id = begin(node, token, name, parameters).await;
    end_of(node, token, &id).await
}

async fn begin(node: &Node, token: &str, name: &str, parameters: &Value) -> String {
    let begin = json!({"JsonParameters": parameters.to_string()});
    let started = node.rest(token, "PUT", &format!("/a/jobs/user/{name}"), &begin).await;
    assert_eq!(started.status, 200, "{}", started.text());
    started.json()["JobUuid"].as_str().expect("an id").to_owned()
}

async fn end_of(node: &Node, token: &str, id: &str) -> Value {
    for _ in 0..600 {
        let jobs = node
            .rest(token, "POST", "/a/jobs/user", &json!({"JobIDs": [id], "LoadTasks": "Any"}))
            .await
            .json();
        let task = jobs["Jobs"][0]["Tasks"][0].clone();
        match task["Status"].as_str().expect("a status") {
            "Queued" | "Running" => tokio::time::sleep(std::time::Duration::from_millis(50)).await,
            _ => return task,
        }
    }
    panic!("the job {id} does not end");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn items_are_copied_and_moved_within_and_across_datasources() {
    let node = Node::start().await;
    let stop = CancellationToken::new();
    let worker = tokio::spawn(Worker::new(node.app.service().clone(), NodeId(1)).run(stop.clone()));
    let token = node.token().await;
    for path in ["dir", "dir/sub", "to"] {
        assert_eq!(
            node.dav("MKCOL", &format!("/dav/common-files/{path}"), &[], Body::empty())
                .await
                .status,
            201
        );
    }
    assert_eq!(
        node.dav("PUT", "/dav/common-files/dir/a.txt", &[("x-oc-mtime", "1000")], "alpha")
            .await
            .status,
        201
    );
    assert_eq!(
        node.dav("PUT", "/dav/common-files/dir/sub/b.bin", &[], vec![7_u8; 100_000]).await.status,
        201
    );

    let into =
        json!({"nodes": ["common-files/dir"], "target": "common-files/to", "targetParent": true});
    assert_eq!(run(&node, &token, "copy", &into).await["Status"], "Finished");
    assert_eq!(
        node.dav("GET", "/dav/common-files/to/dir/a.txt", &[], Body::empty()).await.text(),
        "alpha"
    );
    let taken = run(&node, &token, "copy", &into).await;
    assert_eq!(taken["Status"], "Error", "{taken}");
    assert!(
        taken["StatusMessage"].as_str().is_some_and(|why| why.contains("already exists")),
        "{taken}"
    );
    let beside = json!({
        "nodes": ["common-files/dir/a.txt"],
        "target": "common-files/dir",
        "targetParent": true,
    });
    assert_eq!(run(&node, &token, "copy", &beside).await["Status"], "Finished");
    assert_eq!(
        node.dav("GET", "/dav/common-files/dir/a-1.txt", &[], Body::empty()).await.text(),
        "alpha"
    );

    check_across_datasources(&node, &token).await;

    let by_dav = node
        .dav(
            "MOVE",
            "/dav/common-files/dir/a.txt",
            &[("destination", "/dav/personal-files/a.txt")],
            Body::empty(),
        )
        .await;
    assert_eq!(by_dav.status, 201, "{}", by_dav.text());
    assert_eq!(
        node.dav("GET", "/dav/personal-files/a.txt", &[], Body::empty()).await.text(),
        "alpha"
    );
    assert_eq!(
        node.dav("GET", "/dav/common-files/dir/a.txt", &[], Body::empty()).await.status,
        404
    );
    let missing =
        json!({"nodes": ["common-files/none"], "target": "common-files/to", "targetParent": true});
    assert_eq!(run(&node, &token, "move", &missing).await["Status"], "Error");
    stop.cancel();
    worker.await.expect("the worker stops");
    node.stop().await;
}

/// Copies `dir` and moves `dir/sub` to the other datasource.
async fn check_across_datasources(node: &Node, token: &str) {
    let across = json!({
        "nodes": ["common-files/dir"],
        "target": "personal-files/dir",
        "targetParent": false,
    });
    let copied = run(node, token, "copy", &across).await;
    assert_eq!(copied["Status"], "Finished", "{copied}");
    let got = node.dav("GET", "/dav/personal-files/dir/sub/b.bin", &[], Body::empty()).await;
    assert_eq!((got.status.as_u16(), got.body.len()), (200, 100_000), "the copy is complete");
    let kept = node.dav("HEAD", "/dav/personal-files/dir/a.txt", &[], Body::empty()).await;
    assert_eq!(kept.header("last-modified"), "Thu, 01 Jan 1970 00:16:40 GMT", "the mtime is kept");
    let moved = json!({
        "nodes": ["common-files/dir/sub"],
        "target": "personal-files",
        "targetParent": true,
    });
    let moved = run(node, token, "move", &moved).await;
    assert_eq!(moved["Status"], "Finished", "{moved}");
    assert_eq!(
        node.dav("GET", "/dav/common-files/dir/sub/b.bin", &[], Body::empty()).await.status,
        404,
        "the source is gone"
    );
    assert_eq!(
        node.dav("GET", "/dav/personal-files/sub/b.bin", &[], Body::empty()).await.body.len(),
        100_000,
        "the target is complete"
    );
}

/// Creates a folder with two files and a subfolder, starts to copy or move it to the other
/// datasource, and blocks the job at its first read.
async fn begin_and_hold(node: &Node, token: &str, kind: &str, name: &str) -> String {
    for folder in [name.to_owned(), format!("{name}/sub")] {
        node.mkdir(&format!("common-files/{folder}")).await;
    }
    for (file, text) in [("a", "alpha"), ("b", "beta"), ("sub/c", "gamma")] {
        node.write(&format!("common-files/{name}/{file}"), text).await;
    }
    node.chunks.held.send_replace(true);
    let before = node.chunks.reads.load(Ordering::Relaxed);
    let parameters = json!({
        "nodes": [format!("common-files/{name}")],
        "target": "personal-files",
        "targetParent": true,
    });
    let job = begin(node, token, kind, &parameters).await;
    node.eventually("the job to read", async || node.chunks.reads.load(Ordering::Relaxed) > before)
        .await;
    job
}

async fn move_to(node: &Node, from: &str, to: &str) {
    let done = node
        .dav(
            "MOVE",
            &format!("/dav/{from}"),
            &[("destination", &format!("/dav/{to}"))],
            Body::empty(),
        )
        .await;
    assert_eq!(done.status, 201, "{from} to {to}: {}", done.text());
}

async fn exists(node: &Node, path: &str) -> bool {
    node.read(path).await.is_ok()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn copy_across_datasources_is_a_consistent_snapshot() {
    let node = Node::start().await;
    let worker = node.start_worker();
    let token = node.token().await;
    let job = begin_and_hold(&node, &token, "copy", "copied").await;
    move_to(&node, "common-files/copied/sub", "common-files/copied/renamed").await;
    node.write("common-files/copied/b", "changed").await;
    assert_eq!(
        node.dav("DELETE", "/dav/common-files/copied/a", &[], Body::empty()).await.status,
        204
    );
    move_to(&node, "common-files/copied", "common-files/elsewhere").await;
    node.chunks.held.send_replace(false);
    let task = end_of(&node, &token, &job).await;
    assert_eq!(task["Status"], "Finished", "{task}");
    assert_eq!(node.names(&token, "personal-files/copied").await, ["a", "b", "sub"]);
    for (file, text) in [("a", "alpha"), ("b", "beta"), ("sub/c", "gamma")] {
        assert_eq!(
            node.read(&format!("personal-files/copied/{file}")).await,
            Ok(text.to_owned()),
            "{file}"
        );
    }
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_move_to_another_datasource_catches_up_with_changes() {
    let node = Node::start().await;
    let worker = node.start_worker();
    let token = node.token().await;
    let job = begin_and_hold(&node, &token, "move", "moved").await;
    node.write("common-files/moved/b", "changed").await;
    node.write("common-files/moved/new", "new").await;
    assert_eq!(
        node.dav("DELETE", "/dav/common-files/moved/a", &[], Body::empty()).await.status,
        204
    );
    move_to(&node, "common-files/moved/sub", "common-files/moved/renamed").await;
    node.chunks.held.send_replace(false);
    let task = end_of(&node, &token, &job).await;
    assert_eq!(task["Status"], "Finished", "{task}");
    assert_eq!(node.names(&token, "personal-files/moved").await, ["b", "new", "renamed"]);
    for (file, text) in [("b", "changed"), ("new", "new"), ("renamed/c", "gamma")] {
        assert_eq!(
            node.read(&format!("personal-files/moved/{file}")).await,
            Ok(text.to_owned()),
            "{file}"
        );
    }
    assert!(!exists(&node, "common-files/moved/b").await, "the source is gone");
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn move_fails_cleanly_if_its_source_is_renamed_or_deleted() {
    let node = Node::start().await;
    let worker = node.start_worker();
    let token = node.token().await;
    for (name, now) in
        [("renamed", "common-files/other"), ("deleted", "common-files/recycle_bin/deleted")]
    {
        let job = begin_and_hold(&node, &token, "move", name).await;
        if name == "renamed" {
            move_to(&node, "common-files/renamed", now).await;
        } else {
            assert_eq!(
                node.dav("DELETE", "/dav/common-files/deleted", &[], Body::empty()).await.status,
                204
            );
        }
        node.chunks.held.send_replace(false);
        let task = end_of(&node, &token, &job).await;
        assert_eq!(task["Status"], "Error", "{task}");
        assert!(
            !exists(&node, &format!("personal-files/{name}/a")).await,
            "nothing is left at the target"
        );
        assert_eq!(
            node.read(&format!("{now}/sub/c")).await,
            Ok("gamma".to_owned()),
            "the source is intact at its new path"
        );
    }
    worker.stop().await;
    node.stop().await;
}
