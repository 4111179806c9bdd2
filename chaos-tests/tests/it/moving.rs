//! Data follows changes of the cluster: no more data moves than necessary, and no old copy stays
//! behind.

mod crashes;
mod turnover;

use std::time::{Duration, Instant};

use serde_json::Value;
use skep_chaos_tests::client::{Client, Outcome};
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::skipped::{is_long_run, is_short_run};
use skep_chaos_tests::wait::wait_for;

pub(crate) use crashes::is_step;

/// How long the cluster may take to follow a change. It covers two orphan sweeps.
const LIMIT: Duration = Duration::from_secs(180);
/// Each file is one erasure-coded chunk, so that shards can be counted instead of bytes.
const FILE_BYTES: usize = 140_000;
const SHARD_BYTES: u64 = 70_000;
const FILES: u64 = 60;

/// Starts a cluster that sweeps often, and stores [`FILES`] files as 2+1.
async fn filled(nodes: usize, arguments: &str) -> (Cluster, Oracle) {
    let words = arguments.split_whitespace().chain(["--collect-after", "2s"]);
    let arguments = words.map(str::to_owned).collect();
    let cluster =
        Cluster::start(ClusterOptions { arguments, ..ClusterOptions::nodes(nodes) }).await;
    settled(&cluster, 0).await;
    let mut oracle = Oracle::default();
    store(&mut oracle, &cluster.client(0), 0..FILES, FILE_BYTES).await;
    settled(&cluster, 3 * FILES).await;
    (cluster, oracle)
}

async fn store(oracle: &mut Oracle, client: &Client, files: std::ops::Range<u64>, length: usize) {
    for file in files {
        let outcome = oracle.put(client, &format!("/common-files/{file}"), length).await;
        assert_eq!(outcome, Outcome::Acknowledged);
    }
}

fn run(cluster: &Cluster, command: &str) {
    cluster.skep(0, &command.split(' ').collect::<Vec<_>>()).into_stdout().unwrap();
}

fn of_devices(status: &Value, field: &str) -> Vec<u64> {
    let devices = status["devices"].as_array().into_iter().flatten();
    devices.map(|device| device[field].as_u64().unwrap()).collect()
}

/// Waits until the status and the number of shards on each device satisfy a condition.
async fn until(
    what: &str,
    status: impl Fn() -> Result<Value, String>,
    holds: impl Fn(&Value, &[u64]) -> bool,
) -> Value {
    let limit = if is_long_run() { 10 * LIMIT } else { LIMIT };
    wait_for(what, limit, async || {
        let status = status()?;
        let shards = of_devices(&status, "shards");
        if holds(&status, &shards) {
            return Ok(status);
        }
        // Pause between polls, or `skep status` would use all the CPU and slow the move down.
        tokio::time::sleep(Duration::from_millis(200)).await;
        Err(format!("shards {shards:?}, warnings {}: {status}", status["warnings"]))
    })
    .await
}

/// Waits until nothing moves and the devices hold exactly `total` shards.
async fn settled(cluster: &Cluster, total: u64) -> Vec<u64> {
    settled_as(cluster, total, |_| true).await
}

async fn settled_as(cluster: &Cluster, total: u64, holds: impl Fn(&[u64]) -> bool) -> Vec<u64> {
    let is_settled = |status: &Value, shards: &[u64]| {
        status["settled"] == true && shards.iter().sum::<u64>() == total && holds(shards)
    };
    of_devices(&until("the data to settle", || cluster.status(0), is_settled).await, "shards")
}

/// Returns a counter of each of the first `nodes` nodes.
async fn counters(cluster: &Cluster, nodes: usize, name: &str) -> Vec<u64> {
    let read = |index| async move { cluster.client(index).counter(name).await.unwrap() };
    futures_util::future::join_all((0..nodes).map(read)).await
}

async fn shards_written(cluster: &Cluster) -> u64 {
    counters(cluster, cluster.file.nodes.len(), "skep_device_shards_written_total")
        .await
        .iter()
        .sum()
}

fn assert_minimal(written: u64, minimum: u64) {
    assert!((minimum..=minimum + minimum / 10).contains(&written), "{written} for {minimum}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_drain_and_its_reversal_move_the_minimum_at_the_allowed_rate() {
    if is_short_run("a_drain_and_its_reversal_move_the_minimum_at_the_allowed_rate") {
        return;
    }
    let (cluster, oracle) = filled(4, "").await;
    let (before, start) = (settled(&cluster, 3 * FILES).await, shards_written(&cluster).await);
    run(&cluster, "worker pause move");
    run(&cluster, "worker throttle move 1MiB");
    run(&cluster, "device drain 4");
    let announced =
        |status: &Value, _: &[u64]| status["progress"]["total_bytes"] == before[3] * SHARD_BYTES;
    until("the size of the move", || cluster.status(0), announced).await;
    assert_eq!(shards_written(&cluster).await, start, "a paused worker moves nothing");
    let resumed = Instant::now();
    run(&cluster, "worker resume move");
    let copied = |_: &Value, shards: &[u64]| shards[..3].iter().all(|count| *count == FILES);
    until("the new copies", || cluster.status(0), copied).await;
    assert!(resumed.elapsed() > Duration::from_micros(before[3] * SHARD_BYTES * 3 / 4));
    settled(&cluster, 3 * FILES).await;
    let drained = shards_written(&cluster).await;
    assert_minimal(drained - start, before[3]);

    run(&cluster, "worker throttle move none");
    run(&cluster, "device undrain 4");
    settled_as(&cluster, 3 * FILES, |shards| shards == before).await;
    assert_minimal(shards_written(&cluster).await - drained, before[3]);
    oracle.check(&cluster.client(3)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_silent_node_is_rebuilt_by_the_survivors_and_refilled_when_it_returns() {
    if is_short_run("a_silent_node_is_rebuilt_by_the_survivors_and_refilled_when_it_returns") {
        return;
    }
    let (mut cluster, oracle) = filled(4, "--rebuild-after 3s").await;
    let before = counters(&cluster, 3, "skep_chunks_repaired_total").await;
    cluster.kill(3);
    let rebuilt =
        |status: &Value, shards: &[u64]| status["repair_queue"] == 0 && shards[..3] == [FILES; 3];
    until("the rebuild", || cluster.status(0), rebuilt).await;
    let after = counters(&cluster, 3, "skep_chunks_repaired_total").await;
    assert!(before.iter().zip(&after).all(|(before, after)| after > before), "{after:?}");
    cluster.start_again(3).await;
    settled_as(&cluster, 3 * FILES, |shards| shards[3] > 0).await;
    cluster.kill(2);
    oracle.check(&cluster.client(3)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn two_survivors_of_three_keep_whole_copies_until_the_third_returns() {
    if is_short_run("two_survivors_of_three_keep_whole_copies_until_the_third_returns") {
        return;
    }
    let (mut cluster, oracle) = filled(3, "--rebuild-after 3s").await;
    cluster.kill(2);
    let copied = |status: &Value, _: &[u64]| {
        of_devices(status, "live_bytes")[..2] == [2 * FILES * SHARD_BYTES; 2]
    };
    until("whole copies", || cluster.status(0), copied).await;
    oracle.check(&cluster.client(0)).await;
    cluster.start_again(2).await;
    settled(&cluster, 3 * FILES).await;
    oracle.check(&cluster.client(2)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_node_that_returns_in_time_gets_only_what_it_has_missed() {
    if is_short_run("a_node_that_returns_in_time_gets_only_what_it_has_missed") {
        return;
    }
    let (mut cluster, mut oracle) = filled(4, "").await;
    let before = settled(&cluster, 3 * FILES).await;
    cluster.kill(3);
    until(
        "the silence to count",
        || cluster.status(0),
        |status, _| status["repair_queue"] == before[3],
    )
    .await;
    store(&mut oracle, &cluster.client(0), FILES..FILES + 20, FILE_BYTES).await;
    cluster.start_again(3).await;
    // The counts from before the move add up to the same total, and the status may still show them.
    let after = settled_as(&cluster, 3 * (FILES + 20), |shards| shards[3] > before[3]).await;
    let written = cluster.client(3).counter("skep_device_shards_written_total").await.unwrap();
    assert!(written > 0);
    assert_minimal(written, after[3] - before[3]);
    oracle.check(&cluster.client(3)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn data_follows_weights_profiles_and_zones() {
    if is_short_run("data_follows_weights_profiles_and_zones") {
        return;
    }
    let (cluster, oracle) = filled(4, "--zones 3").await;
    let (before, start) = (settled(&cluster, 3 * FILES).await, shards_written(&cluster).await);
    run(&cluster, "device set-weight 1 1");
    let after = settled_as(&cluster, 3 * FILES, |shards| shards[0] < before[0]).await;
    assert_minimal(shards_written(&cluster).await - start, before[0] - after[0]);
    // A node that is alone in its zone holds one shard of every chunk.
    run(&cluster, "datasource set-profile pydiods1 2+1/zone");
    settled_as(&cluster, 3 * FILES, |shards| shards[1..3] == [FILES; 2]).await;
    let zone = cluster.status(0).unwrap()["nodes"][2]["zone"].as_str().unwrap().to_owned();
    run(&cluster, &format!("node set-zone 4 {zone}"));
    settled_as(&cluster, 3 * FILES, |shards| shards[..2] == [FILES; 2]).await;
    oracle.check(&cluster.client(1)).await;
}
