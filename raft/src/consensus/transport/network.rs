//! Outgoing Raft RPCs from a local leader or candidate to other members.
//!
//! The channel verifies the node's certificate and the envelope names the member, so a call can
//! never reach the wrong placement. Every call has a deadline.

use std::collections::BTreeMap;
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use bytes::Bytes;
use futures_util::future::BoxFuture;
use futures_util::stream::{BoxStream, Stream};
use openraft::errors::{
    NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout, Unreachable,
};
use openraft::network::{RPCOption, stream_append_sequential};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, TransferLeaderRequest,
    TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{OptionalSend, RPCTypes, RaftNetworkFactory, RaftNetworkV2};
use skep_placement::ids::{GroupId, NodeId, RaftId};
use tonic::{Code, Response, Status};

use super::codec;
use crate::consensus::context::Context;
use crate::consensus::integrity::reversion::{self, AcknowledgedIndex};
use crate::consensus::limits;
use crate::consensus::replica::snapshot::SnapshotFolder;
use crate::consensus::replica::snapshot_sender;
use crate::consensus::replica::state_machine::Snapshot;
use crate::format::raft_types::FormatError;
use crate::types::{MemberNode, TypeConfig, Vote};
use crate::wire::raft::v1::Envelope;
use crate::wire::raft::v1::raft_client::RaftClient;

type RpcError = RPCError<TypeConfig>;
type AppendReplies<'a> = BoxStream<'a, Result<AppendResult<TypeConfig>, RpcError>>;

/// The factory of connections for one local replica.
pub(crate) struct Network {
    pub(crate) context: Arc<Context>,
    pub(crate) group: GroupId,
    pub(crate) raft: RaftId,
    pub(crate) acknowledged: BTreeMap<u64, Arc<AcknowledgedIndex>>,
    /// The highest commit index that the replica has sent.
    pub(crate) announced: Arc<AtomicU64>,
}

impl Network {
    pub(crate) fn new(context: Arc<Context>, group: GroupId, raft: RaftId) -> Self {
        Self { context, group, raft, acknowledged: BTreeMap::new(), announced: Arc::default() }
    }
}

impl RaftNetworkFactory<TypeConfig> for Network {
    type Network = MemberClient;

    async fn new_client(&mut self, target: u64, node: &MemberNode) -> MemberClient {
        self.acknowledged.retain(|_member, index| Arc::strong_count(index) > 1);
        MemberClient {
            context: Arc::clone(&self.context),
            group: self.group,
            from: self.raft,
            to: RaftId(target),
            node: node.node(),
            acknowledged: Arc::clone(self.acknowledged.entry(target).or_default()),
            announced: Arc::clone(&self.announced),
        }
    }
}

/// A connection from a local replica to a remote member.
pub(crate) struct MemberClient {
    pub(super) context: Arc<Context>,
    pub(super) group: GroupId,
    pub(super) from: RaftId,
    pub(super) to: RaftId,
    pub(super) node: NodeId,
    acknowledged: Arc<AcknowledgedIndex>,
    announced: Arc<AtomicU64>,
}

impl MemberClient {
    fn client(&self) -> Result<RaftClient<tonic::transport::Channel>, RpcError> {
        let channel =
            self.context.peers.channel(self.node).map_err(|error| Unreachable::new(&error))?;
        Ok(RaftClient::new(channel)
            .max_decoding_message_size(limits::MESSAGE_BYTES_MAX)
            .max_encoding_message_size(limits::MESSAGE_BYTES_MAX))
    }

    pub(super) fn envelope(&self) -> Envelope {
        self.context.envelope(self.group, self.from, self.to)
    }

    /// Waits for a reply, with a timeout.
    async fn call<T>(
        &self,
        action: RPCTypes,
        option: &RPCOption,
        answer: impl Future<Output = Result<Response<T>, Status>>,
    ) -> Result<T, RpcError> {
        // openraft's timeouts are too short for a receiver that must sync a slow disk first.
        let timeout = limits::APPEND_DEADLINE.max(option.hard_ttl());
        match tokio::time::timeout(timeout, answer).await {
            Ok(Ok(response)) => Ok(response.into_inner()),
            Ok(Err(status)) => Err(from_status(&status)),
            Err(_elapsed) => {
                Err(Timeout { action, id: self.from.0, target: self.to.0, timeout }.into())
            }
        }
    }
}

/// Maps a gRPC status to openraft's error. openraft retries an unreachable member with backoff.
fn from_status(status: &Status) -> RpcError {
    match status.code() {
        Code::Cancelled | Code::Aborted | Code::Internal | Code::Unknown => {
            NetworkError::new(status).into()
        }
        _ => Unreachable::new(status).into(),
    }
}

fn malformed(error: FormatError) -> RpcError {
    NetworkError::new(&error).into()
}

impl RaftNetworkV2<TypeConfig> for MemberClient {
    type SnapshotData = Arc<SnapshotFolder>;

    async fn append_entries(
        &mut self,
        rpc: AppendEntriesRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, RpcError> {
        let was_covered = self.acknowledged.covers(&rpc);
        self.announced.fetch_max(rpc.leader_commit.map_or(0, |id| id.index), Ordering::AcqRel);
        let request = codec::append_request(&rpc, self.envelope());
        let sent = async {
            if request.entries.iter().map(Bytes::len).sum::<usize>() <= limits::LINE_CALL_BYTES_MAX
            {
                return self.context.lines.append(self.node, request).await.map(Response::new);
            }
            let mut client =
                self.client().map_err(|error| Status::unavailable(error.to_string()))?;
            Box::pin(client.append(request)).await
        };
        let reply = self.call(RPCTypes::AppendEntries, &option, sent).await?;
        let response = codec::read_append_reply(&reply, &rpc).map_err(malformed)?;
        if self.acknowledged.is_reverted_by(&rpc, was_covered, &response) {
            reversion::report(&self.context.warnings, self.node);
        }
        Ok(response)
    }

    fn stream_append<'s, S>(
        &'s mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'s, Result<AppendReplies<'s>, RpcError>>
    where
        S: Stream<Item = AppendEntriesRequest<TypeConfig>> + OptionalSend + Unpin + 'static,
    {
        // Nodes act on the system group's changes without reading, so they hear of them at once.
        let replica = self.context.replica(self.group).filter(|it| it.group != GroupId::SYSTEM);
        let appends: BoxStream<'static, AppendEntriesRequest<TypeConfig>> = match replica {
            Some(replica) => replica.commit_notices.thin_out(self.node, input),
            None => Box::pin(input),
        };
        stream_append_sequential::<TypeConfig, _, _>(self, appends, option)
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        let mut client = self.client()?;
        let request = codec::vote_request(&rpc, self.envelope());
        let reply = self.call(RPCTypes::Vote, &option, client.vote(request)).await?;
        codec::read_vote_reply(&reply).map_err(malformed)
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        let mut client = self.client()?;
        let request = codec::vote_request(&rpc, self.envelope());
        let reply = self.call(RPCTypes::PreVote, &option, client.pre_vote(request)).await?;
        codec::read_vote_reply(&reply).map_err(malformed)
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote,
        snapshot: Snapshot,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        let client = self.client()?;
        let sending = snapshot_sender::send(client, self.envelope(), vote, snapshot);
        tokio::select! {
            closed = cancel => Err(closed.into()),
            sent = sending => sent.map_err(|error| Unreachable::new(&error).into()),
        }
    }

    async fn transfer_leader(
        &mut self,
        rpc: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RpcError> {
        let mut client = self.client()?;
        let mut request = codec::transfer_request(&rpc, self.envelope());
        if let Some(replica) = self.context.replica(self.group) {
            request.set_reason(replica.timeline.hand_over_reason());
        }
        let reply =
            self.call(RPCTypes::TransferLeader, &option, client.transfer_leader(request)).await?;
        codec::read_transfer_reply(&reply).map_err(malformed)
    }
}
