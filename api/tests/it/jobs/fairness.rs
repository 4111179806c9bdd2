//! Tests that users share a node's slots for jobs.

use std::sync::atomic::Ordering;

use serde_json::json;
use skep_api::app::AppOptions;
use skep_api::limits;
use skep_metadata::system_view::JobFilter;
use skep_metadata::wire::meta::v1::Command;
use skep_placement::ids::GroupId;

use super::{begin, end_of, run};
use crate::harness::Node;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_users_stuck_jobs_do_not_delay_anothers() {
    let node = Node::start().await;
    let worker = node.start_worker();
    let (admin, alice) = (node.token().await, node.session_of("alice").await);
    node.write("common-files/a", &"a".repeat(10_000)).await;
    let copy_to = |target: &str| json!({"nodes": ["common-files/a"], "target": target});
    node.chunks.held.send_replace(true);
    let mut stuck = Vec::new();
    for number in 0..=limits::JOBS_AT_ONCE {
        let parameters = copy_to(&format!("personal-files/{number}"));
        stuck.push(begin(&node, &admin, "copy", &parameters).await);
    }
    node.eventually("two reads", async || node.chunks.reads.load(Ordering::Relaxed) >= 2).await;
    // Alice's job must still get a slot. It can finish although reads are blocked, because a copy
    // within a datasource reads no bytes.
    assert_eq!(run(&node, &alice, "copy", &copy_to("common-files/b")).await["Status"], "Finished");
    node.chunks.held.send_replace(false);
    for job in stuck {
        assert_eq!(end_of(&node, &admin, &job).await["Status"], "Finished");
    }
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn deletions_leave_finished_jobs_without_a_worker() {
    let node = Node::start().await;
    let token = node.token().await;
    let delete = json!({"Nodes": [{"Path": "common-files/dir"}], "RemovePermanently": true});
    for _ in 0..=limits::JOBS_PER_USER {
        node.mkdir("common-files/dir").await;
        let deleted = node.rest(&token, "POST", "/a/tree/delete", &delete).await.json();
        let job = deleted["DeleteJobs"][0]["Uuid"].as_str().expect("each deletion has a job");
        let task = end_of(&node, &token, job).await;
        assert!(task["Status"] == "Finished" && task["Progress"] == 1.0, "{task}");
    }
    let jobs = node.metadata.system_stale().jobs(&JobFilter::default()).expect("the jobs are read");
    assert_eq!(jobs.len(), limits::JOBS_PER_USER + 1);
    node.stop().await;
}

async fn delete_a_folder(node: &Node, token: &str) {
    node.mkdir("common-files/dir").await;
    let delete = json!({"Nodes": [{"Path": "common-files/dir"}], "RemovePermanently": true});
    let answer = node.rest(token, "POST", "/a/tree/delete", &delete).await;
    assert_eq!(answer.status, 200, "the deletion is accepted");
}

fn job_count(node: &Node) -> usize {
    node.metadata.system_stale().jobs(&JobFilter::default()).expect("the jobs are read").len()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_busy_system_group_drops_old_jobs_before_its_timer() {
    let node = Node::start().await;
    let worker = node.start_worker();
    delete_a_folder(&node, &node.token().await).await;
    node.skip_seconds(limits::JOB_RETENTION.as_secs() + 1).await;
    assert_eq!(job_count(&node), 1);
    for _ in 0..4_000 {
        let deadline = tokio::time::Instant::now() + limits::JOB_STEP_WAIT;
        // A refused command takes an entry like any other.
        node.metadata.propose(GroupId::SYSTEM, Command::default(), deadline).await.unwrap_err();
    }
    node.eventually("the sweep", async || job_count(&node) == 0).await;
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_user_can_queue_only_a_few_large_jobs() {
    let node = Node::start().await;
    let (admin, alice) = (node.token().await, node.session_of("alice").await);
    let path = format!("common-files{}", format!("/{}", "a".repeat(200)).repeat(15));
    let copy_of = |count: usize| {
        let nodes = vec![path.as_str(); count];
        json!({"nodes": nodes, "target": "common-files/to", "targetParent": true})
    };
    for _ in 0..2 {
        begin(&node, &admin, "copy", &copy_of(200)).await;
    }
    let third = json!({"JsonParameters": copy_of(2).to_string()});
    assert_eq!(node.rest(&admin, "PUT", "/a/jobs/user/copy", &third).await.status, 503);
    begin(&node, &admin, "copy", &copy_of(1)).await;
    begin(&node, &alice, "copy", &copy_of(2)).await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_paths_that_a_request_names_are_charged_while_it_runs() {
    let options = AppOptions { proofs_bytes: 200_000, ..Default::default() };
    let node = Node::start_with(options).await;
    let token = node.token().await;
    node.write("common-files/a", "alpha").await;
    for (count, status) in [(1_000, 503), (50, 200), (50, 200), (50, 200), (50, 200)] {
        let nodes = vec!["common-files/a"; count];
        let copy = json!({"nodes": nodes, "target": "personal-files", "targetParent": true});
        let start = json!({"JsonParameters": copy.to_string()});
        assert_eq!(node.rest(&token, "PUT", "/a/jobs/user/copy", &start).await.status, status);
    }
    let delete = json!({"Nodes": vec![json!({"Path": "common-files/a"}); 1_000]});
    assert_eq!(node.rest(&token, "POST", "/a/tree/delete", &delete).await.status, 503);
    let notes = json!({"Namespace": vec!["bookmark"; 1_000]});
    assert_eq!(
        node.rest(&token, "POST", "/a/meta/delete/common-files/a", &notes).await.status,
        503
    );
    let search = json!({"Namespace": "n".repeat(100_000), "NodeUuids": vec![""; 1_000]});
    let refusal = node.rest(&token, "POST", "/a/user-meta/search", &search).await.text();
    assert!(refusal.contains("Namespace: a name has"), "{refusal}");
    let hidden = json!({"submitted": {"lists": vec![json!({}); 50_000]}}).to_string();
    let start = json!({"JsonParameters": hidden});
    assert_eq!(node.rest(&token, "PUT", "/a/jobs/user/copy", &start).await.status, 413);
    node.stop().await;
}
