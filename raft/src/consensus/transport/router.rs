//! Serves the RPCs of other nodes' replicas, and incoming lines (streams that multiplex small
//! calls).
//!
//! Before openraft sees a call, the caller must pass [`admit`] and the call must name the local
//! replica. Calls for another group, generation or placement are rejected.

use std::pin::Pin;
use std::sync::Arc;

use futures_util::stream::BoxStream;
use futures_util::{Stream, StreamExt};
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::Fatal;
use openraft::raft::{AppendEntriesRequest, TransferLeaderError};
use skep_placement::ids::{GroupId, NodeId, RaftId};
use tonic::{Request, Response, Status, Streaming};

use super::admission::{admit, identity_of, refused};
use super::codec;
use crate::consensus::context::Context;
use crate::consensus::integrity::{contradiction, rollback};
use crate::consensus::leadership::fitness;
use crate::consensus::limits;
use crate::consensus::replica::state_machine::Snapshot;
use crate::consensus::replica::{FlagGuard, Replica, snapshot_receiver, status};
use crate::consensus::requests::{gateway_calls, standing};
use crate::format::raft_types::{FormatError, decode_snapshot_meta, decode_vote, encode_vote};
use crate::options::PeerIdentity;
use crate::types::{TypeConfig, Vote};
use crate::wire::raft::v1::raft_server::Raft as RaftCalls;
use crate::wire::raft::v1::{
    AppendReply, AppendRequest, Call, CallReply, Envelope, GroupStatusReply, Refusal, SnapshotPart,
    SnapshotReply, TransferReply, TransferRequest, VoteReply, VoteRequest, call, call_reply,
};

/// Verifies that a member's call addresses the local placement, and returns its replica.
async fn member_call(
    context: &Context,
    identity: Option<PeerIdentity>,
    envelope: Option<&Envelope>,
) -> Result<Arc<Replica>, Status> {
    let caller = admit(context, identity, envelope)?;
    let replica = context.replica(caller.group);
    let replica = replica.ok_or_else(|| {
        refused("group", Status::failed_precondition("this node has no replica of the group"))
    })?;
    if context.generation(caller.group) != Some(caller.generation) {
        return Err(refused(
            "generation",
            Status::failed_precondition("the call is for another generation of the group"),
        ));
    }
    let membership_index = envelope.map_or(0, |envelope| envelope.membership_index);
    rollback::check_call(context, &replica, caller.to, membership_index).await?;
    if caller.to != replica.id || caller.from == RaftId(0) {
        return Err(refused(
            "target",
            Status::failed_precondition("the call is for another placement of the group"),
        ));
    }
    if node_of(context, &replica, caller.from).is_some_and(|home| home != caller.node) {
        return Err(refused(
            "sender",
            Status::permission_denied("the calling member belongs to another node"),
        ));
    }
    Ok(replica)
}

/// Returns a member's node, if known. A lagging replica may not yet know its own leader.
fn node_of(context: &Context, replica: &Replica, member: RaftId) -> Option<NodeId> {
    let placed = context
        .directory()
        .groups
        .get(&replica.group)
        .and_then(|group| group.member(member))
        .map(|member| member.node);
    placed.or_else(|| {
        let position = replica.state.applied_position();
        position.last_membership.get_node(&member.0).map(|node| node.node())
    })
}

fn malformed(error: FormatError) -> Status {
    Status::invalid_argument(error.to_string())
}

fn stopped(error: impl std::fmt::Display) -> Status {
    Status::unavailable(format!("the replica has stopped: {error}"))
}

/// Passes an append to the replica that it addresses.
async fn append(
    context: &Context,
    identity: Option<PeerIdentity>,
    request: &AppendRequest,
) -> Result<AppendReply, Status> {
    let replica = member_call(context, identity, request.envelope.as_ref()).await?;
    let rpc = codec::read_append_request(request).map_err(malformed)?;
    contradiction::check_append(&replica, &rpc).await?;
    if replica.raft.metrics().borrow_watched().vote != rpc.vote {
        Box::pin(accept_leader(&replica, rpc.vote)).await?;
    }
    let response = replica.raft.append_entries(rpc).await.map_err(stopped)?;
    Ok(codec::append_reply(&response))
}

/// Lets a replica store a new leader's vote before it sees any entry, as a first heartbeat does.
///
/// openraft would otherwise answer that heartbeat only after the sync of the entries that arrived
/// with it. On a slow disk, the leader's lease would end first, and the group would elect again.
async fn accept_leader(replica: &Replica, vote: Vote) -> Result<(), Status> {
    let heartbeat =
        AppendEntriesRequest { vote, prev_log_id: None, leader_commit: None, entries: Vec::new() };
    // A leader that is refused learns so from the reply to its append.
    let _reply = replica.raft.append_entries(heartbeat).await.map_err(stopped)?;
    Ok(())
}

/// The gRPC service that replicas on other nodes call.
#[derive(Debug)]
pub struct RaftService {
    pub(crate) context: Arc<Context>,
}

#[tonic::async_trait]
impl RaftCalls for RaftService {
    type TalkStream = Replies;

    async fn append(
        &self,
        request: Request<AppendRequest>,
    ) -> Result<Response<AppendReply>, Status> {
        append(&self.context, identity_of(&request), request.get_ref()).await.map(Response::new)
    }

    async fn talk(
        &self,
        request: Request<Streaming<Call>>,
    ) -> Result<Response<Self::TalkStream>, Status> {
        let identity = identity_of(&request);
        let calls = tokio_stream::StreamExt::map_while(request.into_inner(), Result::ok);
        let replies = serve_line(Arc::clone(&self.context), identity, calls);
        Ok(Response::new(replies.map(Ok).boxed()))
    }

    async fn vote(&self, request: Request<VoteRequest>) -> Result<Response<VoteReply>, Status> {
        let replica =
            member_call(&self.context, identity_of(&request), request.get_ref().envelope.as_ref())
                .await?;
        let own = replica.log.vote().map_err(stopped)?.map(Into::into);
        let rpc = codec::read_vote_request(request.get_ref(), own).map_err(malformed)?;
        let response = replica.raft.vote(rpc).await.map_err(stopped)?;
        Ok(Response::new(codec::vote_reply(&response)))
    }

    async fn pre_vote(&self, request: Request<VoteRequest>) -> Result<Response<VoteReply>, Status> {
        let replica =
            member_call(&self.context, identity_of(&request), request.get_ref().envelope.as_ref())
                .await?;
        let rpc = codec::read_vote_request(request.get_ref(), None).map_err(malformed)?;
        let response = replica.raft.pre_vote(rpc).await.map_err(stopped)?;
        Ok(Response::new(codec::vote_reply(&response)))
    }

    async fn transfer_leader(
        &self,
        request: Request<TransferRequest>,
    ) -> Result<Response<TransferReply>, Status> {
        let replica =
            member_call(&self.context, identity_of(&request), request.get_ref().envelope.as_ref())
                .await?;
        let rpc = codec::read_transfer_request(request.get_ref()).map_err(malformed)?;
        if *rpc.to_node_id() == replica.id.0 {
            let term = rpc.from_leader().leader_id.term;
            replica.timeline.asked_to_lead(term, request.get_ref().reason());
        }
        replica.note_transfer();
        loop {
            // Each attempt waits one election timeout for the log.
            let response =
                replica.raft.handle_transfer_leader(rpc.clone()).await.map_err(stopped)?;
            let is_syncing = matches!(response, Err(TransferLeaderError::LogNotFlushed { .. }));
            if !(is_syncing && replica.awaits_transfer()) {
                return Ok(Response::new(codec::transfer_reply(&response)));
            }
        }
    }

    async fn install_snapshot(
        &self,
        request: Request<Streaming<SnapshotPart>>,
    ) -> Result<Response<SnapshotReply>, Status> {
        let identity = identity_of(&request);
        let mut parts = request.into_inner();
        let first = tokio::time::timeout(limits::SNAPSHOT_DEADLINE, parts.next()).await;
        let first = first.map_err(|_elapsed| {
            Status::deadline_exceeded("timed out waiting for the first part of the snapshot")
        })?;
        let first =
            first.ok_or_else(|| Status::invalid_argument("the snapshot has no parts"))??;
        let replica = member_call(&self.context, identity, first.envelope.as_ref()).await?;
        if !first.offered.is_empty() {
            let hashes = snapshot_receiver::answer_offer(&replica, first.offered).await?;
            return Ok(Response::new(SnapshotReply { hashes, ..SnapshotReply::default() }));
        }
        let vote = decode_vote(&first.vote).map_err(malformed)?;
        let meta = decode_snapshot_meta(&first.meta).map_err(malformed)?;
        contradiction::check_committed(&replica, meta.last_log_id).await?;
        let Some(_claim) = FlagGuard::take(&replica.receiving) else {
            return Err(Status::resource_exhausted("a snapshot is being received already"));
        };
        // The node serves nobody without the system group, so that one does not wait its turn.
        let busy = || Status::resource_exhausted("another group's snapshot is being received");
        let _turn = (replica.group != GroupId::SYSTEM)
            .then(|| FlagGuard::take(&self.context.is_receiving).ok_or_else(busy))
            .transpose()?;
        let stores = Arc::clone(&self.context.options.stores);
        let snapshot =
            snapshot_receiver::receive_for(&replica, stores, first.files, meta.clone(), parts)
                .await?;
        let installed = replica.raft.install_full_snapshot(vote, Snapshot { meta, snapshot }).await;
        let response = installed.map_err(|fatal: Fatal<TypeConfig>| stopped(fatal))?;
        Ok(Response::new(SnapshotReply { vote: encode_vote(&response.vote), hashes: Vec::new() }))
    }
}

/// The stream of replies on an incoming line.
type Replies = Pin<Box<dyn Stream<Item = Result<CallReply, Status>> + Send>>;

/// Serves the calls of an incoming line concurrently. At shutdown, it stops reading new calls and
/// finishes those already received.
pub(super) fn serve_line(
    context: Arc<Context>,
    identity: Option<PeerIdentity>,
    calls: impl Stream<Item = Call> + Send + 'static,
) -> BoxStream<'static, CallReply> {
    let mut ends = context.lines_end.subscribe();
    let ended = async move {
        // A dropped sender also means shutdown.
        let _closed = ends.wait_for(|ends| *ends).await;
    };
    calls
        .take_until(ended)
        .map(move |call| serve_call(Arc::clone(&context), identity, call))
        .buffer_unordered(limits::LINE_ANSWERS_MAX)
        .boxed()
}

async fn serve_call(
    context: Arc<Context>,
    identity: Option<PeerIdentity>,
    call: Call,
) -> CallReply {
    let progress = &context.lines.progress;
    let replies_seen = identity.map_or(0, |caller| progress.record(caller.node, call.progress));
    let what = match call.what {
        Some(call::What::Append(request)) => {
            Box::pin(append(&context, identity, &request)).await.map(call_reply::What::Append)
        }
        Some(call::What::Propose(request)) => {
            Box::pin(gateway_calls::propose(&context, identity, request))
                .await
                .map(call_reply::What::Propose)
        }
        Some(call::What::ReadId(request)) => {
            Box::pin(gateway_calls::read_id(&context, identity, &request))
                .await
                .map(call_reply::What::ReadId)
        }
        Some(call::What::Standings(request)) => {
            standing::serve(&context, identity, &request).map(call_reply::What::Standings)
        }
        Some(call::What::Clock(request)) => {
            gateway_calls::clock(&context, identity, &request).map(call_reply::What::Clock)
        }
        Some(call::What::Fitness(request)) => {
            fitness::exchange::serve(&context, identity, request).map(call_reply::What::Fitness)
        }
        Some(call::What::Lookup(request)) => {
            let reply = Box::pin(gateway_calls::lookup(&context, identity, &request)).await;
            reply.map(call_reply::What::Lookup)
        }
        Some(call::What::LedGroups(envelope)) => admit(&context, identity, Some(&envelope))
            .map(|_caller| GroupStatusReply { replicas: status::of_leaders(&context) })
            .map(call_reply::What::LedGroups),
        None => Err(Status::invalid_argument("the call is empty or comes from a newer release")),
    };
    let what = what.unwrap_or_else(|status| {
        call_reply::What::Refused(Refusal {
            code: i32::from(status.code()).unsigned_abs(),
            message: status.message().to_owned(),
        })
    });
    CallReply { number: call.number, what: Some(what), replies_seen }
}
