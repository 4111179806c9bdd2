//! Tests the status that a leader reports about its group.

use skep_raft::wire::raft::v1::{ElectionReason, ReplicaStatus};

use crate::harness::{Cluster, DATA, Settings, later, make_folder, until};

async fn leader_reports(cluster: &Cluster, what: &str, is: impl Fn(&ReplicaStatus) -> bool) {
    until(what, || async {
        let leader = cluster.node(cluster.leader(DATA).await.0);
        leader.replica(DATA).await.is_some_and(|status| is(&status))
    })
    .await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_says_why_it_was_elected_and_how_long_a_member_lags() {
    let mut cluster = Cluster::grown(3, Settings::default()).await;
    let is_reason = |reason| move |status: &ReplicaStatus| status.election_reason() == reason;
    cluster.node(cluster.leader(DATA).await.0).metadata.drain().await;
    leader_reports(&cluster, "a transfer", is_reason(ElectionReason::Shutdown)).await;
    leader_reports(&cluster, "no lag", |now| now.lags.iter().all(|lag| lag.lag_ms == 0)).await;

    let leader = cluster.leader(DATA).await;
    cluster.kill(leader).await;
    leader_reports(&cluster, "an election", is_reason(ElectionReason::Timeout)).await;
    leader_reports(&cluster, "one member to lag", |now| {
        now.lags.iter().filter(|lag| lag.lag_ms > 0).map(|lag| lag.lag_ms >= 500).eq([true])
    })
    .await;
    cluster.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn the_log_grows_until_a_snapshot_is_taken() {
    let settings = Settings { snapshot_commands: 60, kept_entries: 0, ..Settings::default() };
    let cluster = Cluster::begin(settings).await;
    let node = cluster.node(1);
    let write = async |numbers: std::ops::Range<u128>| {
        for number in numbers {
            make_folder(node, &format!("f{number}"), number, later()).await.expect("a write");
        }
        node.replica(DATA).await.expect("the node has a replica")
    };
    let (first, second) = (write(1..2).await, write(2..40).await);
    assert_eq!(second.election_reason(), ElectionReason::OnlyVoter, "the node is alone");
    assert!(second.commit_index > first.commit_index, "{second:?}");
    assert!(second.log_bytes > first.log_bytes, "{second:?}");
    assert_eq!(second.snapshot_age_seconds, None, "no snapshot is due yet");
    write(40..62).await;
    leader_reports(&cluster, "a snapshot and a purge", |now| {
        now.snapshot_age_seconds.is_some() && now.log_bytes < second.log_bytes
    })
    .await;
    cluster.close().await;
}
