//! Sends a query to the nodes that have a replica of its group.
//!
//! A follower has to ask the leader for a read id, which costs the leader as much as a lookup. So a
//! lone lookup goes to the leader. Scans, and lookups that are frequent enough to share read ids,
//! go to the replica that [`holders`](crate::consensus::placement::directory::Directory::holders)
//! puts first, which differs from gateway to gateway. A query that began early brings its own read
//! id, and goes to a replica that is known to have it.

use std::fmt::Display;
use std::sync::Arc;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use prost::Message;
use skep_admission::fair_share::{self, PeerCall};
use skep_metadata::wire::meta::v1::{Answer, Query};
use skep_placement::ids::{GroupId, NodeId, RaftId};
use tokio::task::JoinSet;
use tokio::time::Instant;
use tonic::Code;

use super::read::is_cheap_query;
use super::read_id::ReadId;
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::transport::codec::optional_node;
use crate::errors::QueryError;
use crate::wire::raft::v1::metadata_client::MetadataClient;
use crate::wire::raft::v1::{QueryReply, QueryRequest, Status};

impl Context {
    /// Sends a lookup to the holder of its read id, once it is the account's turn.
    pub(super) async fn look_up_at(
        &self,
        read_id: ReadId,
        group: GroupId,
        query: Query,
        deadline: Instant,
    ) -> Option<Answer> {
        let _turn = tokio::time::timeout_at(deadline, PeerCall::Lookup(group).turn()).await.ok()?;
        let node = read_id.holder.filter(|node| !self.remote_reads.is_slow(*node))?;
        let answer = self.query_remote(node, group, query, Some(read_id.index), deadline).await;
        if answer.is_err() && Instant::now() >= deadline {
            self.remote_reads.mark_slow(node);
        }
        answer.ok()
    }

    /// Asks other nodes once it is the account's turn. This runs in a task of its own, so that a
    /// response that a slow client has stopped reading does not keep the turn.
    pub(super) async fn query_in_turn(
        self: &Arc<Self>,
        nodes: Vec<NodeId>,
        group: GroupId,
        query: &Arc<Query>,
        read_id: Option<ReadId>,
        deadline: Instant,
    ) -> Result<Answer, QueryError> {
        let call =
            if is_cheap_query(query) { PeerCall::Lookup(group) } else { PeerCall::Scan(group) };
        let (context, query, mut task) = (Arc::clone(self), Arc::clone(query), JoinSet::new());
        task.spawn(fair_share::inherit(async move {
            let _turn =
                tokio::time::timeout_at(deadline, call.turn()).await.map_err(|_elapsed| {
                    QueryError::unavailable("the account's earlier queries are running")
                })?;
            context.query_any(nodes, group, &query, read_id, deadline).await
        }));
        let answered = task.join_next().await.and_then(Result::ok);
        answered.ok_or_else(|| QueryError::unavailable("the query was interrupted"))?
    }

    /// Asks the nodes in turn, and returns the first answer. A silent node may be dead or only
    /// slow, so the call to it keeps running while the next node is asked.
    async fn query_any(
        &self,
        mut nodes: Vec<NodeId>,
        group: GroupId,
        query: &Query,
        read_id: Option<ReadId>,
        deadline: Instant,
    ) -> Result<Answer, QueryError> {
        let running = self.remote_reads.begin(group);
        if let Some(leader) = self.leader_hint(group).filter(|node| *node != self.options.node) {
            if !nodes.contains(&leader) {
                nodes.push(leader);
            }
            if is_cheap_query(query) && running.count() <= limits::LEADER_LOOKUPS_MAX {
                nodes.sort_by_key(|node| *node != leader);
            }
        }
        // Another follower may still wait for the notice of that commit.
        if let Some(holder) = read_id.and_then(|read_id| read_id.holder) {
            nodes.sort_by_key(|node| *node != holder);
        }
        let index = read_id.map(|read_id| read_id.index);
        nodes.sort_by_cached_key(|node| {
            self.remote_reads.is_slow(*node) || !self.clocks.has_heard(*node)
        });
        let (mut nodes, mut calls) = (nodes.into_iter(), FuturesUnordered::new());
        let (mut why, mut unanswered) = (String::new(), Vec::new());
        loop {
            if let Some(node) = nodes.next() {
                let call = self.query_remote(node, group, query.clone(), index, deadline);
                calls.push(async move { (node, call.await) });
                unanswered.push(node);
            }
            match tokio::time::timeout(limits::QUERY_HEDGE_AFTER, calls.next()).await {
                Ok(Some((node, Ok(answer)))) => {
                    for overtaken in unanswered.into_iter().take_while(|other| *other != node) {
                        self.remote_reads.mark_slow(overtaken);
                    }
                    return Ok(answer);
                }
                Ok(Some((node, Err(QueryError::Unavailable { why: failed, .. })))) => {
                    unanswered.retain(|other| *other != node);
                    why = failed;
                }
                Ok(Some((_, Err(lasting)))) => return Err(lasting),
                Ok(None) => return Err(QueryError::unavailable(why)),
                Err(_elapsed) => {}
            }
        }
    }

    async fn query_remote(
        &self,
        node: NodeId,
        group: GroupId,
        query: Query,
        read_id: Option<u64>,
        deadline: Instant,
    ) -> Result<Answer, QueryError> {
        let failed = |why: &dyn Display| QueryError::unavailable(format!("node {node}: {why}"));
        let left = deadline.saturating_duration_since(Instant::now());
        let request = QueryRequest {
            envelope: Some(self.envelope(group, RaftId(0), RaftId(0))),
            query: Some(query),
            timeout_ms: u64::try_from(left.as_millis()).unwrap_or(u64::MAX),
            hops: 1,
            read_id,
            account: fair_share::current_account()
                .map(|id| id.0.to_vec())
                .unwrap_or_default()
                .into(),
        };
        let sent = self.send_query(node, request);
        let reply = match tokio::time::timeout_at(deadline, sent).await {
            Ok(Ok(reply)) => reply,
            Ok(Err(status)) => return Err(failed(&status.message())),
            Err(_elapsed) => return Err(failed(&"no answer in time")),
        };
        if let Some(leader) = optional_node(reply.leader_node) {
            self.set_leader_hint(group, Some(leader));
        }
        match reply.status() {
            // Decoding from a slice copies each field. Otherwise an id that somebody keeps, such as
            // in a cache, would keep the whole reply alive.
            Status::Ok => Answer::decode(&reply.answer[..]).map_err(|error| failed(&error)),
            Status::TooLarge => Err(QueryError::TooLarge),
            status => Err(failed(&status.as_str_name())),
        }
    }

    /// Sends a small lookup on a line, and any other query as a call of its own.
    async fn send_query(
        &self,
        node: NodeId,
        request: QueryRequest,
    ) -> Result<QueryReply, tonic::Status> {
        if request.query.as_ref().is_some_and(is_cheap_query)
            && request.encoded_len() <= limits::LINE_CALL_BYTES_MAX
        {
            match self.lines.lookup(node, request.encode_to_vec().into()).await {
                // The answer is too large for a line.
                Err(status) if status.code() == Code::OutOfRange => {}
                replied => return replied,
            }
        }
        let channel = self.peers.channel_for_clients(node);
        let channel = channel.map_err(|error| tonic::Status::unavailable(error.to_string()))?;
        let mut client =
            MetadataClient::new(channel).max_decoding_message_size(limits::MESSAGE_BYTES_MAX);
        self.lines.counts.query.increment(1);
        let reply = Box::pin(client.query(request)).await?;
        Ok(reply.into_inner())
    }
}
