//! Tests that an entry discarded by a deposed leader is never reported as failed, because another
//! leader may have committed it.

use std::time::Duration;

use skep_metadata::wire::meta::v1::{Command, OpenSession, Proposal, command};
use skep_placement::ids::NodeId;
use skep_raft::options::Peers as _;
use skep_raft::wire::raft::v1::metadata_client::MetadataClient;
use skep_raft::wire::raft::v1::{ProposalReply, ProposeRequest, Status};

use super::envelope;
use super::harness::{Cluster, DATA, Settings, later, make_folder, until};

/// Asks the leader to open a session, from a node that is not cut off from it.
async fn ask(cluster: &Cluster, from: NodeId, leader: NodeId) -> ProposalReply {
    let open = Some(command::What::OpenSession(OpenSession { node: from.0, boot: 1 }));
    let proposal = Proposal {
        command: Some(Command { what: open, ..Command::default() }),
        ..Proposal::default()
    };
    let request = ProposeRequest {
        envelope: Some(envelope(from, DATA)),
        proposals: vec![proposal],
        timeout_ms: 8_000,
    };
    let mut client = MetadataClient::new(cluster.peers(from).channel(leader).expect("it is known"));
    client.propose(request).await.expect("it answers").into_inner().replies.remove(0)
}

/// When a deposed leader discards an entry, openraft returns `LogEntryDiscarded`. Older versions
/// returned `ForwardToLeader`, which also means "never appended". With that answer, Skep could
/// report a command as failed although it was applied.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn an_entry_that_its_leader_loses_has_an_unknown_outcome() {
    let cluster = Cluster::grown(4, Settings::default()).await;
    let mut outside = None;
    for node in cluster.nodes.values() {
        if node.replica(DATA).await.is_none() {
            outside = Some(node.id);
        }
    }
    let outside = outside.expect("three of four nodes have a replica");
    for attempt in 0..20 {
        // A leader appends only if a quorum has answered recently. Write something first, so that
        // this holds.
        make_folder(cluster.node(outside.0), &format!("a{attempt}"), 10_000 + attempt, later())
            .await
            .expect("the partition is healed");
        let leader = cluster.leader(DATA).await;
        let others: Vec<NodeId> =
            cluster.nodes.keys().copied().filter(|id| *id != leader && *id != outside).collect();
        cluster.world.partitions.cut(leader, &others);
        let (reply, is_appended) =
            tokio::join!(ask(&cluster, outside, leader), lose(&cluster, leader, &others));
        match reply.status() {
            Status::Unknown if is_appended => {
                assert!(!reply.detail.is_empty(), "the reply is an error, not a timeout");
                cluster.close().await;
                return;
            }
            // The entry was replicated before the partition, or the leader had noticed the
            // partition and appended nothing.
            Status::Ok => {}
            Status::NotLeader | Status::Unknown if !is_appended => {}
            other => panic!("{other:?}: {}", reply.detail),
        }
    }
    panic!("no leader has lost an entry");
}

/// Waits for the isolated leader to append an entry, lets the others elect a new leader, and heals
/// the partition. Returns true if an entry was appended.
async fn lose(cluster: &Cluster, leader: NodeId, others: &[NodeId]) -> bool {
    let last = || async {
        cluster.node(leader.0).replica(DATA).await.expect("it has a replica").last_log_index
    };
    let before = last().await;
    let appended = until("it is appended", || async { last().await > before });
    let is_appended = tokio::time::timeout(Duration::from_secs(1), appended).await.is_ok();
    if is_appended {
        let number = u128::from(before);
        make_folder(cluster.node(others[0].0), &format!("f{number}"), number, later())
            .await
            .expect("the others are a quorum");
    }
    cluster.world.partitions.heal();
    is_appended
}
