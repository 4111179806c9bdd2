//! The *standing* of a replica: its vote and its commit index, read without waking Raft's task.
//!
//! Invariant: **a leader lists its voters only if no replica can have applied more than the commit
//! index that it reports.** openraft's metrics lag, so they count only if they include every commit
//! that the leader has stored for its own state machine or announced to a follower.

use std::sync::atomic::Ordering;

use openraft::async_runtime::watch::WatchReceiver;
use openraft::{RaftMetrics, ServerState};
use skep_placement::ids::{Generation, GroupId};
use tonic::Status;

use super::gateway_calls::views_differ;
use crate::consensus::context::Context;
use crate::consensus::replica::Replica;
use crate::consensus::transport::admission::admit;
use crate::options::PeerIdentity;
use crate::types::{LeaderId, TypeConfig, Vote};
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
    list_voters(&mut standing, voted, &metrics);
    metrics.running_state.is_ok().then_some(standing)
}

/// Adds the voters and the exact commit index, if the standing is that of a steady leader.
fn list_voters(standing: &mut Standing, voted: LeaderId, metrics: &RaftMetrics<TypeConfig>) {
    let membership = &metrics.membership_config;
    // Until a leader has committed an entry of its own, it may not know all earlier commits.
    if metrics.state == ServerState::Leader
        && voted.node_id == standing.raft_id
        && let Some(committed) = metrics.local_committed.max(metrics.cluster_committed)
        && committed.leader_id == voted
        && committed.index >= standing.committed
        && membership.log_id().is_some_and(|written| written.index <= committed.index)
        && let [voters] = membership.membership().get_joint_config().as_slice()
        && voters.contains(&standing.raft_id)
    {
        standing.committed = committed.index;
        standing.voters.extend(voters);
    }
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

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;
    use std::sync::Arc;

    use super::*;
    use crate::log::LogPosition;
    use crate::types::{LogId, Membership, StoredMembership};

    fn id(term: u64, index: u64) -> LogId {
        LogId::from(LogPosition { term, leader: 1, index })
    }

    /// Returns the voters that the leader of term 2 lists, after it has stored the commit of 7.
    fn listed(committed: LogId, changed_at: u64, halves: &[[u64; 3]]) -> Vec<u64> {
        let halves = halves.iter().copied().map(BTreeSet::from).collect();
        let members = Membership::new_with_defaults(halves, []);
        let mut metrics = RaftMetrics::<TypeConfig>::new_initial(1);
        metrics.state = ServerState::Leader;
        metrics.local_committed = Some(committed);
        metrics.membership_config =
            Arc::new(StoredMembership::new(Some(id(1, changed_at)), members));
        let mut standing = Standing { raft_id: 1, committed: 7, ..Standing::default() };
        list_voters(&mut standing, Vote::new_committed(2, 1).leader_id, &metrics);
        standing.voters
    }

    #[test]
    fn only_a_steady_leader_lists_its_voters() {
        let old = [1, 2, 3];
        let new = [2, 3, 4];
        assert_eq!(listed(id(2, 7), 3, &[old]), old);
        assert!(listed(id(1, 7), 3, &[old]).is_empty(), "it has committed no entry of its own");
        assert!(listed(id(2, 6), 3, &[old]).is_empty(), "its metrics lag");
        assert!(listed(id(2, 7), 8, &[old]).is_empty(), "the members are not committed");
        assert!(listed(id(2, 7), 3, &[old, new]).is_empty(), "the members are changing");
        assert!(listed(id(2, 7), 3, &[new]).is_empty(), "it has been removed");
    }
}
