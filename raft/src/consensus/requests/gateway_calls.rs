//! Serves the RPCs of gateways and the reconciler: proposals, read ids, queries, membership changes
//! and status.
//!
//! These calls address a group, not one particular replica. The reply to a proposal has two parts:
//! `status` says whether the command got as far as being applied, and `outcome` is the state
//! machine's result if it did.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::join_all;
use prost::Message;
use skep_admission::fair_share::Meter;
use skep_metadata::wire::meta::v1::Proposal;
use skep_placement::ids::{Generation, GroupId, NodeId, RaftId, RecordId};
use tokio::time::Instant;
use tonic::{Request, Response};

use super::read::catch_up;
use super::read_id::{PendingReadId, ReadId};
use crate::consensus::context::Context;
use crate::consensus::integrity::rejoin;
use crate::consensus::integrity::state_copy::{self, StateParts};
use crate::consensus::leadership::spread;
use crate::consensus::limits;
use crate::consensus::placement::membership;
use crate::consensus::placement::reconciler::made_progress;
use crate::consensus::placement::system_placement::is_newer;
use crate::consensus::recovery::adoption::AdoptedPlacement;
use crate::consensus::recovery::order::RecoveryOrder;
use crate::consensus::recovery::survey;
use crate::consensus::replica::batcher::NoOutcome;
use crate::consensus::replica::{leader_of, status};
use crate::consensus::transport::admission::{AdmittedPeer, admit, identity_of};
use crate::errors::QueryError;
use crate::format::raft_types::decode_log_id;
use crate::options::PeerIdentity;
use crate::recovery::SurveyPosition;
use crate::wire::raft::v1::metadata_server::Metadata as MetadataCalls;
use crate::wire::raft::v1::{
    AdoptSystemReply, AdoptSystemRequest, ChangeMemberReply, ChangeMemberRequest, ClockReply,
    ClockRequest, CopyStateRequest, Envelope, GroupStatusReply, GroupStatusRequest, HandOverReply,
    HandOverRequest, ProposalReply, ProposeReply, ProposeRequest, QueryReply, QueryRequest,
    ReadIdReply, ReadIdRequest, RecoverSystemReply, RecoverSystemRequest, RejoinReply,
    RejoinRequest, Status, SurveyReply, SurveyRequest,
};

/// The gRPC service that gateways on other nodes call.
#[derive(Debug)]
pub struct MetadataService {
    pub(crate) context: Arc<Context>,
}

fn number(node: Option<NodeId>) -> u64 {
    node.unwrap_or_default().0
}

fn status_reply(status: Status) -> ProposalReply {
    ProposalReply { status: status.into(), ..ProposalReply::default() }
}

/// Converts the caller's timeout to a local deadline, with an upper limit.
fn deadline(timeout_ms: u64) -> Instant {
    Instant::now() + Duration::from_millis(timeout_ms).min(limits::CHANGE_DEADLINE)
}

impl MetadataService {
    fn admit<T>(
        &self,
        request: &Request<T>,
        envelope: Option<&Envelope>,
    ) -> Result<AdmittedPeer, tonic::Status> {
        admit(&self.context, identity_of(request), envelope)
    }
}

/// Returns true if the caller knows a different generation of the group, or is unknown to a node
/// that believes it is alone and may be an old copy. Either side may be stale, so calls are
/// rejected until they agree.
pub(super) fn views_differ(context: &Context, caller: AdmittedPeer) -> bool {
    let directory = context.directory();
    let system = directory.groups.get(&GroupId::SYSTEM);
    let is_alone = system.is_some_and(|system| system.members.len() == 1);
    (is_alone && !directory.nodes.contains_key(&caller.node))
        || context.generation(caller.group).is_some_and(|known| known != caller.generation)
}

fn leader_node(context: &Context, group: GroupId) -> Option<NodeId> {
    context.replica(group).and_then(|replica| leader_of(&replica.raft)).map(|(_, node)| node)
}

async fn propose_one(
    context: &Context,
    group: GroupId,
    proposal: Box<Proposal>,
    until: Instant,
) -> ProposalReply {
    match tokio::time::timeout_at(until, context.propose_at_leader(group, proposal.into())).await {
        Ok(Ok(outcome)) => ProposalReply { outcome: Some(outcome), ..status_reply(Status::Ok) },
        Ok(Err(NoOutcome::NotLeader(leader))) => {
            ProposalReply { leader_node: number(leader), ..status_reply(Status::NotLeader) }
        }
        Ok(Err(NoOutcome::NoReplica)) => status_reply(Status::NoReplica),
        Ok(Err(NoOutcome::Busy)) => status_reply(Status::TooBusy),
        Ok(Err(NoOutcome::NoSpace)) => status_reply(Status::NoSpace),
        Ok(Err(NoOutcome::LogGone)) => ProposalReply {
            detail: super::without_log::REFUSAL.to_owned(),
            ..status_reply(Status::Unavailable)
        },
        Ok(Err(NoOutcome::Unknown(detail))) => {
            ProposalReply { detail, ..status_reply(Status::Unknown) }
        }
        Err(_elapsed) => status_reply(Status::Unknown),
    }
}

/// Proposes forwarded commands, if this node leads the group.
pub(crate) async fn propose(
    context: &Context,
    identity: Option<PeerIdentity>,
    request: ProposeRequest,
) -> Result<ProposeReply, tonic::Status> {
    let caller = admit(context, identity, request.envelope.as_ref())?;
    if views_differ(context, caller) {
        return Ok(ProposeReply {
            replies: vec![status_reply(Status::WrongGeneration); request.proposals.len()],
        });
    }
    let until = deadline(request.timeout_ms);
    let proposed = request
        .proposals
        .into_iter()
        .map(|proposal| propose_one(context, caller.group, Box::new(proposal), until));
    let mut replies = join_all(proposed).await;
    withhold_largest(&mut replies);
    Ok(ProposeReply { replies })
}

/// Leaves out the largest outcomes until the rest fits into one message. A larger message would
/// break the stream that all groups share. The gateway asks again, and gets the stored outcomes.
fn withhold_largest(replies: &mut [ProposalReply]) {
    let mut by_size: Vec<_> = replies.iter_mut().map(|it| (it.encoded_len(), it)).collect();
    by_size.sort_by_key(|(bytes, _)| *bytes);
    let mut total = 0;
    for (bytes, reply) in by_size {
        total += bytes;
        if total - bytes > limits::LINE_CALL_BYTES_MAX && total > limits::REPLY_OUTCOMES_BYTES_MAX {
            *reply = status_reply(Status::Unknown);
        }
    }
}

/// Returns a read id, if this node leads the group. Readers on all nodes share the leader's quorum
/// confirmations.
pub(crate) async fn read_id(
    context: &Context,
    identity: Option<PeerIdentity>,
    request: &ReadIdRequest,
) -> Result<ReadIdReply, tonic::Status> {
    let caller = admit(context, identity, request.envelope.as_ref())?;
    let reply = |status: Status, index, leader| ReadIdReply {
        status: status.into(),
        leader_node: number(leader),
        index,
    };
    if views_differ(context, caller) {
        return Ok(reply(Status::WrongGeneration, 0, None));
    }
    let Some(replica) = context.replica(caller.group) else {
        return Ok(reply(Status::NoReplica, 0, None));
    };
    if !replica.leads() {
        return Ok(reply(Status::NotLeader, 0, leader_node(context, caller.group)));
    }
    let until = deadline(request.timeout_ms);
    Ok(match replica.read_id(until).wait(until).await {
        Ok(ReadId { index, .. }) => {
            replica.commit_notices.demand(caller.node, index);
            reply(Status::Ok, index, None)
        }
        Err(_why) if !replica.leads() => {
            reply(Status::NotLeader, 0, leader_node(context, caller.group))
        }
        Err(_why) => reply(Status::Unavailable, 0, None),
    })
}

/// Answers a query from the local replica.
async fn query(
    context: &Context,
    identity: Option<PeerIdentity>,
    request: QueryRequest,
) -> Result<QueryReply, tonic::Status> {
    let caller = admit(context, identity, request.envelope.as_ref())?;
    let reply = |status: Status| QueryReply {
        status: status.into(),
        leader_node: number(leader_node(context, caller.group)),
        ..QueryReply::default()
    };
    if views_differ(context, caller) {
        return Ok(reply(Status::WrongGeneration));
    }
    let Some(replica) = context.replica(caller.group) else { return Ok(reply(Status::NoReplica)) };
    let query = request
        .query
        .filter(|query| query.what.is_some())
        .ok_or_else(|| tonic::Status::invalid_argument("the request has no known query"))?;
    if !context.serves_reads(&replica) {
        return Ok(reply(Status::Unavailable));
    }
    let shares = &context.shares;
    let meter = RecordId::try_from(&request.account[..])
        .map_or_else(|_no_account| Meter::new(shares), |id| Meter::of_account(shares, id));
    let until = deadline(request.timeout_ms);
    let read_id = request.read_id.map_or_else(|| replica.read_id(until), PendingReadId::Known);
    let generation = context.generation(caller.group);
    let answering = Box::pin(async {
        catch_up(&replica, read_id, until).await?;
        context.answer(&replica, Arc::new(query), generation, until).await
    });
    Ok(match meter.run(answering).await {
        Ok(answer) => QueryReply { answer: answer.encode_to_vec().into(), ..reply(Status::Ok) },
        Err(QueryError::Unavailable { .. }) => reply(Status::Unavailable),
        Err(QueryError::NoSuchGroup(_)) => reply(Status::NoReplica),
        Err(QueryError::TooLarge) => reply(Status::TooLarge),
    })
}

/// Answers an encoded query that came on a line, unless the answer would hold up the line.
pub(crate) async fn lookup(
    context: &Context,
    identity: Option<PeerIdentity>,
    request: &[u8],
) -> Result<QueryReply, tonic::Status> {
    let request = QueryRequest::decode(request)
        .map_err(|error| tonic::Status::invalid_argument(error.to_string()))?;
    let reply = query(context, identity, request).await?;
    if reply.answer.len() > limits::LINE_CALL_BYTES_MAX {
        return Err(tonic::Status::out_of_range("the answer needs a call of its own"));
    }
    Ok(reply)
}

/// Reports this node's clocks and its free space.
pub(crate) fn clock(
    context: &Context,
    identity: Option<PeerIdentity>,
    request: &ClockRequest,
) -> Result<ClockReply, tonic::Status> {
    let caller = admit(context, identity, request.envelope.as_ref())?;
    let replies_seen = context.lines.progress.record(caller.node, request.progress);
    let (micros, low_on_space) = (context.options.clock.now_micros(), context.space.is_low());
    let time = context.clocks.now().unwrap_or(0);
    let room_bytes = Some(context.space.room_bytes());
    Ok(ClockReply { micros, low_on_space, time, room_bytes, replies_seen })
}

#[tonic::async_trait]
impl MetadataCalls for MetadataService {
    type CopyStateStream = StateParts;

    async fn propose(
        &self,
        request: Request<ProposeRequest>,
    ) -> Result<Response<ProposeReply>, tonic::Status> {
        let identity = identity_of(&request);
        propose(&self.context, identity, request.into_inner()).await.map(Response::new)
    }

    async fn read_id(
        &self,
        request: Request<ReadIdRequest>,
    ) -> Result<Response<ReadIdReply>, tonic::Status> {
        read_id(&self.context, identity_of(&request), request.get_ref()).await.map(Response::new)
    }

    async fn query(
        &self,
        request: Request<QueryRequest>,
    ) -> Result<Response<QueryReply>, tonic::Status> {
        let identity = identity_of(&request);
        query(&self.context, identity, request.into_inner()).await.map(Response::new)
    }

    async fn change_member(
        &self,
        request: Request<ChangeMemberRequest>,
    ) -> Result<Response<ChangeMemberReply>, tonic::Status> {
        let caller = self.admit(&request, request.get_ref().envelope.as_ref())?;
        let reply = |status: Status| ChangeMemberReply {
            status: status.into(),
            ..ChangeMemberReply::default()
        };
        if views_differ(&self.context, caller) {
            return Ok(Response::new(reply(Status::WrongGeneration)));
        }
        let Some(replica) = self.context.replica(caller.group) else {
            return Ok(Response::new(reply(Status::NoReplica)));
        };
        if !replica.leads() {
            let leader_node = number(leader_node(&self.context, caller.group));
            return Ok(Response::new(ChangeMemberReply {
                leader_node,
                ..reply(Status::NotLeader)
            }));
        }
        let wanted = membership::TargetMembership::of(request.get_ref());
        let stepped =
            tokio::time::timeout(limits::CHANGE_DEADLINE, membership::step(&replica, &wanted))
                .await;
        let reply = match stepped {
            Ok(Ok(step)) => ChangeMemberReply {
                settled: step == membership::MembershipStep::Settled,
                moved: made_progress(&step),
                detail: step.to_string(),
                ..reply(Status::Ok)
            },
            Ok(Err(detail)) => ChangeMemberReply { detail, ..reply(Status::Unavailable) },
            Err(_elapsed) => reply(Status::Unknown),
        };
        Ok(Response::new(reply))
    }

    async fn group_status(
        &self,
        request: Request<GroupStatusRequest>,
    ) -> Result<Response<GroupStatusReply>, tonic::Status> {
        let caller = self.admit(&request, request.get_ref().envelope.as_ref())?;
        let replicas = if request.get_ref().all {
            status::of_all(&self.context)
        } else {
            let replica = self.context.replica(caller.group);
            replica.iter().map(|replica| status::of(&self.context, replica)).collect()
        };
        Ok(Response::new(GroupStatusReply { replicas }))
    }

    async fn clock(
        &self,
        request: Request<ClockRequest>,
    ) -> Result<Response<ClockReply>, tonic::Status> {
        clock(&self.context, identity_of(&request), request.get_ref()).map(Response::new)
    }

    async fn survey(
        &self,
        request: Request<SurveyRequest>,
    ) -> Result<Response<SurveyReply>, tonic::Status> {
        let caller = self.admit(&request, request.get_ref().envelope.as_ref())?;
        let replicas = survey::survey(&self.context, caller.group).await;
        Ok(Response::new(SurveyReply {
            replicas: replicas.map_err(|error| tonic::Status::internal(error.to_string()))?,
        }))
    }

    async fn recover_system(
        &self,
        request: Request<RecoverSystemRequest>,
    ) -> Result<Response<RecoverSystemReply>, tonic::Status> {
        let caller = self.admit(&request, request.get_ref().envelope.as_ref())?;
        let request = request.into_inner();
        let last = decode_log_id(&request.last_log_id)
            .map_err(|error| tonic::Status::invalid_argument(error.to_string()))?;
        tracing::warn!(
            caller = %caller.node, from = request.raft_id,
            "received a request to recover the system group from this node"
        );
        let reply = match self
            .context
            .recover_system_locally(RaftId(request.raft_id), last.map(SurveyPosition::from))
            .await
        {
            Ok(raft) => RecoverSystemReply { raft_id: raft.0, detail: String::new() },
            Err(detail) => RecoverSystemReply { raft_id: 0, detail },
        };
        Ok(Response::new(reply))
    }

    async fn copy_state(
        &self,
        request: Request<CopyStateRequest>,
    ) -> Result<Response<StateParts>, tonic::Status> {
        let caller = self.admit(&request, request.get_ref().envelope.as_ref())?;
        let next_index_min = request.get_ref().next_index_min;
        state_copy::serve(&self.context, caller, next_index_min).await.map(Response::new)
    }

    async fn rejoin(
        &self,
        request: Request<RejoinRequest>,
    ) -> Result<Response<RejoinReply>, tonic::Status> {
        let caller = self.admit(&request, request.get_ref().envelope.as_ref())?;
        let raft_id_min = request.get_ref().raft_id_min;
        rejoin::serve(&self.context, caller.node, raft_id_min).await.map(Response::new)
    }

    async fn hand_over(
        &self,
        request: Request<HandOverRequest>,
    ) -> Result<Response<HandOverReply>, tonic::Status> {
        let caller = self.admit(&request, request.get_ref().envelope.as_ref())?;
        let done = spread::serve(&self.context, caller.group, NodeId(request.get_ref().node)).await;
        Ok(Response::new(HandOverReply { done }))
    }

    async fn adopt_system(
        &self,
        request: Request<AdoptSystemRequest>,
    ) -> Result<Response<AdoptSystemReply>, tonic::Status> {
        self.admit(&request, request.get_ref().envelope.as_ref())?;
        let adopted = AdoptedPlacement {
            generation: Generation(request.get_ref().generation),
            raft: RaftId(request.get_ref().raft_id),
        };
        if !is_newer(&self.context, adopted) {
            return Err(tonic::Status::failed_precondition(
                "this node knows a placement of the system group that is as new or newer",
            ));
        }
        // If the queue is full, it already holds an equivalent order.
        let _waiting = self.context.orders.try_send(RecoveryOrder::Adopt(adopted));
        Ok(Response::new(AdoptSystemReply {}))
    }
}

#[cfg(test)]
mod tests {
    use super::{ProposalReply, Status, status_reply, withhold_largest};

    #[test]
    fn large_outcomes_wait_for_another_reply() {
        let mut replies = [10 << 20, 100, 9 << 20, 100]
            .map(|bytes| ProposalReply { detail: "x".repeat(bytes), ..status_reply(Status::Ok) });
        withhold_largest(&mut replies);
        assert_eq!(replies.map(|it| it.status() == Status::Ok), [false, true, true, true]);
    }
}
