//! The *standing* of a replica: its vote and its commit index, read without waking Raft's task.
//!
//! Invariant: **a leader lists its voters only if no replica can have applied more than the commit
//! index that it reports.** openraft's metrics lag, so they count only if they include every commit
//! that the leader has stored for its own state machine or announced to a follower.

use std::sync::atomic::Ordering;

use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use skep_placement::ids::{Generation, GroupId};
use tonic::Status;

use super::gateway_calls::views_differ;
use crate::consensus::context::Context;
use crate::consensus::replica::Replica;
use crate::consensus::transport::admission::admit;
use crate::options::PeerIdentity;
use crate::types::Vote;
use crate::wire::raft::v1::{AskedGroup, Standing, StandingsReply, StandingsRequest};

/// Returns the standing of a replica that takes part in its group.
pub(super) fn of(replica: &Replica) -> Option<Standing> {
    if replica.alarm.is_halted() {
        return None;
    }
    let voted = Vote::from(replica.log.vote().ok()??).leader_id;
    let stored = replica.log.committed().ok()?.map_or(0, |position| position.index);
    let mut standing = Standing {
        group: replica.group.0,
        raft_id: replica.id.0,
        term: voted.term,
        voted_for: voted.node_id,
        committed: stored.max(replica.announced_commit.load(Ordering::Acquire)),
        voters: Vec::new(),
    };
    let metrics = replica.raft.metrics();
    let metrics = metrics.borrow_watched();
    let membership = &metrics.membership_config;
    // Until a leader has committed an entry of its own, it may not know all earlier commits.
    if metrics.state == ServerState::Leader
        && voted.node_id == replica.id.0
        && let Some(committed) = metrics.local_committed.max(metrics.cluster_committed)
        && committed.leader_id == voted
        && committed.index >= standing.committed
        && membership.log_id().is_some_and(|written| written.index <= committed.index)
        && let [voters] = membership.membership().get_joint_config().as_slice()
        && voters.contains(&replica.id.0)
    {
        standing.committed = committed.index;
        standing.voters.extend(voters);
    }
    metrics.running_state.is_ok().then_some(standing)
}

/// Answers a call of another node's read round.
pub(crate) fn serve(
    context: &Context,
    identity: Option<PeerIdentity>,
    request: &StandingsRequest,
) -> Result<StandingsReply, Status> {
    let caller = admit(context, identity, request.envelope.as_ref())?;
    if views_differ(context, caller) {
        return Err(Status::failed_precondition("the caller knows another state of the cluster"));
    }
    // A leader that was put back to a snapshot has its old vote, but has forgotten commits.
    let is_current = request.seen.is_some_and(|seen| context.lines.progress.has_reached(seen));
    let report = |asked: &AskedGroup| {
        let replica = context.replica(GroupId(asked.group))?;
        if context.generation(replica.group) != Some(Generation(asked.generation)) {
            return None;
        }
        let standing = of(&replica).filter(|it| is_current || it.voters.is_empty())?;
        if !standing.voters.is_empty() {
            replica.commit_notices.demand(caller.node, standing.committed);
        }
        Some(standing)
    };
    Ok(StandingsReply { standings: request.groups.iter().filter_map(report).collect() })
}
