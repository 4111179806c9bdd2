//! Authenticates the calling node of every incoming RPC.
//!
//! The check fails closed: it rejects calls without a certificate, calls for another cluster, and
//! calls from a removed node or an older process.

use skep_metadata::wire::meta::v1::NodeState;
use skep_placement::ids::{BootNumber, ClusterId, Generation, GroupId, NodeId, RaftId};
use tonic::{Request, Status};

use crate::consensus::context::Context;
use crate::errors::{REMOVED, SUPERSEDED};
use crate::metrics as names;
use crate::options::PeerIdentity;
use crate::wire::raft::v1::Envelope;

/// A caller whose envelope (the header of its call) has been verified.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AdmittedPeer {
    pub(crate) group: GroupId,
    pub(crate) generation: Generation,
    pub(crate) node: NodeId,
    pub(crate) from: RaftId,
    pub(crate) to: RaftId,
}

/// Verifies that the caller matches its certificate, belongs to this cluster, has not been removed,
/// and is not an older process of its node.
pub(crate) fn admit(
    context: &Context,
    identity: Option<PeerIdentity>,
    envelope: Option<&Envelope>,
) -> Result<AdmittedPeer, Status> {
    let identity = identity.ok_or_else(|| {
        refused("identity", Status::unauthenticated("the caller has no node certificate"))
    })?;
    let envelope = envelope.ok_or_else(|| {
        refused("envelope", Status::permission_denied("the call has no envelope"))
    })?;
    if ClusterId::try_from(envelope.cluster.as_ref()) != Ok(context.options.cluster) {
        return Err(refused(
            "cluster",
            Status::permission_denied("the call is for another cluster"),
        ));
    }
    let node = NodeId(envelope.from_node);
    if node != identity.node {
        return Err(refused(
            "node",
            Status::permission_denied("the caller's certificate belongs to another node"),
        ));
    }
    if context.directory().nodes.get(&node).is_some_and(|node| node.state == NodeState::Removed) {
        return Err(refused(
            "removed",
            Status::permission_denied(format!("the calling node {REMOVED}")),
        ));
    }
    if !context.admit_boot(node, BootNumber(envelope.from_boot)) {
        return Err(refused("boot", Status::failed_precondition(SUPERSEDED)));
    }
    Ok(AdmittedPeer {
        group: GroupId(envelope.group),
        generation: Generation(envelope.generation),
        node,
        from: RaftId(envelope.from),
        to: RaftId(envelope.to),
    })
}

pub(crate) fn identity_of<T>(request: &Request<T>) -> Option<PeerIdentity> {
    request.extensions().get::<PeerIdentity>().copied()
}

/// Counts a rejected call by its reason and returns the status.
pub(super) fn refused(reason: &'static str, status: Status) -> Status {
    metrics::counter!(names::REFUSED_CALLS_TOTAL, "reason" => reason).increment(1);
    status
}
