//! The leaders of a new cluster spread over its nodes, and no request fails meanwhile.

use std::collections::BTreeSet;

use skep_chaos_tests::client::Outcome;
use skep_chaos_tests::oracle::Oracle;
use skep_chaos_tests::skipped::is_short_run;
use skep_chaos_tests::wait::wait_for;

use super::{LIMIT, rows, start};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn leaders_spread_without_a_failed_request() {
    if is_short_run("leaders_spread_without_a_failed_request") {
        return;
    }
    let (cluster, mut oracle) = (start(3, &[]).await, Oracle::default());
    let clients = cluster.clients();
    wait_for("every node to lead a group", LIMIT, async || {
        for client in clients.iter().cycle().take(12) {
            assert_eq!(oracle.put_next_small(client, "/common-files").await, Outcome::Acknowledged);
        }
        let status = cluster.status(0)?;
        let leaders: BTreeSet<u64> =
            rows(&status, "groups").filter_map(|group| group["leader"].as_u64()).collect();
        if leaders.len() == 3 { Ok(()) } else { Err(status["groups"].to_string()) }
    })
    .await;
    oracle.check(&cluster.client(1)).await;
}
