//! Tests transfers of leadership: the requests in flight, and a successor that has lost entries.

use std::cell::Cell;
use std::path::Path;
use std::process::Command;

use futures_util::future::{join, join_all};
use skep_placement::ids::NodeId;
use skep_raft::consensus::limits::READ_ID_ATTEMPT;
use skep_raft::options::Peers as _;
use skep_raft::wire::raft::v1::HandOverRequest;
use skep_raft::wire::raft::v1::metadata_client::MetadataClient;
use tokio::time::Instant;

use crate::envelope;
use crate::harness::{Cluster, DATA, Node, Settings, has_folder, later, make_folder, until};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn reads_do_not_wait_for_a_timeout_during_a_transfer() {
    let cluster = Cluster::grown(3, Settings::default()).await;
    let (transfers, stalled) = (Cell::new(0), Cell::new(0));
    let read = async |node: &Node| {
        while transfers.get() < 40 {
            let asked = Instant::now();
            has_folder(node, "any", later()).await.expect("a read");
            stalled.set(stalled.get() + u32::from(asked.elapsed() >= READ_ID_ATTEMPT));
        }
    };
    let transfer = async {
        for _ in 0..40 {
            let leader = cluster.leader(DATA).await;
            let next = NodeId(leader.0 % 3 + 1);
            let mut client = MetadataClient::new(cluster.peers(next).channel(leader).unwrap());
            let request = HandOverRequest { envelope: Some(envelope(next, DATA)), node: next.0 };
            client.hand_over(request).await.expect("the leader answers");
            for node in cluster.nodes.values() {
                has_folder(node, "any", later()).await.expect("a read");
            }
            transfers.set(transfers.get() + 1);
        }
    };
    join(join_all(cluster.nodes.values().map(read)), transfer).await;
    // A busy machine can hold up the read of each node once.
    assert!(stalled.get() <= 3, "{} reads stalled", stalled.get());
    cluster.close().await;
}

/// Makes a folder an exact copy of another.
fn replace_folder(folder: &Path, by: &Path) {
    std::fs::remove_dir_all(folder).expect("the folder is ours");
    let copied = Command::new("cp").arg("-a").arg(by).arg(folder).status().expect("cp exists");
    assert!(copied.success(), "the copy failed");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_follower_that_has_lost_the_end_of_its_log_catches_up() {
    let mut cluster = Cluster::grown(3, Settings::default()).await;
    let (leader, older) = (cluster.leader(DATA).await, tempfile::tempdir().unwrap());
    let follower = NodeId(leader.0 % 3 + 1);
    let stopped = cluster.kill(follower).await;
    replace_folder(older.path(), stopped.folder());
    cluster.restart(stopped).await;
    for number in 1..10 {
        let name = format!("folder-{number}");
        make_folder(cluster.node(leader.0), &name, number, later()).await.expect("a write");
    }
    let has_caught_up = async |cluster: &Cluster| {
        let applied =
            async |node: NodeId| Some(cluster.node(node.0).replica(DATA).await?.applied_index);
        let wanted = applied(leader).await;
        until("the follower catches up", || async { applied(follower).await >= wanted }).await;
    };
    has_caught_up(&cluster).await;
    let warnings = async |cluster: &Cluster| {
        cluster.node(leader.0).metadata.replicas().await.remove(0).warnings.concat()
    };
    assert_eq!(warnings(&cluster).await, "", "a restart forgets nothing");

    let stopped = cluster.kill(follower).await;
    replace_folder(stopped.folder(), older.path());
    cluster.restart(stopped).await;
    has_caught_up(&cluster).await;
    assert!(warnings(&cluster).await.contains(&format!("node {follower} had forgotten")));
    cluster.close().await;
}
