//! Tests followers that catch up while the writes go on.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use skep_placement::ids::NodeId;

use crate::harness::{
    Cluster, DATA, Node, Settings, has_folder, later, make_folder, put_inline, until,
};

const SNAPSHOT_COMMANDS: u64 = 50;
const SEGMENT_BYTES: u64 = 64 * 1024;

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
    assert_eq!(transfers.begun.load(Ordering::Relaxed), 2, "one offer and one transfer");
    cluster.close().await;
}

/// Waits until the third node has applied all that the first has.
async fn wait_for_third(cluster: &Cluster) {
    let applied = async |node| Some(cluster.node(node).replica(DATA).await?.applied_index);
    let goal = applied(1).await;
    until("the third node catches up", || async { applied(3).await >= goal }).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_returning_voter_needs_no_snapshot_while_the_log_has_room() {
    let settings =
        Settings { snapshot_commands: SNAPSHOT_COMMANDS, kept_entries: 0, ..Settings::default() };
    let mut cluster = Cluster::grown(3, settings).await;
    let term = cluster.node(1).replica(DATA).await.unwrap().term;
    let absent = cluster.kill(NodeId(3)).await;
    write_two_snapshots(&cluster).await;
    cluster.restart(absent).await;
    wait_for_third(&cluster).await;
    // A follower needs seconds to notice the absence, and a busy machine may elect it.
    let has_new_leader = cluster.node(1).replica(DATA).await.unwrap().term > term;
    assert!(cluster.world.transfers.begun.load(Ordering::Relaxed) == 0 || has_new_leader);
    cluster.close().await;
}

/// Writes more than the half of the log that is kept. Returns the next number.
async fn outgrow_log(node: &Node, first: u128) -> u128 {
    let end = first + u128::from(SEGMENT_BYTES * 5 / 4_000);
    for number in first..end {
        put_inline(node, number).await;
    }
    end
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_hung_follower_does_not_fill_the_log() {
    let settings = Settings { log_segment_bytes: SEGMENT_BYTES, ..Settings::default() };
    let cluster = Cluster::grown(3, settings).await;
    let hung = &cluster.world.transfers.hung_node;
    hung.store(3, Ordering::Relaxed);
    futures_util::future::join_all((0..40).map(|number| put_inline(cluster.node(1), number))).await;
    let next = outgrow_log(cluster.node(1), 40).await;
    outgrow_log(cluster.node(1), next).await;
    hung.store(0, Ordering::Relaxed);
    wait_for_third(&cluster).await;
    assert!(has_folder(cluster.node(3), "f0", later()).await.unwrap());
    cluster.close().await;
}

#[cfg(feature = "rocksdb")]
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_second_snapshot_brings_only_new_and_damaged_tables() {
    use std::fs::{self, File};
    use std::os::unix::fs::{FileExt, MetadataExt};

    let settings = Settings { log_segment_bytes: SEGMENT_BYTES, ..Settings::default() };
    let mut cluster = Cluster::grown(2, settings).await;
    let next = outgrow_log(cluster.node(1), 0).await;
    let next = outgrow_log(cluster.node(1), next).await;
    cluster.join().await;
    cluster.settle(3, 3).await;
    wait_for_third(&cluster).await;
    let id = cluster.node(3).replica(DATA).await.unwrap().raft_id;
    let absent = cluster.kill(NodeId(3)).await;
    let replica = absent.folder().join(format!("groups/{DATA}-{id}"));
    let state = || replica.join(fs::read_to_string(replica.join("CURRENT")).unwrap().trim());
    let mut names: Vec<_> =
        fs::read_dir(state()).unwrap().map(|it| it.unwrap().file_name()).collect();
    names.retain(|name| name.to_string_lossy().ends_with(".blob"));
    names.sort();
    // An open file keeps its inode number from being used again.
    let open = |blob: usize| File::options().write(true).open(state().join(&names[blob])).unwrap();
    let before = [0, 1].map(open);
    before[1].write_all_at(b"damage", 100).unwrap();

    let next = outgrow_log(cluster.node(1), next).await;
    cluster.restart(absent).await;
    wait_for_third(&cluster).await;
    let inode = |file: &File| file.metadata().unwrap().ino();
    assert_eq!([0, 1].map(|blob| inode(&open(blob)) == inode(&before[blob])), [true, false]);
    assert!(has_folder(cluster.node(3), &format!("f{}", next - 1), later()).await.unwrap());
    cluster.close().await;
}
