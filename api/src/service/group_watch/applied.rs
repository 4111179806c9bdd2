//! Waits until a group applies another log entry, on this node or on one of the group's voters.
//!
//! Every wait ends after a heartbeat. The linearizable query that follows reveals a replica that is
//! cut off from its group.

use std::time::Duration;

use bytes::Bytes;
use skep_metadata::wire::meta::v1::MemberRole;
use skep_placement::ids::{GroupId, NodeId};
use skep_placement::rendezvous_hash;
use skep_ports::peer_requests::{LiveNodes, PeerRequest};
use tokio::time::{sleep, timeout};

use crate::limits;
use crate::service::Service;

/// The answer of a node that has waited. Any other answer makes the asking node poll.
const WAITED: &[u8] = b"waited";

/// Waits until the group may have passed the log index `after`. Returns the minimum interval
/// between two queries of the group.
pub(super) async fn wait(service: &Service, group: GroupId, after: u64) -> Duration {
    // A replica that is behind is still being built.
    let local = service.metadata().watch_applied(group);
    let is_local = local.is_some_and(|applied| *applied.borrow() >= after);
    let (answer, pause) = if is_local {
        (wait_here(service, group, after).await, limits::FEED_PAUSE)
    } else {
        (wait_elsewhere(service, group, after).await, limits::REMOTE_FEED_PAUSE)
    };
    if answer.as_deref() == Some(WAITED) { pause } else { limits::FEED_POLL_INTERVAL }
}

/// Waits for the local replica. Returns `None` if there is none, or if it stops.
///
/// Public: it tells another node only that a group has changed.
pub(crate) async fn wait_here(service: &Service, group: GroupId, after: u64) -> Option<Bytes> {
    let mut applied = service.metadata().watch_applied(group)?;
    let passing = async { applied.wait_for(|index| *index > after).await.is_ok() };
    let is_running = timeout(limits::FEED_HEARTBEAT, passing).await.unwrap_or(true);
    is_running.then(|| Bytes::from_static(WAITED))
}

/// Lets a voter wait. Returns `None` if it fails.
async fn wait_elsewhere(service: &Service, group: GroupId, after: u64) -> Option<Bytes> {
    let (port, voter) = (service.node(), live_voter(service, group)?);
    let call = port.ask_peer(voter, PeerRequest::Applied { group: group.0, after });
    let has_fallen_silent = async {
        while port.live_nodes().others.contains(&voter) {
            sleep(limits::FEED_POLL_INTERVAL).await;
        }
    };
    tokio::select! {
        answer = timeout(limits::FEED_HEARTBEAT + limits::METADATA_WAIT, call) => answer.ok()?,
        () = has_fallen_silent => None,
    }
}

fn live_voter(service: &Service, group: GroupId) -> Option<NodeId> {
    let LiveNodes { own, others } = service.node().live_nodes();
    let members = service.metadata().system_stale().group(group).ok()??.members;
    let voters = members.iter().filter(|member| member.role() == MemberRole::Voter);
    let live = voters.map(|member| NodeId(member.node)).filter(|node| others.contains(node));
    live.max_by_key(|node| rendezvous_hash(&[own.0, group.0, node.0]))
}
