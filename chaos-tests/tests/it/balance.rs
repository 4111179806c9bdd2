//! Replicas and leaders spread over nodes that join, and leave a drained one. No request fails.

use std::collections::BTreeSet;
use std::time::Duration;

use serde_json::{Value, json};
use skep_chaos_tests::client::Outcome;
use skep_chaos_tests::manual_cluster::ManualCluster;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::replica_counts::check_level;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

const LIMIT: Duration = Duration::from_secs(300);

async fn join(cluster: &mut ManualCluster) {
    let index = cluster.configure(false);
    let token = cluster.skep(0, &["join-token"]).into_stdout().unwrap();
    cluster.join(index, token.trim()).into_stdout().unwrap();
    cluster.start(index).await;
}

/// Writes and reads through the first three nodes until the replicas are level and `holds` is true.
async fn work_until(cluster: &ManualCluster, oracle: &mut Oracle, holds: impl Fn(&Value) -> bool) {
    let clients = [0, 1, 2].map(|index| cluster.client(index));
    let mut number = oracle.acknowledged();
    wait_for("level replicas", LIMIT, async || {
        for workspace in ["common-files", "personal-files"] {
            number += 1;
            let path = format!("/{workspace}/{number}");
            assert_eq!(oracle.put(&clients[number % 3], &path, 100).await, Outcome::Acknowledged);
            for client in &clients {
                assert_eq!(client.get(&path).await.unwrap().map(|bytes| bytes.len()), Some(100));
            }
        }
        let status = cluster.status(0)?;
        check_level(&status)?;
        let is_done = status["settled"] == true && holds(&status);
        if is_done { Ok(()) } else { Err(status["groups"].to_string()) }
    })
    .await;
}

/// Returns true if the groups other than the empty parts are level, and have different leaders.
fn are_busy_groups_spread(status: &Value) -> bool {
    let spare = ["personal.5", "personal.6", "personal.7", "personal.8"];
    let groups = status["groups"].as_array().unwrap().iter();
    let busy: Vec<_> = groups.filter(|it| !spare.iter().any(|name| it["name"] == *name)).collect();
    let leaders: BTreeSet<_> = busy.iter().map(|group| group["leader"].as_u64()).collect();
    check_level(&json!({"nodes": status["nodes"], "groups": busy})).is_ok()
        && (busy.len(), leaders.len()) == (6, 6)
}

/// Grows a cluster to `nodes`, and then drains its second node. It has eight datasources, or else
/// eight parts for the homes, of which half are empty.
async fn grow_and_drain(nodes: u16, leading_max: usize, has_parts: bool) {
    let (mut cluster, mut oracle) = (ManualCluster::new(nodes).await, Oracle::default());
    cluster.configure(false);
    cluster.init(0).into_stdout().unwrap();
    cluster.start(0).await;
    if has_parts {
        cluster.skep(0, &["datasource", "spread", "personal", "--yes"]).into_stdout().unwrap();
        for login in ["ana", "ben", "cleo"] {
            cluster.skep(0, &["user", "create", login]).into_stdout().unwrap();
        }
    } else {
        for name in ["d0", "d1", "d2", "d3", "d4", "d5"] {
            cluster.skep(0, &["datasource", "create", name]).into_stdout().unwrap();
        }
    }
    for count in 2..=nodes {
        join(&mut cluster).await;
        if count == 3 {
            work_until(&cluster, &mut oracle, |_| true).await;
        }
    }
    work_until(&cluster, &mut oracle, |status| {
        let groups = status["groups"].as_array().unwrap();
        let led = |node: u16| groups.iter().filter(|group| group["leader"] == node).count();
        (1..=nodes).all(|node| led(node) <= leading_max)
            && (!has_parts || are_busy_groups_spread(status))
    })
    .await;
    cluster.skep(0, &["node", "drain", "2", "--yes"]).into_stdout().unwrap();
    work_until(&cluster, &mut oracle, |status| status["nodes"][1]["state"] != "active").await;
    cluster.kill(1);
    oracle.check(&cluster.client(3)).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replicas_level_out_on_five_nodes_and_leave_a_drained_one() {
    if !is_short_run("replicas_level_out_on_five_nodes_and_leave_a_drained_one") {
        grow_and_drain(5, 3, false).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replicas_level_out_on_twelve_nodes_and_leave_a_drained_one() {
    if !is_short_run("replicas_level_out_on_twelve_nodes_and_leave_a_drained_one") {
        grow_and_drain(12, 2, true).await;
    }
}
