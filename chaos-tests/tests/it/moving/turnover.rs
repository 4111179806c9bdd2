//! Nodes come and go while clients read and write.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use serde_json::Value;
use skep_chaos_tests::client::{Client, Outcome};
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::skipped::{is_long_run, is_short_run};
use skep_chaos_tests::wait::{INTERVAL, wait_for};

use super::{FILE_BYTES, FILES, LIMIT, of_devices, store, until};

/// Writes new files and reads old ones, without retries. Returns all files and the failures.
async fn work(client: Client, old: Vec<Oracle>, stop: Arc<AtomicBool>) -> (Oracle, Vec<String>) {
    let (mut oracle, mut failures) = (Oracle::from_seed(1 << 32), Vec::new());
    for (round, file) in old.iter().cycle().enumerate() {
        let path = format!("/common-files/new-{round}");
        let outcome = oracle.put(&client, &path, [FILE_BYTES, 10_000][round % 2]).await;
        if outcome != Outcome::Acknowledged {
            failures.push(format!("{path}: {outcome:?}"));
        }
        if let Some(mismatch) = file.first_mismatch(&client, Duration::ZERO).await {
            assert!(mismatch.is_refused, "{mismatch:?}");
            failures.push(mismatch.why);
        }
        if stop.load(Ordering::Relaxed) {
            break;
        }
        tokio::time::sleep(INTERVAL).await;
    }
    old.into_iter().for_each(|file| oracle.absorb(file));
    (oracle, failures)
}

/// Adds nodes, and waits until the groups have their voters and the data has followed.
async fn grow(cluster: &mut ManualCluster, added: usize) -> Value {
    let mut nodes = 0;
    for _ in 0..added {
        let index = cluster.configure(false);
        let output = match index {
            0 => cluster.init(0),
            _ => {
                cluster.join(index, cluster.skep(0, &["join-token"]).into_stdout().unwrap().trim())
            }
        };
        output.into_stdout().unwrap();
        cluster.start(index).await;
        nodes = index + 1;
    }
    let has_grown = |status: &Value, shards: &[u64]| {
        let mut groups = status["groups"].as_array().into_iter().flatten();
        status["settled"] == true
            && shards.len() == nodes
            && groups.all(|group| group["voters"][2].is_u64())
    };
    until("the cluster to grow", || cluster.status(0), has_grown).await
}

/// Stores files, and returns an oracle for each.
async fn fill(client: &Client, files: u64, length: usize) -> Vec<Oracle> {
    let (mut oracle, mut each) = (Oracle::default(), Vec::new());
    for file in 0..files {
        store(&mut oracle, client, file..file + 1, length).await;
        each.push(oracle.take());
    }
    each
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_fourth_node_fills_and_the_first_is_lost_for_good() {
    let (files, length) = if is_long_run() { (250, 8_000_000) } else { (FILES, FILE_BYTES) };
    let mut cluster = ManualCluster::new(4).await;
    grow(&mut cluster, 3).await;
    let (client, stop) = (cluster.client(1), Arc::new(AtomicBool::new(false)));
    let old = fill(&client, files, length).await;
    let working = tokio::spawn(work(client, old, Arc::clone(&stop)));
    grow(&mut cluster, 1).await;
    let has_its_share = |status: &Value, _: &[u64]| {
        let bytes = of_devices(status, "live_bytes");
        status["settled"] == true && 7 * bytes[3] > bytes.iter().sum()
    };
    until("the fourth node to fill", || cluster.status(0), has_its_share).await;

    cluster.destroy(0);
    wait_for("the removal", LIMIT, async || {
        cluster.skep(1, &["node", "remove", "1", "--yes"]).into_stdout()
    })
    .await;
    let is_whole =
        |status: &Value, shards: &[u64]| status["full_redundancy"] == true && shards.len() == 3;
    until("full redundancy", || cluster.status(1), is_whole).await;
    stop.store(true, Ordering::Relaxed);
    let (oracle, failures) = working.await.unwrap();
    assert!(failures.is_empty(), "{failures:?}");

    let is_safe = |status: &Value, shards: &[u64]| {
        let mut groups = status["groups"].as_array().into_iter().flatten();
        let votes = |group: &Value| {
            group["voters"]
                .as_array()
                .is_some_and(|voters| voters.len() == 3 && !voters.contains(&1.into()))
        };
        is_whole(status, shards) && groups.all(votes)
    };
    until("new voters", || cluster.status(1), is_safe).await;
    cluster.kill(2);
    oracle.check(&cluster.client(3)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn six_nodes_reencode_to_four_plus_two() {
    if is_short_run("six_nodes_reencode_to_four_plus_two") {
        return;
    }
    let mut cluster = ManualCluster::new(6).await;
    grow(&mut cluster, 3).await;
    let (client, stop) = (cluster.client(1), Arc::new(AtomicBool::new(false)));
    let old = fill(&client, FILES, FILE_BYTES).await;
    let working = tokio::spawn(work(client, old, Arc::clone(&stop)));
    grow(&mut cluster, 3).await;
    stop.store(true, Ordering::Relaxed);
    let (oracle, failures) = working.await.unwrap();
    assert!(failures.is_empty(), "{failures:?}");
    until("the last shards", || cluster.status(0), |status, _| status["settled"] == true).await;
    cluster.kill(4);
    cluster.kill(5);
    oracle.check(&cluster.client(0)).await;
}
