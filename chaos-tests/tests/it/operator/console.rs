//! The details that the console shows about nodes, groups and data that is moving.

use std::time::{SystemTime, UNIX_EPOCH};

use reqwest::Method;
use serde_json::{Value, json};
use skep_chaos_tests::client::Client;
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

use super::{LIMIT, fill, refused, rows, run, until};

async fn get(client: &Client, token: &str, path: &str) -> Value {
    wait_for(path, LIMIT, async || match client.rest(token, Method::GET, path, None).await? {
        (status, body) if status.is_success() => Ok(body),
        (_, body) => Err(body.to_string()),
    })
    .await
}

/// Checks that the placement groups add up to the datasource while `drained` waits to be emptied.
async fn check_placement(client: &Client, status: &Value, drained: &[Value]) {
    let token = wait_for("a token", LIMIT, async || client.token().await).await;
    let mut groups = Vec::new();
    for group in 0..status["pools"][0]["placement_groups"].as_u64().unwrap() {
        groups.push(get(client, &token, &format!("/a/skep/cluster/placement/1/{group}")).await);
    }
    let sum = |field| groups.iter().map(|group| group[field].as_u64().unwrap()).sum::<u64>();
    assert_eq!(sum("chunks"), status["datasources"][0]["chunks"]);
    assert!(sum("bytes") >= 24 * 200_000 && sum("queued_chunks") > 0 && sum("queued_bytes") > 0);
    let mut earlier = groups.iter().flat_map(|group| rows(group, "earlier_devices"));
    assert!(earlier.any(|device| drained.contains(&device["id"])));
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_status_follows_a_node_from_its_drain_until_it_is_forgotten() {
    if is_short_run("the_status_follows_a_node_from_its_drain_until_it_is_forgotten") {
        return;
    }
    let mut cluster = Cluster::start(ClusterOptions::nodes(4)).await;
    fill(&cluster).await;
    let status = until(&cluster, 1, "all nodes", |now| rows(now, "setups").len() == 4).await;
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap().as_secs();
    for (node, setup) in rows(&status, "nodes").iter().zip(rows(&status, "setups")) {
        assert!(node["certificate_expires_at"].as_u64() > Some(now + 30 * 86_400), "{node}");
        assert_eq!(setup["node"], node["id"]);
        assert_eq!(setup["rpc_listen"], node["rpc"]);
    }
    let is_webdav = |row: &&Value| row["name"] == "webdav" && row["node"] == 1;
    let webdav = rows(&status, "protocols").iter().find(is_webdav).unwrap();
    assert!(webdav["requests"].as_u64() >= Some(24), "{webdav}");

    run(&cluster, 0, "worker throttle move 1KiB").await;
    wait_for("an estimate in minutes", LIMIT, async || {
        let said = run(&cluster, 0, "node drain n4 --dry-run").await;
        if said.contains("minutes") { Ok(()) } else { Err(said) }
    })
    .await;
    run(&cluster, 0, "node drain n4").await;
    let devices = rows(&status, "devices").iter().filter(|device| device["node"] == 4);
    let drained: Vec<_> = devices.map(|device| device["id"].clone()).collect();
    let is_moving = |now: &Value| !rows(&now["transfers"], "targets").is_empty();
    let status = until(&cluster, 1, "a transfer", is_moving).await;
    assert!(rows(&status["transfers"], "sources").iter().all(|id| drained.contains(id)));
    assert!(!rows(&status["transfers"], "targets").iter().any(|id| drained.contains(id)));
    check_placement(&cluster.client(0), &status, &drained).await;

    run(&cluster, 0, "worker throttle move none").await;
    until(&cluster, 1, "the end", |now| now["settled"] == true && !is_moving(now)).await;
    refused(&cluster, 0, "node forget n4", "only a removed node").await;
    cluster.kill(3);
    until(&cluster, 0, "silent protocols", |now| now["protocols"][15]["state"] == "silent").await;
    run(&cluster, 0, "node remove n4 --yes").await;
    until(&cluster, 1, "the removal", |now| now["removed_nodes"] == json!(["n4"])).await;
    run(&cluster, 0, "node forget n4").await;
    until(&cluster, 1, "an empty list and the groups' details", |now| {
        let is_described = |group: &Value| {
            let is_counted = |field| group[field].as_u64() > Some(0);
            group["election_reason"].is_string() && is_counted("committed")
        };
        now["removed_nodes"] == json!([]) && rows(now, "groups").iter().all(is_described)
    })
    .await;
}
