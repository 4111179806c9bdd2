//! Keeps a started node from being ready until it is of use to the cluster: the other nodes count
//! on its devices again, and its replicas have caught up.
//!
//! Every wait is bounded. A dead peer or a group without a quorum must not keep the node from
//! serving everything else.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use skep_cluster::admin_wire::GreetRequest;
use skep_cluster::admin_wire::admin_client::AdminClient;
use skep_cluster::status::StatusSource;
use skep_metadata::wire::meta::v1::NodeState;
use skep_placement::ids::{GroupId, NodeId};
use tokio::time::{Instant, sleep, timeout};
use tokio_util::sync::CancellationToken;

use super::port::{Port, ReadinessTracker};
use crate::health::groups::LocalGroups;

const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(60);
const RETRY_PAUSE: Duration = Duration::from_millis(100);
/// The time after which a node that reaches no other says what may be wrong.
const ALONE_AFTER: Duration = Duration::from_secs(10);

pub(super) async fn run(port: Arc<Port>, readiness: ReadinessTracker, stop: CancellationToken) {
    let status = &port.status;
    let work = async {
        let (mut greetings, mut replicas) = (Vec::new(), Vec::new());
        for node in other_members(status) {
            greetings.push(timeout(ANSWER_TIMEOUT, greet(status, node)));
        }
        for replica in status.metadata.local_replicas() {
            replicas.push(timeout(CATCH_UP_TIMEOUT, catch_up(status, GroupId(replica.group))));
        }
        tokio::join!(join_all(greetings), join_all(replicas));
        readiness.arriving(false);
        sleep(ALONE_AFTER).await;
        warn_if_alone(status);
    };
    stop.run_until_cancelled(work).await;
}

fn other_members(status: &StatusSource) -> Vec<NodeId> {
    let map = status.maps.current();
    let members = map.nodes.values().filter(|node| node.state() != NodeState::Removed);
    members.map(|node| NodeId(node.id)).filter(|node| *node != status.node).collect()
}

/// Asks a peer to ping this node now. Gives up if the peer is down, starting or too old for that.
async fn greet(status: &StatusSource, peer: NodeId) {
    let Ok(channel) = status.peers.channel(peer) else { return };
    let (mut client, request) = (AdminClient::new(channel), GreetRequest { node: status.node.0 });
    while client.greet(request).await.is_ok_and(|reply| !reply.into_inner().reached) {
        sleep(RETRY_PAUSE).await;
    }
}

async fn catch_up(status: &StatusSource, group: GroupId) {
    loop {
        let deadline = Instant::now() + ANSWER_TIMEOUT;
        let is_fresh = status.metadata.snapshot(group, deadline).await.is_ok();
        if is_fresh || !has_leader(status, group) {
            return;
        }
        sleep(RETRY_PAUSE).await;
    }
}

fn has_leader(status: &StatusSource, group: GroupId) -> bool {
    let groups = LocalGroups::read(status);
    groups.replicas.iter().any(|replica| replica.group == group.0 && groups.has_leader(replica))
}

fn warn_if_alone(status: &StatusSource) {
    let (others, map) = (other_members(status), status.maps.current());
    if !others.is_empty() && others.iter().all(|node| status.health.silent_for(*node).is_none()) {
        let records = others.iter().filter_map(|node| map.nodes.get(node));
        let known: Vec<_> = records.map(|it| format!("{}@{}", it.id, it.rpc_address)).collect();
        tracing::warn!(
            known = known.join(", "),
            "no other node answers: start them and check the firewall. If their addresses have \
             changed, list the new ones in rpc.peers and restart this node"
        );
    }
}
