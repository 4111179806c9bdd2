//! The task that fetches read ids from a group's leader, for the readers that a round could not
//! serve. It retries, and follows elections.
//!
//! Only one fetch per group is in flight. A reader that arrives meanwhile waits for the next one,
//! because the current fetch may predate its request. Fetchers on other nodes queue as readers at
//! the leader, so one quorum confirmation serves the readers of all nodes.
//!
//! A fetch starts again as soon as this node learns of a new leader. During a transfer of the
//! leadership, the fetchers of the old and the new leader could otherwise wait for each other.

use std::pin::pin;
use std::sync::Arc;

use metrics::Counter;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::errors::{LinearizableReadError, RaftError};
use openraft::{LinearizerOption, ReadPolicy};
use skep_placement::ids::{GroupId, NodeId, RaftId};
use tokio::sync::mpsc;
use tokio::time::Instant;

use super::read_id::{ReadId, ReadIds, WaitingReader};
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::replica::leader_of;
use crate::consensus::replica::state_machine::StateMachine;
use crate::consensus::transport::codec::optional_node;
use crate::metrics as names;
use crate::types::{MemberNode, Raft, TypeConfig};
use crate::wire::raft::v1::{ReadIdRequest, Status};

/// The task that fetches read ids for one replica.
pub(crate) struct ReadIdFetcher {
    queue: mpsc::Receiver<WaitingReader>,
    context: Arc<Context>,
    group: GroupId,
    raft: Raft<StateMachine>,
    obtained: Counter,
}

/// Creates a queue of readers and the task that serves it.
pub(crate) fn read_ids(
    context: Arc<Context>,
    group: GroupId,
    raft: Raft<StateMachine>,
    label: &str,
) -> (ReadIds, ReadIdFetcher) {
    let (fetcher, queue) = mpsc::channel(limits::WAITING_READERS_MAX);
    let obtained = metrics::counter!(names::READ_IDS_TOTAL, "group" => label.to_owned());
    let ids =
        ReadIds { rounds: context.readers.sender.clone(), fetcher, obtained: obtained.clone() };
    (ids, ReadIdFetcher { queue, context, group, raft, obtained })
}

impl ReadIdFetcher {
    /// Serves readers until the node shuts down.
    pub(crate) async fn run(mut self) {
        let mut stop = self.context.stop.subscribe();
        loop {
            let first = tokio::select! {
                biased;
                _ = stop.wait_for(|stop| *stop) => return,
                first = self.queue.recv() => first,
            };
            let Some(first) = first else { return };
            let mut readers = vec![first];
            while let Ok(next) = self.queue.try_recv() {
                readers.push(next);
            }
            let fetched = tokio::select! {
                biased;
                _ = stop.wait_for(|stop| *stop) => return,
                found = self.fetch(&readers) => found.map(|index| ReadId { index, holder: None }),
            };
            for reader in readers {
                // The reader may have stopped waiting.
                let _gone = reader.answer.send(fetched.clone());
            }
        }
    }

    /// Retries until it has a read id or no reader is waiting any more.
    async fn fetch(&self, readers: &[WaitingReader]) -> Result<u64, String> {
        let latest =
            readers.iter().map(|reader| reader.deadline).max().unwrap_or_else(Instant::now);
        // Stop early, so that the readers learn the reason before they time out.
        let deadline = latest.checked_sub(limits::ANSWER_MARGIN).unwrap_or(latest);
        let mut hint = None;
        let mut hops = 0;
        loop {
            // Limit the attempt, so that a dead leader leaves time to retry with its successor.
            let attempt = deadline.min(Instant::now() + limits::READ_ID_ATTEMPT);
            let mut elected = pin!(wait_for_new_leader(&self.raft));
            let tried = tokio::select! {
                biased;
                tried = self.try_fetch(hint, attempt) => tried,
                () = &mut elected => {
                    hint = None;
                    continue;
                }
            };
            let (why, leader) = match tried {
                Ok(index) => {
                    self.obtained.increment(1);
                    return Ok(index);
                }
                Err(missed) => missed,
            };
            hint = leader;
            hops += 1;
            let pause = if hint.is_some() && hops % limits::HOPS_MAX != 0 {
                Instant::now()
            } else {
                Instant::now() + limits::RETRY_PAUSE
            };
            if pause >= deadline || readers.iter().all(|reader| reader.answer.is_closed()) {
                return Err(why);
            }
            if tokio::time::timeout_at(pause, elected).await.is_ok() {
                hint = None;
            }
        }
    }

    /// Makes one attempt, at the redirect target or else at the known leader.
    async fn try_fetch(
        &self,
        hint: Option<NodeId>,
        deadline: Instant,
    ) -> Result<u64, (String, Option<NodeId>)> {
        let leader = hint.or_else(|| leader_of(&self.raft).map(|(_, node)| node));
        let Some(leader) = leader else { return Err(("the group has no leader".to_owned(), None)) };
        if leader == self.context.options.node {
            return confirm(&self.raft, deadline).await;
        }
        let left = deadline.saturating_duration_since(Instant::now());
        let request = ReadIdRequest {
            envelope: Some(self.context.envelope(self.group, RaftId(0), RaftId(0))),
            timeout_ms: u64::try_from(left.as_millis()).unwrap_or(u64::MAX),
        };
        let reply =
            match tokio::time::timeout_at(deadline, self.context.lines.read_id(leader, request))
                .await
            {
                Ok(Ok(reply)) => reply,
                Ok(Err(status)) => {
                    return Err((format!("node {leader}: {}", status.message()), None));
                }
                Err(_elapsed) => {
                    return Err((format!("node {leader} did not answer in time"), None));
                }
            };
        match reply.status() {
            Status::Ok => Ok(reply.index),
            Status::NotLeader => {
                Err((format!("node {leader} does not lead"), optional_node(reply.leader_node)))
            }
            status => Err((format!("node {leader}: {}", status.as_str_name()), None)),
        }
    }
}

/// Waits until a leader is known that differs from the one at the time of this call.
fn wait_for_new_leader(raft: &Raft<StateMachine>) -> impl Future<Output = ()> + use<> {
    let mut server = raft.server_metrics();
    let known = server.borrow_watched().current_leader;
    async move {
        while server.borrow_watched().current_leader.is_none_or(|leader| Some(leader) == known) {
            if server.changed().await.is_err() {
                std::future::pending::<()>().await;
            }
        }
    }
}

/// Confirms local leadership with a quorum, and returns the index that readers must wait for.
async fn confirm(
    raft: &Raft<StateMachine>,
    deadline: Instant,
) -> Result<u64, (String, Option<NodeId>)> {
    let left = deadline.saturating_duration_since(Instant::now());
    let option = LinearizerOption::from(ReadPolicy::ReadIndex).with_wait_timeout(left);
    match tokio::time::timeout_at(deadline, raft.get_read_log_id(option)).await {
        Ok(Ok((read, _applied))) => Ok(read.index()),
        Ok(Err(error)) => Err((error.to_string(), hinted(&error))),
        Err(_elapsed) => Err(("no quorum confirmed in time that this node leads".to_owned(), None)),
    }
}

fn hinted(error: &RaftError<TypeConfig, LinearizableReadError<TypeConfig>>) -> Option<NodeId> {
    match error {
        RaftError::APIError(LinearizableReadError::ForwardToLeader(forward)) => {
            forward.leader_node.map(MemberNode::node)
        }
        _ => None,
    }
}
