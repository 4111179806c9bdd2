//! A metadata disk forgets writes that it has synced.

use std::fs::{self, File};
use std::path::PathBuf;
use std::process::Command;

use skep_chaos_tests::cluster::Cluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

use super::{
    LIMIT, SEGMENTS, find, node_folder, rows, start, store, wait_for_log, wait_for_status,
    wait_until_equal,
};

const FINDING: &str = "the log has lost acknowledged writes";

/// The newest segment of a node's log, and its length at some time.
struct EarlierEnd(PathBuf, u64);

impl EarlierEnd {
    fn of(cluster: &Cluster, node: usize) -> Self {
        let newest = find(&node_folder(cluster, node), SEGMENTS).pop().unwrap();
        let length = newest.metadata().unwrap().len();
        Self(newest, length)
    }

    fn cut(self) {
        File::options().write(true).open(self.0).unwrap().set_len(self.1).unwrap();
    }
}

fn delete_marks(cluster: &Cluster, node: usize) {
    for mark in find(&node_folder(cluster, node), &["/log-end"]) {
        fs::remove_file(mark).unwrap();
    }
}

/// Returns a stopped cluster in which only the first node still has the last 20 files.
async fn with_one_copy_left() -> (Cluster, Oracle) {
    let (mut cluster, mut oracle) = (start(3, &[]).await, Oracle::default());
    // A later comparison would write the states to the disk, and the files with them.
    wait_until_equal(&cluster).await;
    cluster.kill(2);
    store(&cluster, 0, &mut oracle, 1, 1_000).await;
    let end = EarlierEnd::of(&cluster, 1);
    store(&cluster, 0, &mut oracle, 20, 1_000).await;
    cluster.kill_nodes(&[0, 1]);
    end.cut();
    (cluster, oracle)
}

async fn assert_votes_everywhere(cluster: &Cluster, node: usize) {
    cluster.wait_node_ready(node).await;
    let status = cluster.status(node).unwrap();
    let is_whole = rows(&status, "groups").all(|group| rows(group, "voters").count() == 3);
    assert!(is_whole, "the node was ready before it voted: {}", status["groups"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_with_a_shortened_log_does_not_vote() {
    let (mut cluster, oracle) = with_one_copy_left().await;
    cluster.start_unready(1);
    cluster.start_unready(2);
    wait_for_log(&cluster, FINDING).await;
    let client = cluster.client(2);
    wait_for("an answer", LIMIT, async || client.open("/healthz").await).await;
    let refusal = client.get("/common-files/10").await.unwrap_err();
    assert!(refusal.contains("503"), "{refusal}");
    cluster.start_again(0).await;
    assert_votes_everywhere(&cluster, 1).await;
    for client in cluster.clients() {
        oracle.check(&client).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_replica_that_a_leader_contradicts_stops_and_is_set_aside() {
    if is_short_run("a_replica_that_a_leader_contradicts_stops_and_is_set_aside") {
        return;
    }
    let ((mut cluster, _lost), mut later) = (with_one_copy_left().await, Oracle::from_seed(9_000));
    delete_marks(&cluster, 1);
    cluster.start_unready(1);
    cluster.start_again(2).await;
    store(&cluster, 2, &mut later, 3, 1_000).await;
    cluster.start_again(0).await;
    wait_for_log(&cluster, "contradicts the applied entry").await;
    later.check(&cluster.client(0)).await;
    wait_until_equal(&cluster).await;
    wait_for_status(&cluster, 2, "a warning", |it| {
        it["warnings"].to_string().contains("diverged-1")
    })
    .await;
    assert_eq!(cluster.client(0).get("/common-files/15").await, Ok(None), "there is one tree");

    cluster.kill_all();
    let state = node_folder(&cluster, 0).join("node/metadata/diverged-1");
    super::restore_offline(&mut cluster, &["--with-state", state.to_str().unwrap()]).await;
    let found = async || cluster.client(0).get("/common-files/15").await;
    assert!(wait_for("the lost file", LIMIT, found).await.is_some());
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_single_node_refuses_a_shortened_log_until_the_loss_is_accepted() {
    let (mut cluster, mut oracle) = (start(1, &[]).await, Oracle::default());
    oracle.put(&cluster.client(0), "/common-files/kept", 1_000).await;
    let end = EarlierEnd::of(&cluster, 0);
    store(&cluster, 0, &mut Oracle::default(), 20, 1_000).await;
    cluster.kill(0);
    end.cut();
    for _attempt in 0..2 {
        cluster.start_unready(0);
        cluster.wait_ended(0, LIMIT).await;
    }
    assert!(cluster.logs().contains(FINDING));
    delete_marks(&cluster, 0);
    cluster.start_again(0).await;
    oracle.check(&cluster.client(0)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_data_folder_from_several_starts_ago_rejoins() {
    if is_short_run("a_data_folder_from_several_starts_ago_rejoins") {
        return;
    }
    let (mut cluster, mut oracle) = (start(3, &[]).await, Oracle::default());
    let (data, copy) = (node_folder(&cluster, 1).join("node"), cluster.folder().join("copy"));
    cluster.kill(1);
    assert!(Command::new("cp").arg("-a").args([&data, &copy]).status().unwrap().success());
    for _start in 0..2 {
        cluster.start_again(1).await;
        store(&cluster, 1, &mut oracle, 3, 1_000).await;
        cluster.stop(1).await;
    }
    assert!(!cluster.logs().contains(FINDING), "neither a crash nor a stop is damage");
    fs::remove_dir_all(&data).unwrap();
    fs::rename(copy, data).unwrap();
    cluster.start_unready(1);
    assert_votes_everywhere(&cluster, 1).await;
    oracle.check(&cluster.client(1)).await;
    cluster.kill(1);
    cluster.start_again(1).await;
    assert_eq!(cluster.logs().matches(FINDING).count(), 1, "the new log is accepted");
}
