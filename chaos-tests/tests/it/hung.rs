//! A hung node keeps its connections open but never responds. Reads and writes through the other
//! nodes must succeed in time, and the node must not serve stale data once it resumes.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use skep_chaos_tests::client::{Client, Outcome};
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::content::random_bytes;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::timed::{PROMISED, SLACK};
use skep_chaos_tests::wait::wait_for;

/// Requests of each worker before and while the node hangs.
const REQUESTS: usize = 15;
const LIMIT: Duration = Duration::from_secs(60);
/// A length that is erasure-coded, so that every read needs two nodes.
const LENGTH: usize = 300_000;

/// Alternates writes and reads until stopped, and checks the latency of each request.
async fn work(
    client: Client,
    worker: usize,
    ending: Arc<AtomicBool>,
    done: Arc<AtomicUsize>,
) -> Result<Duration, String> {
    let mut slowest = Duration::ZERO;
    for number in 0.. {
        if ending.load(Ordering::Relaxed) {
            break;
        }
        let started = Instant::now();
        let seed = u64::try_from(worker * 1_000_000 + number).unwrap();
        let path = format!("/common-files/hung-{worker}-{number}.bin");
        match number % 2 {
            0 => match client.put(&path, random_bytes(seed, LENGTH)).await {
                Outcome::Acknowledged => {}
                other => {
                    return Err(format!(
                        "write {number} of worker {worker} after {:?}: {other:?}",
                        started.elapsed()
                    ));
                }
            },
            _read => {
                let known = number % 8;
                let read = client.get(&format!("/common-files/known-{known}.bin")).await;
                if read.as_ref().map(Option::as_ref)
                    != Ok(Some(&random_bytes(u64::try_from(known).unwrap(), LENGTH)))
                {
                    let read = read.map(|bytes| bytes.map(|bytes| bytes.len()));
                    return Err(format!(
                        "read {number} of worker {worker} after {:?}: {read:?}",
                        started.elapsed()
                    ));
                }
            }
        }
        let took = started.elapsed();
        if took > PROMISED + SLACK {
            return Err(format!("request {number} of worker {worker} took {took:?}"));
        }
        slowest = slowest.max(took);
        done.fetch_add(1, Ordering::Relaxed);
    }
    Ok(slowest)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hung_node_does_not_block_requests() {
    if is_short_run("a_hung_node_does_not_block_requests") {
        return;
    }
    hang_voters(3).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hung_node_does_not_block_a_gateway_without_a_replica() {
    if !is_short_run("a_hung_node_does_not_block_a_gateway_without_a_replica") {
        hang_voters(4).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn voters_with_slow_disks_elect_a_leader() {
    if is_short_run("voters_with_slow_disks_elect_a_leader") {
        return;
    }
    let mut cluster = Cluster::start(ClusterOptions::nodes(3)).await;
    cluster.kill_nodes(&[0, 1, 2]);
    for index in [1, 2] {
        cluster.start_armed(index, "log-slow-sync:800");
    }
    cluster.wait_node_ready(1).await;
    wait_for("the status names the setting", LIMIT, async || {
        let warnings = cluster.status(1)?["warnings"].to_string();
        // Only the log is slow here, so it must not be idle.
        cluster.client(1).put("/common-files/slow.bin", random_bytes(1, 100)).await;
        warnings.contains("election_ms_max").then_some(()).ok_or(warnings)
    })
    .await;
    let (ready, why) = cluster.client(1).open("/readyz").await.unwrap();
    assert!(ready.is_success(), "all disks are equally slow: {why}");
}

/// Suspends voters, which are the first three nodes, while clients use the other nodes.
async fn hang_voters(nodes: usize) {
    let cluster = Cluster::start(ClusterOptions::nodes(nodes)).await;
    for known in 0..8 {
        let bytes = random_bytes(known, LENGTH);
        assert_eq!(
            cluster.client(0).put(&format!("/common-files/known-{known}.bin"), bytes).await,
            Outcome::Acknowledged
        );
    }
    // Suspend a follower first, then the leader. On a busy machine the leader can change at any
    // time, so look it up in each round.
    for (round, offset) in [1, 0].into_iter().enumerate() {
        let leads = wait_for("a leader", LIMIT, async || {
            cluster.leader(0, "pydiods1").ok_or_else(|| "none".to_owned())
        })
        .await;
        let hung = (leads + offset) % 3;
        let others: Vec<usize> = (0..nodes).rev().filter(|index| *index != hung).collect();
        let (ending, done) = (Arc::new(AtomicBool::new(false)), Arc::new(AtomicUsize::new(0)));
        let workers: Vec<_> = (0..4)
            .map(|worker| {
                let client = cluster.client(others[worker % 2]);
                tokio::spawn(work(
                    client,
                    10 * round + worker,
                    Arc::clone(&ending),
                    Arc::clone(&done),
                ))
            })
            .collect();
        let reached = async |count: usize| {
            wait_for("the requests to resume", LIMIT, async || {
                match done.load(Ordering::Relaxed) {
                    now if now >= count
                        || workers.iter().any(tokio::task::JoinHandle::is_finished) =>
                    {
                        Ok(())
                    }
                    now => Err(format!("{now} of {count}")),
                }
            })
            .await;
        };
        reached(4 * REQUESTS).await;
        cluster.freeze(hung);
        reached(done.load(Ordering::Relaxed) + 4 * REQUESTS).await;
        let mut oracle = Oracle::from_seed(u64::try_from(round).unwrap() * 1_000);
        let written = oracle
            .put(&cluster.client(others[0]), "/common-files/while-it-hung.txt", 100 + round)
            .await;
        assert_eq!(written, Outcome::Acknowledged, "round {round}");
        cluster.thaw(hung);
        // The node may reject reads for a while, but must then return the write that it missed.
        oracle.check(&cluster.client(hung)).await;
        ending.store(true, Ordering::Relaxed);
        for worker in workers {
            let slowest = worker.await.unwrap();
            assert!(slowest.is_ok(), "node {hung} hung in round {round}: {slowest:?}");
        }
        cluster.wait_repaired(hung, LIMIT).await;
    }
}
