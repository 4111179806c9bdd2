//! Outgoing Raft RPCs from a local leader or candidate to other members.
//!
//! The channel verifies the node's certificate and the envelope names the member, so a call can
//! never reach the wrong placement. Every call has a deadline.

use std::collections::BTreeMap;
use std::future::Future;
use std::io;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::{Duration, Instant};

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
use crate::consensus::replica::catch_up::CatchUps;
use crate::consensus::replica::snapshot::SnapshotFolder;
use crate::consensus::replica::snapshot_sender::{self, SendError};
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
    pub(crate) catch_ups: Arc<CatchUps>,
}

impl Network {
    pub(crate) fn new(context: Arc<Context>, group: GroupId, raft: RaftId) -> Self {
        Self {
            context,
            group,
            raft,
            acknowledged: BTreeMap::new(),
            announced: Arc::default(),
            catch_ups: Arc::default(),
        }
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
            catch_ups: Arc::clone(&self.catch_ups),
            warned_at: None,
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
    catch_ups: Arc<CatchUps>,
    /// The time of the last warning about a snapshot. All its attempts use one client.
    warned_at: Option<Instant>,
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

    /// Logs a failed transfer of a snapshot, unless one was logged recently.
    fn warn_of(&mut self, error: &SendError) {
        let waits_its_turn =
            matches!(error, SendError::Refused(status) if status.code() == Code::ResourceExhausted);
        let is_due = self.warned_at.is_none_or(|at| at.elapsed() >= limits::SNAPSHOT_WARNING_PAUSE);
        if is_due && !waits_its_turn {
            self.warned_at = Some(Instant::now());
            let node = self.node;
            tracing::warn!(group = %self.group, %node, %error, "cannot send a snapshot");
        }
    }

    /// Waits for a reply, with a timeout.
    async fn call<T>(
        &self,
        action: RPCTypes,
        timeout: Duration,
        answer: impl Future<Output = Result<Response<T>, Status>>,
    ) -> Result<T, RpcError> {
        match tokio::time::timeout(timeout, answer).await {
            Ok(Ok(response)) => Ok(response.into_inner()),
            Ok(Err(status)) => Err(from_status(&status)),
            Err(_elapsed) => {
                Err(Timeout { action, id: self.from.0, target: self.to.0, timeout }.into())
            }
        }
    }
}

/// Returns the timeout of a call with `bytes` of entries. openraft's own are too short for a slow
/// disk or link, and a call that has timed out is repeated at the same size.
fn timeout_of(option: &RPCOption, bytes: usize) -> Duration {
    let seconds = u64::try_from(bytes / limits::APPEND_BYTES_PER_SECOND_MIN).unwrap_or(0);
    limits::APPEND_DEADLINE.max(option.hard_ttl()) + Duration::from_secs(seconds)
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
        let bytes: usize = request.entries.iter().map(Bytes::len).sum();
        let first = rpc.entries.first().map_or(u64::MAX, |entry| entry.log_id.index);
        let too_slow = || Status::unavailable("the log needs the room of these entries");
        let sent = async {
            if self.catch_ups.is_withdrawn(first) {
                return Err(too_slow());
            }
            if bytes <= limits::LINE_CALL_BYTES_MAX {
                return self.context.lines.append(self.node, request).await.map(Response::new);
            }
            let mut client =
                self.client().map_err(|error| Status::unavailable(error.to_string()))?;
            self.context.lines.counts.append.increment(1);
            tokio::select! {
                reply = Box::pin(client.append(request)) => reply,
                () = Box::pin(self.catch_ups.withdrawn(first)) => Err(too_slow()),
            }
        };
        let reply = self.call(RPCTypes::AppendEntries, timeout_of(&option, bytes), sent).await?;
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
        let lines = Arc::clone(&self.context.lines);
        let node = self.node;
        let delay = move || lines.latencies.delay_to(node);
        let appends: BoxStream<'static, AppendEntriesRequest<TypeConfig>> = match replica {
            Some(replica) => replica.commit_notices.thin_out(node, input, delay),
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
        let reply = self.call(RPCTypes::Vote, timeout_of(&option, 0), client.vote(request)).await?;
        codec::read_vote_reply(&reply).map_err(malformed)
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, RpcError> {
        // On slow disks, each election would otherwise be overtaken by the next.
        let replica = self.context.replica(self.group);
        if replica.is_some_and(|it| it.awaits_election()) {
            return Err(
                Unreachable::new(&io::Error::other("the last election may still succeed")).into()
            );
        }
        let mut client = self.client()?;
        let request = codec::vote_request(&rpc, self.envelope());
        let reply =
            self.call(RPCTypes::PreVote, timeout_of(&option, 0), client.pre_vote(request)).await?;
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
        let index = snapshot.meta.last_log_id.map_or(0, |id| id.index);
        let hashes = Arc::clone(&self.catch_ups.hashes);
        let sending =
            Box::pin(snapshot_sender::send(client, self.envelope(), vote, snapshot, hashes));
        let sent = tokio::select! {
            closed = cancel => return Err(closed.into()),
            sent = self.catch_ups.track(self.to.0, index, sending) => sent,
        };
        sent.inspect_err(|error| self.warn_of(error))
            .map_err(|error| Unreachable::new(&error).into())
    }

    async fn transfer_leader(
        &mut self,
        rpc: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, RpcError> {
        let mut client = self.client()?;
        let mut request = codec::transfer_request(&rpc, self.envelope());
        if let Some(replica) = self.context.replica(self.group) {
            replica.note_transfer();
            request.set_reason(replica.timeline.hand_over_reason());
        }
        let reply = self
            .call(RPCTypes::TransferLeader, timeout_of(&option, 0), client.transfer_leader(request))
            .await?;
        codec::read_transfer_reply(&reply).map_err(malformed)
    }
}
