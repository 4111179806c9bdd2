//! Tests elections among nodes whose syncs take most of a leader's lease.

use std::process::Command;

use crate::harness::{Cluster, DATA, Settings, later, make_folder};

/// The variable that holds the time of a sync, in the process that runs the cluster.
const SYNC_MS: &str = "SKEP_TEST_SYNC_MS";

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_disks_elect_a_leader_that_serves() {
    // A failpoint would slow down all tests of this process.
    let Ok(sync_ms) = std::env::var(SYNC_MS) else {
        let mut alone = Command::new(std::env::current_exe().unwrap());
        alone.arg("slow_disks_elect_a_leader_that_serves").env(SYNC_MS, "200");
        let output = alone.output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
        return;
    };
    let mut cluster = Cluster::grown(3, Settings::default()).await;
    fail::cfg("log-before-sync", &format!("sleep({sync_ms})")).unwrap();
    let leader = cluster.leader(DATA).await;
    cluster.kill(leader).await;
    let survivor = cluster.node(leader.0 % 3 + 1);
    for number in 0..3 {
        make_folder(survivor, &format!("f{number}"), number, later()).await.expect("a write");
    }
    fail::remove("log-before-sync");
    cluster.close().await;
}
