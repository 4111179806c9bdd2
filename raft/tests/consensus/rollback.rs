//! Nodes that were put back to an earlier state meet peers that know better.

use skep_placement::ids::NodeId;
use skep_raft::options::Peers as _;
use skep_raft::wire::raft::v1::metadata_client::MetadataClient;
use skep_raft::wire::raft::v1::raft_client::RaftClient;
use skep_raft::wire::raft::v1::{
    ClockRequest, Envelope, Progress, ReadIdRequest, Status, VoteRequest,
};
use tonic::Code;

use crate::envelope;
use crate::harness::{Cluster, DATA, Settings, later, make_folder, soon};

/// Sends node 1 an empty request for a vote from a member that has applied `membership_index`. It
/// addresses a Raft id that is `ahead` of the real one.
async fn call_as_member(cluster: &Cluster, (ahead, membership_index): (u64, u64)) -> Code {
    let to = cluster.node(1).replica(DATA).await.expect("node 1 has a replica").raft_id + ahead;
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
    assert_eq!(call_as_member(&cluster, (0, 0)).await, Code::InvalidArgument, "it is not newer");
    cluster.join().await;
    cluster.settle(2, 2).await;
    assert_eq!(
        call_as_member(&cluster, (0, 1_000)).await,
        Code::InvalidArgument,
        "it may only lag"
    );
    cluster.close().await;

    for evidence in [(0, 1_000), (5, 0)] {
        let cluster = Cluster::begin(Settings::default()).await;
        make_folder(cluster.node(1), "before", 1, later()).await.unwrap();
        assert_eq!(call_as_member(&cluster, evidence).await, Code::FailedPrecondition);
        assert_eq!(cluster.node(1).take_fatal().len(), 1);
        make_folder(cluster.node(1), "after", 2, soon()).await.unwrap_err();
        cluster.close().await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn a_process_that_its_peers_know_from_later_acknowledges_nothing() {
    let cluster = Cluster::grown(3, Settings::default()).await;
    make_folder(cluster.node(3), "before", 1, later()).await.unwrap();
    // The harness names each process by its boot number.
    let progress = Some(Progress { process: 1, replies: 1 << 40 });
    for peer in [NodeId(1), NodeId(2)] {
        let channel = cluster.peers(NodeId(3)).channel(peer).unwrap();
        let request = ClockRequest { envelope: Some(envelope(NodeId(3), DATA)), progress };
        MetadataClient::new(channel).clock(request).await.unwrap();
    }
    make_folder(cluster.node(3), "after", 2, soon()).await.unwrap_err();
    let reverted = cluster.node(3);
    reverted.metadata.close().await;
    assert!(reverted.take_fatal()[0].contains("put back"));
    assert!(reverted.folder().join("log/OUTDATED").exists(), "the next start abandons the log");
    cluster.close().await;
}
