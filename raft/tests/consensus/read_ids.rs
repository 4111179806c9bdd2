//! A minority gives no read id, although its members still vote for the same leader.

use skep_placement::ids::{GroupId, NodeId};

use crate::harness::{Cluster, Settings, has_folder, later, make_folder, soon};

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_and_one_follower_of_five_confirm_no_rights() {
    let mut cluster = Cluster::grown(5, Settings::default()).await;
    let leader = cluster.leader(GroupId::SYSTEM).await;
    let others: Vec<NodeId> = cluster.nodes.keys().copied().filter(|id| *id != leader).collect();
    let mut dead = Vec::new();
    for id in &others[1..] {
        for node in cluster.nodes.values() {
            node.metadata.system(later()).await.expect("a quorum is left");
        }
        dead.push(cluster.kill(*id).await);
    }
    let read = |id: NodeId| cluster.node(id.0).metadata.system(soon());
    let (at_leader, at_follower) = tokio::join!(read(leader), read(others[0]));
    assert!(at_leader.is_err() && at_follower.is_err());
    cluster.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn every_node_reads_a_write_as_soon_as_it_is_acknowledged() {
    let cluster = Cluster::grown(4, Settings::default()).await;
    for number in 0..32_u64 {
        let (name, writer, reader) = (format!("f{number}"), 1 + number % 4, 1 + number / 8);
        make_folder(cluster.node(writer), &name, u128::from(number) + 1, later()).await.unwrap();
        assert!(has_folder(cluster.node(reader), &name, later()).await.unwrap(), "{name}");
    }
    cluster.close().await;
}
