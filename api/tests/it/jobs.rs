//! Tests copy and move jobs, within and across datasources.

use std::sync::atomic::Ordering;

use axum::body::Body;
use serde_json::{Value, json};
use skep_api::limits;
use skep_api::service::jobs::worker::Worker;
use skep_metadata::system_view::JobFilter;
use skep_metadata::wire::meta::v1::{
    EntryPath, MoveEntry, Query, StatQuery, answer, query, tree_command,
};
use skep_placement::ids::{EntryId, NodeId};
use tokio_util::sync::CancellationToken;

use crate::harness::Node;
use crate::harness::shortcuts::COMMON;

mod fairness;
mod repeating;
mod retries;
mod staging;

/// Starts a job and polls it until it finishes, as clients do.
pub(crate) async fn run(node: &Node, token: &str, name: &str, parameters: &Value) -> Value {
    let id = begin(node, token, name, parameters).await;
    end_of(node, token, &id).await
}

pub(crate) async fn begin(node: &Node, token: &str, name: &str, parameters: &Value) -> String {
    let begin = json!({"JsonParameters": parameters.to_string()});
    let started = node.rest(token, "PUT", &format!("/a/jobs/user/{name}"), &begin).await;
    assert_eq!(started.status, 200, "{}", started.text());
    started.json()["JobUuid"].as_str().expect("an id").to_owned()
}

pub(crate) async fn end_of(node: &Node, token: &str, id: &str) -> Value {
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

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_job_does_not_follow_its_source_into_another_workspace() {
    let node = Node::start().await;
    let worker = node.start_worker();
    let token = node.token().await;
    let board = json!({"Label": "Board", "RootNodes": {"r": {"Path": "pydiods1/board"}}});
    assert_eq!(node.rest(&token, "PUT", "/a/workspace/board", &board).await.status, 200);
    let grant = json!({"Login": "admin", "Workspace": "board", "Permission": "rw"});
    assert_eq!(node.rest(&token, "PUT", "/a/skep/grant", &grant).await.status, 200);
    for (kind, status) in [("move", "Error"), ("copy", "Finished")] {
        let reads = node.chunks.reads.load(Ordering::Relaxed);
        let job = begin_and_hold(&node, &token, kind, kind).await;
        move_to(&node, &format!("common-files/{kind}"), &format!("board/{kind}")).await;
        node.write(&format!("board/{kind}/secret"), "salaries").await;
        let note = json!({"Metadatas": [{"Namespace": "salary", "JsonMeta": "1"}]});
        let noted = node.rest(&token, "POST", &format!("/a/meta/set/board/{kind}/a"), &note).await;
        assert_eq!(noted.status, 200, "{}", noted.text());
        node.chunks.held.send_replace(false);
        assert_eq!(end_of(&node, &token, &job).await["Status"], status);
        assert_eq!(node.chunks.reads.load(Ordering::Relaxed), reads + 3, "the secret is not read");
    }
    let copy = node.stat(&token, "personal-files/copy/a").await;
    assert!(!copy.to_string().contains("salary"), "{copy}");
    worker.stop().await;
    node.stop().await;
}

/// Returns the hidden path of the only job that copies into `common-files`.
async fn staged_path(node: &Node) -> EntryPath {
    let audit = node.audit(COMMON).await;
    let hidden = audit.into_iter().find(|record| record.action == "begin-copy").expect("a job");
    EntryPath::new(hidden.entry, vec!["item".to_owned()])
}

async fn has_staged_copy(node: &Node) -> bool {
    let path = Some(staged_path(node).await);
    let stat = Query {
        what: Some(query::What::Stat(StatQuery { path, ..StatQuery::default() })),
        reach: None,
    };
    let deadline = tokio::time::Instant::now() + limits::JOB_STEP_WAIT;
    let found = node.metadata.query(COMMON, stat, deadline).await.expect("the group answers");
    matches!(found.what, Some(answer::What::Entry(_)))
}

async fn stop_job(node: &Node, token: &str, job: &str) {
    let stop = json!({"Cmd": "Stop", "JobId": job});
    assert_eq!(node.rest(token, "PUT", "/a/jobs/user", &stop).await.status, 200, "{job}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_stopped_job_deletes_its_copy_and_does_not_link_it() {
    // A job that stays blocked is abandoned. A job that continues runs until just before it would
    // link its copy into place.
    for stays_blocked in [true, false] {
        let node = Node::start().await;
        let worker = node.start_worker();
        let token = node.token().await;
        node.mkdir("personal-files/dir").await;
        node.write("personal-files/dir/a", "alpha").await;
        node.chunks.held.send_replace(true);
        let copy = json!({"nodes": ["personal-files/dir"], "target": "common-files/dir"});
        let job = begin(&node, &token, "copy", &copy).await;
        node.eventually("a read", async || node.chunks.reads.load(Ordering::Relaxed) > 0).await;
        assert!(has_staged_copy(&node).await);
        stop_job(&node, &token, &job).await;
        node.chunks.held.send_replace(stays_blocked);
        node.eventually("a deletion", async || !has_staged_copy(&node).await).await;
        assert!(!exists(&node, "common-files/dir/a").await);
        worker.stop().await;
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_move_whose_source_has_changed_keeps_the_target() {
    let node = Node::start().await;
    let worker = node.start_worker();
    node.write("common-files/a", "source").await;
    node.write("personal-files/a", "target").await;
    node.chunks.held.send_replace(true);
    let change = async {
        node.eventually("a read", async || node.chunks.reads.load(Ordering::Relaxed) > 0).await;
        node.write("common-files/a", "changed").await;
        node.chunks.held.send_replace(false);
    };
    let onto = [("destination", "/dav/personal-files/a")];
    let (moved, ()) =
        tokio::join!(node.dav("MOVE", "/dav/common-files/a", &onto, Body::empty()), change);
    assert_eq!(moved.status, 409, "{}", moved.text());
    assert_eq!(node.read("common-files/a").await, Ok("changed".to_owned()));
    assert_eq!(node.read("personal-files/a").await, Ok("target".to_owned()));
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_move_keeps_its_linked_copy_if_the_source_is_gone() {
    resume_linked_move("DELETE", "", "the copy was kept").await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_resumed_move_keeps_its_linked_copy_if_the_source_is_locked() {
    let lock = "<lockinfo xmlns='DAV:'><lockscope><exclusive/></lockscope>\
                <locktype><write/></locktype></lockinfo>";
    resume_linked_move("LOCK", lock, "the source may remain").await;
}

/// Interrupts a move after its copy is linked into place, sends a request to the source, and
/// resumes the move. Checks that the copy stays.
async fn resume_linked_move(method: &str, body: &'static str, message: &str) {
    let node = Node::start().await;
    let worker = node.start_worker();
    let token = node.token().await;
    node.mkdir("personal-files/dir").await;
    node.write("personal-files/dir/a", "alpha").await;
    node.chunks.held.send_replace(true);
    let parameters = json!({"nodes": ["personal-files/dir"], "target": "common-files/dir"});
    let job = begin(&node, &token, "move", &parameters).await;
    node.eventually("a read", async || node.chunks.reads.load(Ordering::Relaxed) > 0).await;
    worker.stop().await;
    node.chunks.held.send_replace(false);

    // Link the copy by hand, so that the job resumes just before it removes the source.
    let names = vec!["common-files".to_owned(), "dir".to_owned()];
    let to = Some(EntryPath::new(EntryId::ROOT.0.to_vec().into(), names));
    let link = MoveEntry { from: Some(staged_path(&node).await), to, ..MoveEntry::default() };
    node.propose_tree_command(tree_command::What::MoveEntry(link)).await;
    let answer = node.dav(method, "/dav/personal-files/dir", &[], body).await;
    assert!(answer.status.is_success(), "{}", answer.text());

    let worker = node.start_worker();
    let task = end_of(&node, &token, &job).await;
    assert!(task.to_string().contains(message), "{task}");
    assert!(node.names(&token, "common-files").await.contains(&"dir".to_owned()), "dir is gone");
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn unfinished_jobs_are_limited_and_listed_without_parameters() {
    let node = Node::start().await;
    let token = node.token().await;
    let copy = json!({"nodes": ["common-files/a"], "target": "common-files/b"});
    let first = begin(&node, &token, "copy", &copy).await;
    for _ in 1..limits::JOBS_PER_USER {
        begin(&node, &token, "copy", &copy).await;
    }
    let request = json!({"JsonParameters": copy.to_string()});
    let refused = node.rest(&token, "PUT", "/a/jobs/user/copy", &request).await;
    assert!(refused.text().contains("unfinished jobs"), "{}", refused.text());
    stop_job(&node, &token, &first).await;
    begin(&node, &token, "copy", &copy).await;
    let jobs = node.metadata.system_stale().jobs(&JobFilter::default()).expect("the jobs are read");
    assert!(jobs.iter().all(|job| job.parameters_json.is_empty()));
    node.stop().await;
}
