//! The metadata survives as many lost nodes as the contents do.

use std::time::Duration;

use serde_json::{Value, json};
use skep_chaos_tests::client::{Client, Outcome};
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::skipped::{is_short_run, short_or_long};
use skep_chaos_tests::wait::wait_for;

const LIMIT: Duration = Duration::from_secs(180);

/// Stores an inline, a copied and a coded file in each datasource.
async fn write_files(oracle: &mut Oracle, client: &Client, name: &str) {
    for workspace in ["common-files", "personal-files"] {
        for length in [100, 20_000, 600_000] {
            let path = format!("/{workspace}/{name}-{length}");
            wait_for("a write", LIMIT, async || match oracle.put(client, &path, length).await {
                Outcome::Acknowledged => Ok(()),
                other => Err(format!("{other:?}")),
            })
            .await;
        }
    }
}

async fn wait_for_status(cluster: &Cluster, asked: usize, holds: impl Fn(&Value) -> bool) {
    wait_for("the status", LIMIT, async || {
        let status = cluster.status(asked)?;
        if holds(&status) {
            Ok(())
        } else {
            Err(format!("{} {}", status["can_fail"], status["warnings"]))
        }
    })
    .await;
}

/// Kills each set of nodes in turn, and reads and writes through all the others meanwhile.
async fn lose_in_turn<const LOST: usize>(nodes: usize, sets: &[[usize; LOST]]) {
    let mut cluster = Cluster::start(ClusterOptions::nodes(nodes)).await;
    let (mut oracle, mut down) = (Oracle::default(), Vec::new());
    let margin = |now: usize| json!({"domain": "node", "now": now, "healthy": LOST});
    write_files(&mut oracle, &cluster.client(0), "before").await;
    for (round, lost) in sets.iter().enumerate() {
        for index in std::mem::replace(&mut down, lost.to_vec()) {
            cluster.start_again(index).await;
        }
        wait_for_status(&cluster, 0, |it| it["settled"] == true && it["can_fail"] == margin(LOST))
            .await;
        cluster.kill_nodes(lost);
        let alive: Vec<usize> = (0..nodes).filter(|index| !lost.contains(index)).collect();
        for index in &alive {
            write_files(&mut oracle, &cluster.client(*index), &format!("{round}-{index}")).await;
        }
        oracle.check(&cluster.client(alive[round % alive.len()])).await;
        wait_for_status(&cluster, alive[0], |status| status["can_fail"] == margin(0)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn any_two_of_six_nodes_may_die() {
    let pairs = (0..6).flat_map(|one| (one + 1..6).map(move |other| [one, other]));
    lose_in_turn(6, &pairs.take(short_or_long(1, 15)).collect::<Vec<_>>()).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn three_of_twelve_nodes_may_die() {
    if !is_short_run("three_of_twelve_nodes_may_die") {
        lose_in_turn(12, &[[0, 1, 2], [4, 5, 6], [3, 7, 11]]).await;
    }
}
