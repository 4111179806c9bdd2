//! Every node searches and follows a group, although only some have its index or a replica of it.

use std::time::Duration;

use reqwest::Method;
use serde_json::{Value, json};
use skep_chaos_tests::client::Client;
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

use crate::resumable::accepted;

const LIMIT: Duration = Duration::from_secs(120);

/// The files in the order of their ranks, which alternates between two groups.
const FILES: [&str; 3] =
    ["common-files/propolis.txt", "personal-files/newer.txt", "common-files/older.txt"];

pub(crate) async fn every_node_merges_the_indexes_of_two_groups(cluster: &Cluster) {
    for (path, mtime) in FILES.into_iter().zip(["1000", "3000", "2000"]) {
        let put = cluster.client(0).request(Method::PUT, &format!("/dav/{path}"));
        accepted(put.header("x-oc-mtime", mtime).body("some propolis")).await;
    }
    for client in cluster.clients() {
        finds_all(&client).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_voter_stands_in_until_the_holders_are_back() {
    if is_short_run("a_voter_stands_in_until_the_holders_are_back") {
        return;
    }
    let mut cluster = Cluster::start(ClusterOptions::nodes(6)).await;
    every_node_merges_the_indexes_of_two_groups(&cluster).await;
    for client in cluster.clients() {
        streams_changes(&client).await;
    }
    let holders = two_holders(&cluster).await;
    let survivor = cluster.client((0..6).find(|node| !holders.contains(node)).unwrap());
    for &holder in &holders {
        cluster.kill(holder);
        finds_all(&survivor).await;
    }
    assert!(nodes_with_index(&cluster).len() > 2);
    for &holder in &holders {
        cluster.start_again(holder).await;
    }
    two_holders(&cluster).await;
    finds_all(&survivor).await;
}

async fn finds_all(client: &Client) {
    let query = json!({"Query": {"FreeString": "propolis"}, "WithPassages": true});
    let found = wait_for("a complete search", LIMIT, async || {
        let sent = client.request(Method::POST, "/a/search/nodes").json(&query).send().await;
        let found: Value = sent.expect("the node listens").json().await.expect("it sends JSON");
        if found["Incomplete"] == false { Ok(found) } else { Err(found.to_string()) }
    })
    .await;
    assert_eq!(found["Total"], FILES.len(), "{found}");
    for (rank, path) in FILES.into_iter().enumerate() {
        assert_eq!(found["Results"][rank]["Path"], path, "{found}");
        assert_eq!(found["Passages"][rank], json!(["some ", "propolis", ""]), "{found}");
    }
}

/// Each change is made after the one before has arrived, so the stream has to be woken for it.
async fn streams_changes(client: &Client) {
    let open = client.request(Method::GET, "/a/changes?workspace=common-files");
    let open = open.header("accept", "text/event-stream").timeout(LIMIT);
    let (mut stream, mut heard) = (open.send().await.expect("the node listens"), String::new());
    for number in 0..3 {
        let path = format!("common-files/streamed-{number}");
        accepted(
            client.request(Method::PUT, &format!("/dav/{path}")).body(client.base().to_owned()),
        )
        .await;
        while !heard.contains(&path) {
            let chunk = stream.chunk().await.expect("it comes in time").expect("it stays open");
            heard.push_str(&String::from_utf8_lossy(&chunk));
        }
    }
}

async fn two_holders(cluster: &Cluster) -> Vec<usize> {
    wait_for("exactly two copies of the index", LIMIT, async || {
        let nodes = nodes_with_index(cluster);
        if nodes.len() == 2 { Ok(nodes) } else { Err(format!("it is on {nodes:?}")) }
    })
    .await
}

fn nodes_with_index(cluster: &Cluster) -> Vec<usize> {
    let nodes = &cluster.file.nodes;
    let has_index =
        |node: &usize| nodes[*node].config.with_file_name("node").join("search/1").exists();
    (0..nodes.len()).filter(has_index).collect()
}
