//! Hostile clients on all nodes, while nodes are killed, paused and restarted: no acknowledged byte
//! may be lost or wrong.
//!
//! It runs briefly, and for 45 minutes with `--long`. `SKEP_HOSTILE_SECONDS` sets another time,
//! and `SKEP_SEED` repeats a run.

use std::time::{Duration, Instant};

use rand::rngs::StdRng;
use rand::{RngExt, SeedableRng};
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::hostile::HostileClient;
use skep_chaos_tests::skipped::is_long_run;

const CLIENTS: usize = 6;
const SECONDS: u64 = 40;
const SECONDS_LONG: u64 = 45 * 60;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn hostile_clients_lose_nothing() {
    let seed = number("SKEP_SEED").unwrap_or_else(rand::random);
    let usual = if is_long_run() { SECONDS_LONG } else { SECONDS };
    let time = Duration::from_secs(number("SKEP_HOSTILE_SECONDS").unwrap_or(usual));
    println!("SKEP_SEED={seed} repeats this run");
    let mut cluster = start_collecting_cluster().await;
    // A pause between requests lets a long run share the machine with other work.
    let pause = Duration::from_millis(number("SKEP_HOSTILE_PAUSE_MS").unwrap_or(0));
    let until = Instant::now() + time;
    let mut running = Vec::new();
    for index in 0..CLIENTS {
        let mut hostile = HostileClient::new(cluster.clients(), seed, index).await;
        running.push(tokio::spawn(async move {
            hostile.run(until, pause).await;
            hostile
        }));
    }
    disturb(&mut cluster, seed, until).await;
    let mut clients = Vec::new();
    for task in running {
        clients.push(task.await.expect("no client read wrong data"));
    }
    let mut wrong = Vec::new();
    for (index, hostile) in clients.iter().enumerate() {
        println!("client {index}: {:?}, {} files", hostile.tally, hostile.files());
        for client in cluster.clients() {
            wrong.extend(hostile.check(&client).await.err().unwrap_or_default());
        }
    }
    assert!(
        wrong.is_empty(),
        "SKEP_SEED={seed}: {} files are not as acknowledged:\n{}",
        wrong.len(),
        wrong.join("\n")
    );
    let acknowledged: u64 = clients.iter().map(|hostile| hostile.tally.acknowledged).sum();
    assert!(
        acknowledged > time.as_secs() / (1 + pause.as_secs()),
        "only {acknowledged} uploads were acknowledged in {time:?}, too few for a useful test"
    );
}

/// Starts a cluster that prunes, collects and sweeps within seconds, so that everything that
/// deletes bytes runs during the test.
async fn start_collecting_cluster() -> Cluster {
    let arguments = ["--collect-after", "2s"].map(str::to_owned).into();
    let cluster = Cluster::start(ClusterOptions { arguments, ..ClusterOptions::nodes(3) }).await;
    let policy = serde_json::json!({
        "Name": "Brief",
        "KeepPeriods": [{"IntervalStart": "0", "MaxNumber": 0}],
        "NodeDeletedStrategy": "KeepNone",
        "KeepAllSeconds": "20",
    });
    let request = cluster.client(0).request(reqwest::Method::POST, "/a/config/versioning/brief");
    request.json(&policy).send().await.unwrap().error_for_status().unwrap();
    for (datasource, workspace) in [("pydiods1", "common-files"), ("personal", "personal-files")] {
        let set =
            ["datasource", "set", datasource, "--history", "20s", "--policy", "brief", "--yes"];
        cluster.skep(0, &set).into_stdout().unwrap();
        cluster
            .skep(0, &["workspace", "set", workspace, "--skip-recycle", "true"])
            .into_stdout()
            .unwrap();
    }
    cluster
}

fn number(variable: &str) -> Option<u64> {
    std::env::var(variable).ok()?.parse().ok()
}

/// Kills, pauses and restarts one node at a time. All nodes are running when it returns.
async fn disturb(cluster: &mut Cluster, seed: u64, until: Instant) {
    let mut random = StdRng::seed_from_u64(seed);
    let rest = |random: &mut StdRng, most: u64| {
        tokio::time::sleep(Duration::from_millis(random.random_range(500..most)))
    };
    while Instant::now() < until {
        rest(&mut random, 6_000).await;
        let index = random.random_range(0..3);
        match random.random_range(0..3) {
            0 => {
                cluster.freeze(index);
                rest(&mut random, 5_000).await;
                cluster.thaw(index);
            }
            1 => {
                cluster.kill(index);
                rest(&mut random, 5_000).await;
                cluster.start_again(index).await;
            }
            _ => {
                cluster.stop(index).await;
                cluster.start_again(index).await;
            }
        }
    }
}
