//! Tests elections among nodes whose syncs take most of a leader's lease.

use std::process::Command;
use std::time::Duration;

use skep_raft::wire::raft::v1::ElectionReason;

use crate::harness::{Cluster, DATA, Settings, later, make_folder};

/// The variable that holds the time of a sync, in the process that runs the cluster.
const SYNC_MS: &str = "SKEP_TEST_SYNC_MS";

/// Runs a test in a process of its own, because a failpoint would slow down all tests of this one.
/// Returns the time of a sync only in that process.
fn alone(test: &str, sync_ms: &str) -> Option<String> {
    if let Ok(sync_ms) = std::env::var(SYNC_MS) {
        return Some(sync_ms);
    }
    let mut alone = Command::new(std::env::current_exe().expect("the test has a program"));
    let output = alone.arg(test).env(SYNC_MS, sync_ms).output().expect("it runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));
    None
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_disks_hand_over_in_one_term() {
    let Some(sync_ms) = alone("slow_disks_hand_over_in_one_term", "400") else { return };
    // A busy machine can stall this process for the usual lease, which also ends a term.
    let settings = Settings { heartbeat: Duration::from_millis(100), ..Settings::default() };
    let cluster = Cluster::grown(3, settings).await;
    fail::cfg("log-before-sync", &format!("sleep({sync_ms})")).unwrap();
    for number in 0..2 {
        make_folder(cluster.node(1), &format!("f{number}"), number, later()).await.unwrap();
    }
    let leader = cluster.node(cluster.leader(DATA).await.0);
    let before = leader.replica(DATA).await.unwrap().term;
    let write = make_folder(leader, "during", 8, later());
    tokio::join!(write, leader.metadata.drain()).0.expect("a write");
    make_folder(leader, "after", 9, later()).await.expect("a write");
    let successor = cluster.node(cluster.leader(DATA).await.0).replica(DATA).await.unwrap();
    assert_eq!(
        (successor.term, successor.election_reason()),
        (before + 1, ElectionReason::Shutdown)
    );
    fail::remove("log-before-sync");
    cluster.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn slow_disks_elect_a_leader_that_serves() {
    let Some(sync_ms) = alone("slow_disks_elect_a_leader_that_serves", "200") else { return };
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
