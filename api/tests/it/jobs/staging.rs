//! Tests when a job stages, links, withdraws and discards its hidden copy.

use std::sync::atomic::Ordering;

use serde_json::{Value, json};
use skep_api::limits;
use skep_api::service::jobs::switch_overs;
use skep_metadata::system_view::JobFilter;
use skep_metadata::wire::meta::v1::{
    ClusterCommand, Command, EntryPath, HoldMoves, JobState, MoveEntry, Query, StatQuery, answer,
    command, operator_command, query, tree_command,
};
use skep_placement::ids::{EntryId, GroupId};

use super::{begin, end_of, exists, has_staged_copy, move_to, run, staged_path, stop_job};
use crate::harness::Node;
use crate::harness::shortcuts::{COMMON, now};

/// Creates a folder with one file, and returns the parameters that transfer it to `common-files`.
async fn source_folder(node: &Node) -> Value {
    node.mkdir("personal-files/dir").await;
    node.write("personal-files/dir/a", &"a".repeat(10_000)).await;
    json!({"nodes": ["personal-files/dir"], "target": "common-files/dir"})
}

async fn wait_for_reads(node: &Node, count: u64) {
    node.eventually("a read", async || node.chunks.reads.load(Ordering::Relaxed) >= count).await;
}

/// Returns the ETag of the job's hidden folder, which is the stamp of its last change.
async fn hidden_folder_stamp(node: &Node) -> Option<u64> {
    let path = Some(EntryPath::new(staged_path(node).await.base, Vec::new()));
    let what = Some(query::What::Stat(StatQuery { path, ..StatQuery::default() }));
    let deadline = tokio::time::Instant::now() + limits::JOB_STEP_WAIT;
    let found = node.metadata.query(COMMON, Query { what, reach: None }, deadline).await;
    match found.expect("the group answers").what {
        Some(answer::What::Entry(folder)) => folder.etag.parse().ok(),
        _ => None,
    }
}

/// Interrupts a move and links its copy by hand, so that it resumes by removing the source.
async fn interrupted_move(node: &Node, token: &str) -> String {
    let parameters = source_folder(node).await;
    let worker = node.start_worker();
    node.chunks.held.send_replace(true);
    let job = begin(node, token, "move", &parameters).await;
    wait_for_reads(node, 1).await;
    worker.stop().await;
    node.chunks.held.send_replace(false);
    let names = vec!["common-files".to_owned(), "dir".to_owned()];
    let to = Some(EntryPath::new(EntryId::ROOT.0.to_vec().into(), names));
    let link = MoveEntry { from: Some(staged_path(node).await), to, ..MoveEntry::default() };
    node.propose_tree_command(tree_command::What::MoveEntry(link)).await;
    job
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_job_records_its_failure_before_it_discards_its_copy() {
    let node = Node::start().await;
    let worker = node.start_worker();
    let token = node.token().await;
    let parameters = source_folder(&node).await;
    node.chunks.corrupt_reads.store(true, Ordering::Relaxed);
    node.chunks.held.send_replace(true);
    begin(&node, &token, "copy", &parameters).await;
    wait_for_reads(&node, 1).await;
    assert!(has_staged_copy(&node).await);
    node.chunks.held.send_replace(false);
    // Poll without a pause, to see the job's state as soon as the copy is gone.
    let deadline = tokio::time::Instant::now() + limits::DAV_JOB_WAIT;
    while has_staged_copy(&node).await {
        assert!(tokio::time::Instant::now() < deadline, "the copy was not discarded");
        tokio::task::yield_now().await;
    }
    let jobs = node.metadata.system_stale().jobs(&JobFilter::default()).expect("the jobs are read");
    assert_eq!(jobs[0].state(), JobState::Failed, "another node could still resume the job");
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_beyond_the_quota_stores_no_bytes() {
    let node = Node::start().await;
    let worker = node.start_worker();
    let token = node.token().await;
    node.mkdir("common-files/dir").await;
    node.write("common-files/dir/a", &"a".repeat(10_000)).await;
    let quota = json!({"Attributes": {"skep:quota_bytes": "9999"}});
    assert_eq!(node.rest(&token, "PUT", "/a/user/admin", &quota).await.status, 200);
    let past = format!("common-files@{}/dir", now());
    for source in ["common-files/dir", "common-files/dir/a", past.as_str()] {
        let copy = json!({"nodes": [source], "target": "personal-files/copy"});
        let task = run(&node, &token, "copy", &copy).await;
        assert!(task.to_string().contains("the quota is used up"), "{source}: {task}");
        assert_eq!(node.chunks.reads.load(Ordering::Relaxed), 0, "{source} was read");
    }
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_transfer_beyond_the_quota_does_not_use_up_its_idempotency_key() {
    let node = Node::start().await;
    let worker = node.start_worker();
    let token = node.token().await;
    let content = "a".repeat(10_000);
    node.write("common-files/a", &content).await;
    let headers = [("destination", "/dav/personal-files/a"), ("idempotency-key", "1")];
    for (bytes, status) in [("9999", 507), ("9999", 507), ("99999", 201)] {
        let quota = json!({"Attributes": {"skep:quota_bytes": bytes}});
        assert_eq!(node.rest(&token, "PUT", "/a/user/admin", &quota).await.status, 200);
        let copied = node.dav("COPY", "/dav/common-files/a", &headers, "").await;
        assert_eq!(copied.status, status, "{}", copied.text());
    }
    node.write("common-files/a", "newer").await;
    assert!(node.dav("COPY", "/dav/common-files/a", &headers, "").await.status.is_success());
    assert_eq!(node.read("personal-files/a").await, Ok(content), "the retry copied it again");
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_move_keeps_a_target_that_appears_while_it_catches_up() {
    let node = Node::start().await;
    let worker = node.start_worker();
    source_folder(&node).await;
    node.chunks.held.send_replace(true);
    let interfere = async {
        wait_for_reads(&node, 1).await;
        node.write("personal-files/dir/b", "beta").await;
        // Let the job copy the first file, and block it again at the new one.
        node.chunks.held_commits.send_replace(true);
        node.chunks.held.send_replace(false);
        node.eventually("a commit", async || node.chunks.held_commits.receiver_count() > 0).await;
        node.chunks.held.send_replace(true);
        node.chunks.held_commits.send_replace(false);
        wait_for_reads(&node, 2).await;
        node.mkdir("common-files/dir").await;
        node.write("common-files/dir/b", "newest").await;
        node.chunks.held.send_replace(false);
    };
    let onto = [("destination", "/dav/common-files/dir")];
    let (moved, ()) =
        tokio::join!(node.dav("MOVE", "/dav/personal-files/dir", &onto, ""), interfere);
    assert_eq!(moved.status, 409, "{}", moved.text());
    assert_eq!(node.read("common-files/dir/b").await, Ok("newest".to_owned()));
    assert_eq!(node.read("personal-files/dir/b").await, Ok("beta".to_owned()));
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_resumed_move_fences_off_its_earlier_owner() {
    let node = Node::start().await;
    let token = node.token().await;
    let job = interrupted_move(&node, &token).await;
    assert!(hidden_folder_stamp(&node).await.is_some());
    let worker = node.start_worker();
    assert_eq!(end_of(&node, &token, &job).await["Status"], "Finished");
    assert_eq!(hidden_folder_stamp(&node).await, None, "the copy could still be hidden again");
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_resumed_move_keeps_its_source_if_the_copy_was_deleted() {
    let (copy, recycled) = ("/dav/common-files/dir", "/dav/common-files/recycle_bin/dir");
    for deletions in [&[copy][..], &[copy, recycled]] {
        let node = Node::start().await;
        let token = node.token().await;
        let job = interrupted_move(&node, &token).await;
        for path in deletions {
            assert_eq!(node.dav("DELETE", path, &[], "").await.status, 204);
        }
        let worker = node.start_worker();
        let task = end_of(&node, &token, &job).await;
        // A copy that is gone for good may be made again.
        let is_moved = task["Status"] == "Finished";
        let kept = if is_moved { "common-files/dir/a" } else { "personal-files/dir/a" };
        assert!(exists(&node, kept).await, "{deletions:?}: {task}");
        worker.stop().await;
        node.stop().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_resumed_move_accepts_a_copy_that_was_edited_and_renamed() {
    let node = Node::start().await;
    let token = node.token().await;
    let job = interrupted_move(&node, &token).await;
    node.write("common-files/dir/a", "edited").await;
    move_to(&node, "common-files/dir", "common-files/renamed").await;
    let worker = node.start_worker();
    let task = end_of(&node, &token, &job).await;
    assert_eq!(task["Status"], "Finished", "{task}");
    assert_eq!(node.read("common-files/renamed/a").await, Ok("edited".to_owned()));
    assert!(!exists(&node, "personal-files/dir/a").await, "the source is gone");
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_resumed_move_leaves_a_renamed_copy_alone_if_its_source_has_changed() {
    let node = Node::start().await;
    let token = node.token().await;
    let job = interrupted_move(&node, &token).await;
    move_to(&node, "common-files/dir", "common-files/kept").await;
    node.write("personal-files/dir/a", "newer").await;
    let worker = node.start_worker();
    let task = end_of(&node, &token, &job).await;
    let kept = node.dav("PROPFIND", "/dav/common-files/kept", &[("depth", "0")], "").await;
    assert_eq!(kept.status, 207, "{task}");
    assert_eq!(node.read("personal-files/dir/a").await, Ok("newer".to_owned()));
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_former_owner_of_a_move_deletes_nothing_from_the_staged_copy() {
    let node = Node::start().await;
    let (worker, token) = (node.start_worker(), node.token().await);
    let parameters = source_folder(&node).await;
    node.write("personal-files/dir/c", "gamma").await;
    node.chunks.held.send_replace(true);
    let job = begin(&node, &token, "move", &parameters).await;
    wait_for_reads(&node, 2).await;
    // Block the job again in the new folder `b`, which it fills before it comes to `c`.
    node.mkdir("personal-files/dir/b").await;
    node.write("personal-files/dir/b/file", "beta").await;
    node.write("personal-files/dir/c", "changed").await;
    advance(&node, 2).await;
    // A stop ends the lease, as another node's claim would.
    stop_job(&node, &token, &job).await;
    node.chunks.held.send_replace(false);
    node.eventually("the end of the work", async || !has_staged_copy(&node).await).await;
    let reads = node.chunks.reads.load(Ordering::Relaxed);
    assert_eq!(reads, 3, "the staged `c` was deleted and copied again");
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_resumed_move_withdraws_its_copy_to_catch_up() {
    let node = Node::start().await;
    let token = node.token().await;
    let job = interrupted_move(&node, &token).await;
    node.write("personal-files/dir/b", "beta").await;
    let worker = node.start_worker();
    let task = end_of(&node, &token, &job).await;
    assert_eq!(task["Status"], "Finished", "{task}");
    assert_eq!(node.names(&token, "common-files/dir").await, ["a", "b"]);
    assert!(!exists(&node, "personal-files/dir/b").await, "the source is gone");
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_move_does_not_replace_the_copy_of_another_move_of_its_source() {
    let node = Node::start().await;
    let (worker, token) = (node.start_worker(), node.token().await);
    let parameters = source_folder(&node).await;
    let past = format!("/dav/personal-files@{}/dir", now());
    assert_eq!(run(&node, &token, "move", &parameters).await["Status"], "Finished");
    // Afterwards the source and its copy both exist, as they do in the middle of a move.
    let back = [("destination", "/dav/personal-files/dir")];
    assert_eq!(node.dav("COPY", &past, &back, "").await.status, 201);
    let onto = [("destination", "/dav/common-files/dir")];
    let moved = node.dav("MOVE", "/dav/personal-files/dir", &onto, "").await;
    assert_eq!(moved.status, 409, "{}", moved.text());
    assert!(exists(&node, "personal-files/dir/a").await);
    assert_eq!(node.names(&token, "common-files").await, ["dir"]);
    worker.stop().await;
    node.stop().await;
}

async fn tag(node: &Node, token: &str, path: &str, json: &str) {
    let note = json!({"Metadatas": [{"Namespace": "usermeta-tags", "JsonMeta": json}]});
    let noted = node.rest(token, "POST", &format!("/a/meta/set/{path}"), &note).await;
    assert_eq!(noted.status, 200, "{}", noted.text());
}

async fn tag_of(node: &Node, token: &str, path: &str) -> Value {
    node.stat(token, path).await["MetaStore"]["usermeta-tags"].clone()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_note_that_is_deleted_during_a_move_stays_deleted() {
    let node = Node::start().await;
    let (worker, token) = (node.start_worker(), node.token().await);
    let parameters = source_folder(&node).await;
    node.write("personal-files/dir/kept", "kept").await;
    for path in ["dir", "dir/a", "dir/kept"] {
        tag(&node, &token, &format!("personal-files/{path}"), "\"old\"").await;
    }
    node.chunks.held.send_replace(true);
    let job = begin(&node, &token, "move", &parameters).await;
    wait_for_reads(&node, 2).await;
    // Block the job again at a new file, when it has copied all notes once.
    node.write("personal-files/dir/b", "beta").await;
    advance(&node, 2).await;
    for path in ["personal-files/dir", "personal-files/dir/a"] {
        tag(&node, &token, path, "").await;
    }
    node.chunks.held.send_replace(false);
    let task = end_of(&node, &token, &job).await;
    assert_eq!(task["StatusMessage"], "done");
    assert_eq!(tag_of(&node, &token, "common-files/dir").await, Value::Null);
    assert_eq!(tag_of(&node, &token, "common-files/dir/a").await, Value::Null);
    assert_eq!(tag_of(&node, &token, "common-files/dir/kept").await, "\"old\"");
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_moved_file_has_the_last_note_that_was_acknowledged() {
    let node = Node::start().await;
    let (worker, token) = (node.start_worker(), node.token().await);
    // The writer stops after ever more notes, so its last one falls into each phase of the move.
    for count in (1..40).step_by(4) {
        let (from, to) = (format!("personal-files/{count}"), format!("common-files/{count}"));
        node.write(&from, "alpha").await;
        tag(&node, &token, &from, "\"0\"").await;
        let job = begin(&node, &token, "move", &json!({"nodes": [from], "target": to})).await;
        let mut last = "\"0\"".to_owned();
        for number in 1..=count {
            let json = format!("\"{number}\"");
            let note = json!({"Metadatas": [{"Namespace": "usermeta-tags", "JsonMeta": json}]});
            if node.rest(&token, "POST", &format!("/a/meta/set/{from}"), &note).await.status == 200
            {
                last = json;
            }
        }
        let is_moved = end_of(&node, &token, &job).await["Status"] == "Finished";
        assert_eq!(tag_of(&node, &token, if is_moved { &to } else { &from }).await, last);
    }
    worker.stop().await;
    node.stop().await;
}

async fn hold_moves(node: &Node, seconds: u64) {
    let what = Some(operator_command::What::HoldMoves(HoldMoves { seconds }).into());
    let what = Some(command::What::Cluster(ClusterCommand { what }));
    let deadline = tokio::time::Instant::now() + limits::JOB_STEP_WAIT;
    let held =
        node.metadata.propose(GroupId::SYSTEM, Command { what, ..Command::default() }, deadline);
    held.await.expect("the hold is recorded");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_backup_sees_every_switch_over_and_can_make_moves_wait() {
    let node = Node::start().await;
    let (_worker, token) = (node.start_worker(), node.token().await);
    let counts = || {
        let all = switch_overs(&node.metadata.system_stale(), 0).expect("the jobs are read");
        all.map(|all| all.into_iter().map(|(_, count)| count).collect::<Vec<_>>())
    };
    let nodes = ["personal-files/a", "personal-files/b"];
    for path in nodes {
        node.write(path, "text").await;
    }
    hold_moves(&node, 600).await;
    let parameters = json!({"nodes": nodes, "target": "common-files", "targetParent": true});
    let job = begin(&node, &token, "move", &parameters).await;
    // This copy has more to do than the move's first item, but it does not wait.
    run(&node, &token, "copy", &source_folder(&node).await).await;
    assert_eq!(counts(), Some(Vec::new()));
    assert!(!exists(&node, "common-files/a").await);

    hold_moves(&node, 0).await;
    end_of(&node, &token, &job).await;
    assert!(exists(&node, "common-files/b").await);
    assert_eq!(counts(), Some(vec![2]));
    node.stop().await;
}

/// Lets a job finish the `files` that it is blocked at, and blocks it again at its next read.
async fn advance(node: &Node, files: usize) {
    let reads = node.chunks.reads.load(Ordering::Relaxed);
    node.chunks.held_commits.send_replace(true);
    node.chunks.held.send_replace(false);
    node.eventually("commits", async || node.chunks.held_commits.receiver_count() >= files).await;
    node.chunks.held.send_replace(true);
    node.chunks.held_commits.send_replace(false);
    wait_for_reads(node, reads + 1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_staged_file_keeps_its_note_if_only_a_later_content_lacks_it() {
    let node = Node::start().await;
    let (worker, token) = (node.start_worker(), node.token().await);
    let parameters = source_folder(&node).await;
    node.write("personal-files/dir/z", "secret").await;
    tag(&node, &token, "personal-files/dir/z", "\"confidential\"").await;
    node.chunks.held.send_replace(true);
    let job = begin(&node, &token, "move", &parameters).await;
    wait_for_reads(&node, 2).await;
    // The new files block the first and the second round of catching up.
    node.write("personal-files/dir/b", "beta").await;
    advance(&node, 2).await;
    node.write("personal-files/dir/z", "clean").await;
    tag(&node, &token, "personal-files/dir/z", "").await;
    // The job fills a new folder before it comes to `z`.
    node.mkdir("personal-files/dir/c").await;
    node.write("personal-files/dir/c/file", "gamma").await;
    advance(&node, 1).await;

    let mut path = staged_path(&node).await;
    path.names.push("z".to_owned());
    let stat = StatQuery { path: Some(path), with_meta: true, ..StatQuery::default() };
    let question = Query { what: Some(query::What::Stat(stat)), reach: None };
    let deadline = tokio::time::Instant::now() + limits::JOB_STEP_WAIT;
    let found = node.metadata.query(COMMON, question, deadline).await.unwrap().what;
    let Some(answer::What::Entry(staged)) = found else { panic!("{found:?}") };
    assert_eq!((staged.size, staged.meta.len()), (6, 1), "the secret has lost its tag");
    node.chunks.held.send_replace(false);
    assert_eq!(end_of(&node, &token, &job).await["Status"], "Finished");
    assert_eq!(tag_of(&node, &token, "common-files/dir/z").await, Value::Null);
    worker.stop().await;
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_resumed_move_does_not_repeat_the_deletion_of_a_duplicate() {
    let node = Node::start().await;
    let token = node.token().await;
    let job = interrupted_move(&node, &token).await;
    node.write("common-files/dir/a", "the copy").await;
    assert_eq!(node.dav("DELETE", "/dav/personal-files/dir/a", &[], "").await.status, 204);
    let _worker = node.start_worker();
    let task = end_of(&node, &token, &job).await;
    assert!(task.to_string().contains("both were kept"), "{task}");
    assert!(exists(&node, "common-files/dir/a").await);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_move_notices_an_outdated_entry_that_leaves_the_totals_alone() {
    let node = Node::start().await;
    let (_worker, token) = (node.start_worker(), node.token().await);
    let parameters = source_folder(&node).await;
    node.mkdir("personal-files/dir/new").await;
    node.chunks.held.send_replace(true);
    let job = begin(&node, &token, "move", &parameters).await;
    wait_for_reads(&node, 1).await;
    let staged = staged_path(&node).await;
    let [from, to] = ["new", "old"].map(|name| {
        let mut path = staged.clone();
        path.names.push(name.to_owned());
        Some(path)
    });
    node.propose_tree_command(tree_command::What::MoveEntry(MoveEntry {
        from,
        to,
        ..MoveEntry::default()
    }))
    .await;
    node.chunks.held.send_replace(false);
    assert_eq!(end_of(&node, &token, &job).await["Status"], "Error");
    assert_eq!(node.names(&token, "personal-files/dir").await, ["a", "new"]);
    node.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_copy_does_not_pair_an_old_content_with_later_notes() {
    let node = Node::start().await;
    let (_worker, token) = (node.start_worker(), node.token().await);
    let test = json!({"type": "StringMatchCondition", "jsonOptions": "{\"matches\":\"secret\"}"});
    let group = json!({"Uuid": "tags", "ResourceGroup": "acl", "Policies": [{
        "effect": "deny", "subjects": ["profile:shared"], "resources": ["acl"],
        "actions": ["read"], "conditions": {"NodeMeta:usermeta-tags": test},
    }]});
    assert_eq!(node.rest(&token, "PUT", "/a/policy", &group).await.status, 200);
    let parameters = source_folder(&node).await;
    tag(&node, &token, "personal-files/dir/a", "\"secret\"").await;
    node.chunks.held.send_replace(true);
    let job = begin(&node, &token, "copy", &parameters).await;
    wait_for_reads(&node, 1).await;
    node.write("personal-files/dir/a", "clean").await;
    tag(&node, &token, "personal-files/dir/a", "").await;
    node.chunks.held.send_replace(false);
    let task = end_of(&node, &token, &job).await;
    assert!(task.to_string().contains("its tags were changed"), "{task}");
    assert!(!exists(&node, "common-files/dir/a").await);
    node.stop().await;
}
