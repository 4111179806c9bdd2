//! Tests that the replicas of a group report equal state checksums at equal log indexes.

use std::collections::{BTreeMap, BTreeSet};

use super::harness::{Cluster, DATA, Settings, later, make_folder, until};

/// Returns the reporting nodes, grouped by log index and checksum.
async fn checksums(cluster: &Cluster) -> BTreeMap<u64, BTreeMap<u32, BTreeSet<u64>>> {
    let mut checksums: BTreeMap<u64, BTreeMap<u32, BTreeSet<u64>>> = BTreeMap::new();
    for node in cluster.nodes.values() {
        for mark in node.replica(DATA).await.expect("every node has a replica").marks {
            checksums
                .entry(mark.index)
                .or_default()
                .entry(mark.checksum)
                .or_default()
                .insert(node.id.0);
        }
    }
    checksums
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn replicas_agree_also_after_a_snapshot() {
    let mut cluster =
        Cluster::begin(Settings { snapshot_commands: 50, kept_entries: 0, ..Settings::default() })
            .await;
    for number in 0..120 {
        make_folder(cluster.node(1), &format!("f{number}"), number, later())
            .await
            .expect("one node is a quorum");
    }
    until("the log is purged behind a snapshot", || async {
        cluster.node(1).replica(DATA).await.is_some_and(|replica| replica.snapshot_index >= 50)
    })
    .await;
    cluster.join().await;
    cluster.join().await;
    cluster.settle(3, 3).await;
    for number in 200..350 {
        make_folder(cluster.node(2), &format!("f{number}"), number, later())
            .await
            .expect("a quorum is there");
    }
    let all = BTreeSet::from([1, 2, 3]);
    until("all replicas report the same checksum", || async {
        checksums(&cluster).await.values().any(|found| found.values().any(|nodes| *nodes == all))
    })
    .await;
    let different = checksums(&cluster)
        .await
        .into_iter()
        .filter(|(_, found)| found.len() > 1)
        .collect::<Vec<_>>();
    assert!(different.is_empty(), "{different:?}");
    cluster.close().await;
}
