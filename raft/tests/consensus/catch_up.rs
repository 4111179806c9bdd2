//! Tests a follower whose snapshot is on its way while the writes go on.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use crate::harness::{Cluster, DATA, Settings, later, make_folder, until};

const SNAPSHOT_COMMANDS: u64 = 50;

/// Writes until the first node has taken two more snapshots, and so has had its turn to purge.
async fn write_two_snapshots(cluster: &Cluster) {
    let status = async || cluster.node(1).replica(DATA).await.expect("it has a replica");
    for _ in 0..2 {
        let first = status().await.applied_index + 1;
        for offset in 0..SNAPSHOT_COMMANDS {
            let number = first * SNAPSHOT_COMMANDS + offset;
            let name = format!("f{number}");
            make_folder(cluster.node(1), &name, number.into(), later()).await.expect("a write");
        }
        until("a snapshot is taken", || async { status().await.snapshot_index >= first }).await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn one_snapshot_is_enough_however_long_it_takes() {
    let settings =
        Settings { snapshot_commands: SNAPSHOT_COMMANDS, kept_entries: 0, ..Settings::default() };
    let mut cluster = Cluster::begin(settings).await;
    write_two_snapshots(&cluster).await;
    let transfers = Arc::clone(&cluster.world.transfers);
    let held = transfers.gate.lock().await;
    cluster.join().await;
    until("a transfer begins", || async { transfers.begun.load(Ordering::Relaxed) > 0 }).await;
    write_two_snapshots(&cluster).await;
    drop(held);
    cluster.settle(2, 2).await;
    assert_eq!(transfers.begun.load(Ordering::Relaxed), 1);
    cluster.close().await;
}
