//! Counts the calls and connections between nodes that requests cause.

use futures_util::future::join_all;
use skep_chaos_tests::client::Outcome;
use skep_chaos_tests::cluster::{Cluster, ClusterOptions};
use skep_chaos_tests::content::random_bytes;

const CLIENTS: u64 = 64;
const BURSTS: u64 = 8;

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn bursts_of_small_uploads_share_rounds_and_connections() {
    let cluster = Cluster::start(ClusterOptions::nodes(3)).await;
    let client = cluster.client(0);
    let put = async |number: u64| {
        let path = format!("/common-files/{number}.bin");
        assert_eq!(client.put(&path, random_bytes(1, 16 << 10)).await, Outcome::Acknowledged);
    };
    let calls = async |kind: &str| {
        client.counter_of("skep_peer_calls_total", &format!("kind=\"{kind}\"")).await.unwrap()
    };
    let uploads = CLIENTS * BURSTS;
    put(uploads).await;
    let rounds_before = calls("standings").await;
    for burst in 0..BURSTS {
        join_all((0..CLIENTS).map(|number| put(burst * CLIENTS + number))).await;
    }
    let rounds = calls("standings").await - rounds_before;
    assert!((1..2 * uploads).contains(&rounds), "{rounds} calls of read rounds");
    assert!(calls("shard").await >= uploads, "each upload has a copy on another node");
    // Each client, and the pings, need at most one connection to each of the two peers.
    let opened = client.counter("skep_shard_connections_opened_total").await.unwrap();
    assert!((2..=2 * (CLIENTS + 1)).contains(&opened), "{opened} handshakes");
}
