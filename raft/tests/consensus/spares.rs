//! A sole voter keeps the log that it would need to rebuild its state.

use crate::harness::{Cluster, DATA, Settings, later, make_folder, until};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sole_voter_purges_nothing_that_no_spare_covers() {
    let settings = Settings {
        snapshot_commands: 1,
        kept_entries: 0,
        lacks_spares: true,
        ..Settings::default()
    };
    let cluster = Cluster::begin(settings).await;
    let node = cluster.node(1);
    let status = || async { node.replica(DATA).await.unwrap() };
    let mut kept_bytes = 0;
    // Each snapshot shows that the compaction before it has ended. Later entries are shorter, so
    // they cannot make up for a purged one.
    for (number, length) in [(1, 250), (2, 100), (3, 1)] {
        let before = status().await.last_log_index;
        make_folder(node, &"x".repeat(length), number, later()).await.unwrap();
        until("a snapshot", || async { status().await.snapshot_index > before }).await;
        let log_bytes = status().await.log_bytes;
        assert!(log_bytes > kept_bytes, "the log went from {kept_bytes} to {log_bytes} bytes");
        kept_bytes = log_bytes;
    }
    cluster.close().await;
}
