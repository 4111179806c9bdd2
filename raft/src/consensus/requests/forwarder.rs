//! The task that sends the commands queued in [`super::forward`] to their leaders. Each leader has
//! a *lane*, which holds the commands that wait for it and limits the number of calls in flight to
//! it.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;

use futures_util::future::OptionFuture;
use prost::Message;
use skep_metadata::wire::meta::v1::Proposal;
use skep_placement::ids::RaftId;
use tokio::sync::OwnedSemaphorePermit;
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep_until};

use super::forward::{Destination, ForwardError, Lane, QueuedForward};
use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::metrics as names;
use crate::wire::raft::v1::metadata_client::MetadataClient;
use crate::wire::raft::v1::{ProposalReply, ProposeRequest};

/// Forwards commands until the node shuts down. Calls in flight are then dropped, and their callers
/// get [`ForwardError::MaybeProposed`].
pub(crate) async fn run(context: Arc<Context>) {
    let Some(mut queue) = context.forwards.take() else { return };
    let mut lanes: BTreeMap<Destination, Lane> = BTreeMap::new();
    let mut calls = JoinSet::new();
    let mut stop = context.stop.subscribe();
    loop {
        let due_at = lanes.values().filter_map(Lane::due_at).min();
        tokio::select! {
            biased;
            _ = stop.wait_for(|stop| *stop) => return,
            Some(_ended) = calls.join_next() => {}
            Some(()) = OptionFuture::from(due_at.map(sleep_until)) => {}
            next = queue.recv() => match next {
                Some(next) => lanes.entry(next.destination).or_default().waiting.push_back(next),
                None => return,
            },
        }
        // Yield once, so that commands that are about to arrive join this call.
        tokio::task::yield_now().await;
        while let Ok(next) = queue.try_recv() {
            lanes.entry(next.destination).or_default().waiting.push_back(next);
        }
        for (destination, lane) in &mut lanes {
            while lane.should_send() {
                let Ok(permit) = Arc::clone(&lane.calls).try_acquire_owned() else { break };
                let taken = lane.take();
                if !taken.is_empty() {
                    lane.note_call(context.lines.latencies.delay_to(destination.node));
                    calls.spawn(send_batch(Arc::clone(&context), *destination, taken, permit));
                }
            }
        }
        // Drop idle lanes.
        lanes.retain(|_way, lane| {
            !lane.waiting.is_empty()
                || lane.calls.available_permits() < limits::FORWARDS_IN_FLIGHT_MAX
        });
    }
}

/// Sends a batch in one call and answers each of its callers. Each command holds a permit, `room`,
/// for its bytes in the queue's memory budget. The permit is kept until the caller is answered, so
/// that commands in flight still count against that budget.
async fn send_batch(
    context: Arc<Context>,
    destination: Destination,
    taken: Vec<QueuedForward>,
    permit: OwnedSemaphorePermit,
) {
    let latest = taken.iter().map(|waiting| waiting.deadline).max().unwrap_or_else(Instant::now);
    let (proposals, callers): (Vec<_>, Vec<_>) = taken
        .into_iter()
        .map(|waiting| (*waiting.proposal, (waiting.answer, waiting.room)))
        .unzip();
    metrics::histogram!(names::FORWARDED_COMMANDS)
        .record(f64::from(u32::try_from(proposals.len()).unwrap_or(u32::MAX)));
    let replies = call(&context, destination, proposals, latest).await;
    drop(permit);
    let replies = match replies {
        Ok(replies) if replies.len() == callers.len() => replies.into_iter().map(Ok).collect(),
        Ok(_) => vec![
            Err(ForwardError::MaybeProposed(format!(
                "node {} sent the wrong number of replies",
                destination.node
            )));
            callers.len()
        ],
        Err(missed) => vec![Err(missed); callers.len()],
    };
    for ((caller, _room), reply) in callers.into_iter().zip(replies) {
        // The caller may have stopped waiting.
        let _gone = caller.send(reply);
    }
}

async fn call(
    context: &Context,
    destination: Destination,
    proposals: Vec<Proposal>,
    deadline: Instant,
) -> Result<Vec<ProposalReply>, ForwardError> {
    let Destination { group, node } = destination;
    let channel = context
        .peers
        .channel(node)
        .map_err(|error| ForwardError::NotProposed(error.to_string()))?;
    let left = deadline.saturating_duration_since(Instant::now());
    let is_small =
        proposals.iter().map(Proposal::encoded_len).sum::<usize>() <= limits::LINE_CALL_BYTES_MAX;
    let request = ProposeRequest {
        envelope: Some(context.envelope(group, RaftId(0), RaftId(0))),
        proposals,
        timeout_ms: u64::try_from(left.as_millis()).unwrap_or(u64::MAX),
    };
    let sent = async {
        // A small call travels on the node's *line*, a long-lived stream that all small calls to
        // that node share. A large call gets its own RPC, so that it does not delay them.
        if is_small {
            return context.lines.propose(node, request).await;
        }
        let client = MetadataClient::new(channel);
        let mut client = client
            .max_decoding_message_size(limits::MESSAGE_BYTES_MAX)
            .max_encoding_message_size(limits::MESSAGE_BYTES_MAX);
        context.lines.counts.propose.increment(1);
        client.propose(request).await.map(tonic::Response::into_inner)
    };
    // Limit the attempt, so that a dead leader leaves time to retry with its successor.
    match tokio::time::timeout(limits::PROPOSAL_ATTEMPT, sent).await {
        Ok(Ok(reply)) => Ok(reply.replies),
        Ok(Err(status)) if is_surely_not_handled(&status) => {
            Err(ForwardError::NotProposed(format!("node {node}: {}", status.message())))
        }
        Ok(Err(status)) => {
            Err(ForwardError::MaybeProposed(format!("node {node}: {}", status.message())))
        }
        Err(_elapsed) => {
            Err(ForwardError::MaybeProposed(format!("node {node} did not answer in time")))
        }
    }
}

/// Returns true if a failed call cannot have been handled, because the connection was never
/// established or the envelope was rejected.
fn is_surely_not_handled(status: &tonic::Status) -> bool {
    if matches!(
        status.code(),
        tonic::Code::PermissionDenied
            | tonic::Code::FailedPrecondition
            | tonic::Code::Unauthenticated
            | tonic::Code::Unimplemented
    ) {
        return true;
    }
    let mut source = status.source();
    while let Some(error) = source {
        if error.is::<tonic::ConnectError>() {
            return true;
        }
        source = error.source();
    }
    false
}
