//! Tests nodes that only half work.

use skep_placement::ids::{GroupId, NodeId};
use skep_raft::wire::raft::v1::FaultKind;

use crate::harness::{Cluster, DATA, Settings, has_folder, later, make_folder, until};

async fn faults_seen_by(cluster: &Cluster, node: NodeId) -> Vec<(u64, FaultKind)> {
    let replica = cluster.node(node.0).replica(GroupId::SYSTEM).await.expect("a replica");
    replica.faults.iter().map(|fault| (fault.node, fault.kind())).collect()
}

async fn serves(cluster: &Cluster, node: NodeId) {
    let name = format!("through-{node}");
    let gateway = cluster.node(node.0);
    make_folder(gateway, &name, node.0.into(), later()).await.expect("a write");
    assert!(has_folder(gateway, &name, later()).await.expect("a read"), "the write is lost");
    gateway.metadata.system(later()).await.expect("a read of the system group");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_leader_that_cannot_be_called_hands_over() {
    let cluster = Cluster::grown(3, Settings::default()).await;
    let closed = cluster.leader(DATA).await;
    let others: Vec<NodeId> = cluster.nodes.keys().copied().filter(|it| *it != closed).collect();
    cluster.world.partitions.close_port(closed, &others);
    for node in others {
        serves(&cluster, node).await;
        let expected = [(closed.0, FaultKind::Unreachable)];
        until("it is named", || async { faults_seen_by(&cluster, node).await == expected }).await;
    }
    let fault = || cluster.node(closed.0).metadata.fault_against_serving();
    assert!(fault().unwrap().to_string().contains("firewall"));

    cluster.world.partitions.heal();
    until("it is ready again", || async { fault().is_none() }).await;
    serves(&cluster, closed).await;
    cluster.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn with_one_broken_link_the_third_node_leads_and_all_serve() {
    let cluster = Cluster::grown(3, Settings::default()).await;
    let leader = cluster.leader(DATA).await;
    let apart = NodeId(leader.0 % 3 + 1);
    let third = NodeId(apart.0 % 3 + 1);
    cluster.world.partitions.cut(leader, &[apart]);
    for node in [third, apart, leader] {
        serves(&cluster, node).await;
    }
    until("one end is named", || async {
        matches!(faults_seen_by(&cluster, third).await[..], [(_, FaultKind::BrokenLink)])
    })
    .await;
    cluster.close().await;
}
