//! When a node is permanently gone, `skep status` counts its missing shards. Once it is declared
//! lost, they are rebuilt on the other nodes.

use std::time::Duration;

use skep_chaos_tests::client::{Client, Outcome};
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::content::random_bytes;
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

/// How long the cluster may take to notice that a node is silent.
const NOTICED_WITHIN: Duration = Duration::from_secs(30);
/// How long the cluster may take to adapt to a membership change.
const FOLLOWED_WITHIN: Duration = Duration::from_secs(90);
const FILES: usize = 24;

async fn store(oracle: &mut Oracle, client: &Client) {
    for _ in 0..FILES {
        wait_for("a write", FOLLOWED_WITHIN, async || {
            match oracle.put_next(client, "/common-files").await {
                Outcome::Acknowledged => Ok(()),
                other => Err(format!("{other:?}")),
            }
        })
        .await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn shards_of_a_lost_node_are_counted_and_rebuilt() {
    if is_short_run("shards_of_a_lost_node_are_counted_and_rebuilt") {
        return;
    }
    let mut cluster = Cluster::start(ClusterOptions::nodes(4)).await;
    let mut oracle = Oracle::default();
    store(&mut oracle, &cluster.client(0)).await;
    cluster.wait_repaired(0, FOLLOWED_WITHIN).await;
    let refused = cluster.skep(0, &["node", "lost", "n4", "--yes"]);
    assert!(
        !refused.is_success && refused.err.contains("answers"),
        "a live node cannot be declared lost: {refused:?}"
    );

    cluster.kill(3);
    wait_for("its shards to be counted", NOTICED_WITHIN, async || {
        match cluster.status(0)?["repair_queue"].as_u64() {
            Some(0) | None => Err("nothing waits for repair".to_owned()),
            Some(_) => Ok(()),
        }
    })
    .await;
    cluster.skep(0, &["node", "lost", "n4"]).into_stdout().unwrap();
    assert_eq!(
        cluster.status(0).unwrap()["nodes"].as_array().unwrap().len(),
        4,
        "without --yes nothing is changed"
    );
    cluster.skep(0, &["node", "lost", "n4", "--yes"]).into_stdout().unwrap();
    cluster.wait_repaired(0, FOLLOWED_WITHIN).await;

    cluster.kill(2);
    for index in 0..2 {
        oracle.check(&cluster.client(index)).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_survivor_of_two_nodes_accepts_writes_after_recovery() {
    if is_short_run("the_survivor_of_two_nodes_accepts_writes_after_recovery") {
        return;
    }
    let mut cluster = ManualCluster::new(2).await;
    let (left, lost) = (cluster.configure(false), cluster.configure(false));
    cluster.init(left).into_stdout().unwrap();
    cluster.start(left).await;
    let token = cluster.skep(left, &["join-token"]).into_stdout().unwrap();
    cluster.join(lost, token.trim()).into_stdout().unwrap();
    cluster.start(lost).await;
    wait_for("two nodes to vote", FOLLOWED_WITHIN, async || {
        let status = cluster.status(left)?;
        let voters = |group: &serde_json::Value| group["voters"].as_array().map_or(0, Vec::len);
        let grown = status["groups"]
            .as_array()
            .is_some_and(|groups| groups.iter().all(|group| voters(group) == 2));
        let follows = status["pools"]
            .as_array()
            .is_some_and(|pools| pools.iter().all(|pool| pool["code"] == "1+1"));
        if grown && follows { Ok(()) } else { Err(status.to_string()) }
    })
    .await;

    cluster.kill(lost);
    for group in ["system", "pydiods1", "personal"] {
        wait_for("the group to resume", FOLLOWED_WITHIN, async || {
            cluster.skep(left, &["recover", "--group", group, "--yes"]).into_stdout()
        })
        .await;
    }
    let output = wait_for("the node to be declared lost", FOLLOWED_WITHIN, async || {
        cluster.skep(left, &["node", "lost", "2", "--yes"]).into_stdout()
    })
    .await;
    assert!(output.contains("declared lost"), "{output}");
    let client = cluster.client(left);
    wait_for("a file to be stored on one node", FOLLOWED_WITHIN, async || {
        match client.put("/common-files/alone", random_bytes(1, 300_000)).await {
            Outcome::Acknowledged => Ok(()),
            other => Err(format!("{other:?}")),
        }
    })
    .await;
}
