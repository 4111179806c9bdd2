//! A node that believes it is alone gets calls from a cluster that it has forgotten.

use skep_placement::ids::NodeId;
use skep_raft::options::Peers as _;
use skep_raft::wire::raft::v1::metadata_client::MetadataClient;
use skep_raft::wire::raft::v1::raft_client::RaftClient;
use skep_raft::wire::raft::v1::{Envelope, ReadIdRequest, Status, VoteRequest};
use tonic::Code;

use crate::envelope;
use crate::harness::{Cluster, DATA, Settings, later, make_folder, soon};

/// Sends node 1 an empty request for a vote from a member that has applied `membership_index`.
async fn call_as_member(cluster: &Cluster, membership_index: u64) -> Code {
    let to = cluster.node(1).replica(DATA).await.expect("node 1 has a replica").raft_id;
    let envelope = Envelope { from: 1_000, to, membership_index, ..envelope(NodeId(2), DATA) };
    let channel = cluster.peers(NodeId(2)).channel(NodeId(1)).expect("node 1 runs");
    let request = VoteRequest { envelope: Some(envelope), ..VoteRequest::default() };
    RaftClient::new(channel).pre_vote(request).await.expect_err("the request is empty").code()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_sole_voter_serves_no_unknown_gateway() {
    let cluster = Cluster::begin(Settings::default()).await;
    let channel = cluster.peers(NodeId(2)).channel(NodeId(1)).unwrap();
    let request = ReadIdRequest { envelope: Some(envelope(NodeId(2), DATA)), timeout_ms: 5_000 };
    let reply = MetadataClient::new(channel).read_id(request).await.unwrap().into_inner();
    assert_eq!(reply.status(), Status::WrongGeneration);
    cluster.close().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn only_a_sole_voter_stops_at_a_newer_membership() {
    let mut cluster = Cluster::begin(Settings::default()).await;
    assert_eq!(call_as_member(&cluster, 0).await, Code::InvalidArgument, "it is not newer");
    cluster.join().await;
    cluster.settle(2, 2).await;
    assert_eq!(call_as_member(&cluster, 1_000).await, Code::InvalidArgument, "it may only lag");
    cluster.close().await;

    let cluster = Cluster::begin(Settings::default()).await;
    make_folder(cluster.node(1), "before", 1, later()).await.unwrap();
    assert_eq!(call_as_member(&cluster, 1_000).await, Code::FailedPrecondition);
    assert_eq!(cluster.node(1).take_fatal().len(), 1);
    make_folder(cluster.node(1), "after", 2, soon()).await.unwrap_err();
    cluster.close().await;
}
