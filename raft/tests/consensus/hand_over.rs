//! Tests the requests that are in flight while the leadership of a group is transferred.

use std::cell::Cell;

use futures_util::future::{join, join_all};
use skep_placement::ids::NodeId;
use skep_raft::consensus::limits::READ_ID_ATTEMPT;
use skep_raft::options::Peers as _;
use skep_raft::wire::raft::v1::HandOverRequest;
use skep_raft::wire::raft::v1::metadata_client::MetadataClient;
use tokio::time::Instant;

use crate::envelope;
use crate::harness::{Cluster, DATA, Node, Settings, has_folder, later};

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
