//! The commit of a resumable upload restores the redundancy that its parts have lost meanwhile.

use std::time::Duration;

use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use reqwest::{Method, RequestBuilder};
use ring::digest::{SHA256, digest};
use serde_json::{Value, json};
use skep_chaos_tests::client::Client;
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::content::random_bytes;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

const PART: usize = 1 << 20;
const LIMIT: Duration = Duration::from_secs(90);

/// Repeats a request until it succeeds, and returns its JSON if it has any.
pub(crate) async fn accepted(request: RequestBuilder) -> Value {
    wait_for("a request to succeed", LIMIT, async || {
        let answer =
            request.try_clone().unwrap().send().await.map_err(|error| error.to_string())?;
        let (status, text) = (answer.status(), answer.text().await.unwrap_or_default());
        if status.is_success() {
            Ok(serde_json::from_str(&text).unwrap_or_default())
        } else {
            Err(text)
        }
    })
    .await
}

async fn wait_for_placement(client: &Client, state: &str) {
    wait_for(state, LIMIT, async || {
        let pool = accepted(client.request(Method::GET, "/a/skep/cluster/placement/1")).await;
        let first = &pool["groups"][0];
        if first["state"] == state && first["acting"][2].is_u64() {
            Ok(())
        } else {
            Err(first.to_string())
        }
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_commit_rewrites_the_parts_that_a_dead_node_held() {
    if is_short_run("a_commit_rewrites_the_parts_that_a_dead_node_held") {
        return;
    }
    let mut cluster = Cluster::start(ClusterOptions::nodes(3)).await;
    let (client, bytes) = (cluster.client(0), random_bytes(1, 2 * PART));
    wait_for_placement(&client, "clean").await;
    let file = json!({"Path": "common-files/file", "Size": bytes.len(), "PartBytes": PART});
    let opened = accepted(client.request(Method::POST, "/a/skep/uploads").json(&file)).await;
    let url = format!("/a/skep/uploads/{}/common-files/file", opened["Id"].as_str().unwrap());
    let mut chained = vec![0; 32];
    for (number, part) in bytes.chunks(PART).enumerate() {
        chained.extend(digest(&SHA256, part).as_ref());
        chained = digest(&SHA256, &chained).as_ref().to_vec();
        let request = cluster.client(number + 1).request(Method::PUT, &url).body(part.to_vec());
        let request = request.header("x-skep-digest", STANDARD.encode(&chained));
        accepted(request.header("x-skep-part", number)).await;
    }
    cluster.wait_repaired(0, LIMIT).await;

    cluster.kill(2);
    wait_for_placement(&client, "short").await;
    let stored = wait_for("the datasource's counters", LIMIT, async || {
        let stored = cluster.status(0)?["datasources"][0]["stored_bytes"].as_u64();
        stored.filter(|bytes| *bytes > 0).ok_or_else(|| "no quorum".to_owned())
    })
    .await;
    assert!(stored < 2 * bytes.len() as u64, "the parts are still erasure-coded");
    accepted(client.request(Method::POST, &url)).await;

    // The commit must have re-encoded the parts as 1+1. Had they stayed at 2+1 with one node down,
    // the next failure would lose the acknowledged file.
    let chunks = wait_for("the file's chunks", LIMIT, async || {
        cluster.skep(0, &["debug", "chunk", "--path", "common-files/file"]).into_stdout()
    })
    .await;
    assert!(chunks.contains("in code 1+1") && !chunks.contains("in code 2+1"), "{chunks}");
    let read = wait_for("the file", LIMIT, async || client.get("/common-files/file").await).await;
    assert!(read == Some(bytes));
}
