//! Confirms that a leader still leads, with as few messages as a quorum allows.
//!
//! openraft confirms with a heartbeat to every member, and every node is a member of the system
//! group. Here the leader asks just enough voters for their votes, which they read from their logs.
//! Whenever that gives no clear answer, the caller falls back on openraft.
//!
//! Invariant: **a read id is returned only if a quorum still voted for this leader after the read
//! began.** A vote is in the log before anybody learns of it, and never decreases. So no later
//! leader had been elected when the read began. Timers only choose whom to ask.
//!
//! Source: Ongaro, "Consensus: Bridging Theory and Practice", section 6.4.

use std::sync::Arc;

use futures_util::StreamExt;
use futures_util::stream::FuturesUnordered;
use openraft::ServerState;
use openraft::async_runtime::watch::WatchReceiver;
use skep_placement::ids::{GroupId, NodeId, RaftId};
use tokio::time::{Instant, timeout_at};

use crate::consensus::context::Context;
use crate::consensus::limits;
use crate::consensus::replica::Replica;
use crate::consensus::replica::state_machine::StateMachine;
use crate::format::raft_types::{decode_vote, encode_vote};
use crate::types::{Raft, StoredMembership, Vote};
use crate::wire::raft::v1::ReadWitness;

/// The voters that answered a leader's last confirmation first.
#[derive(Debug, Default)]
pub(super) struct Confirmers {
    fastest: Vec<u64>,
    all_asked_at: Option<Instant>,
}

impl Confirmers {
    /// Returns a read id, or `None` if no quorum has confirmed it.
    pub(super) async fn confirm(
        &mut self,
        context: &Context,
        group: GroupId,
        raft: &Raft<StateMachine>,
    ) -> Option<u64> {
        let claim = LeaderClaim::of(raft).await?;
        let (now, needed) = (Instant::now(), claim.others_needed());
        let mut voters: Vec<u64> = claim.other_voters().collect();
        voters.sort_by_key(|voter| !self.fastest.contains(voter));
        let mut spare = Vec::new();
        if self.all_asked_at.is_some_and(|at| now < at + limits::CONFIRMERS_KEPT) {
            spare = voters.split_off(needed);
        } else {
            self.all_asked_at = Some(now);
        }
        let (mut calls, mut confirmed) = (FuturesUnordered::new(), Vec::new());
        let mut is_refused = false;
        while confirmed.len() < needed {
            for voter in std::mem::take(&mut voters) {
                calls.push(claim.ask(context, group, voter));
            }
            // openraft would wait for the same slow voters, but can use those of release 0.1.0.
            let wait = if spare.is_empty() && !is_refused {
                limits::READ_ID_ATTEMPT
            } else {
                limits::CONFIRMATION_HEDGE_AFTER
            };
            match timeout_at(now + wait, calls.next()).await {
                Ok(Some(Some(voter))) => confirmed.push(voter),
                Ok(None) | Err(_) if spare.is_empty() => return None,
                refused_or_slow => {
                    is_refused |= refused_or_slow.is_ok();
                    voters.append(&mut spare);
                }
            }
        }
        self.fastest = confirmed;
        Some(claim.committed)
    }
}

/// Returns the vote that a follower sends with its request for a read id, if that can spare the
/// leader a confirmation.
pub(super) fn witness(context: &Context, group: GroupId, leader: NodeId) -> Option<ReadWitness> {
    let replica = context.replica(group).filter(|replica| is_small(&replica.raft))?;
    Some(ReadWitness {
        raft_id: replica.id.0,
        vote: encode_vote(&current_vote(context, &replica)?),
        leader_progress: context.lines.progress.seen_of(leader),
    })
}

/// Returns a read id for the readers on `caller`, if its replica and this leader are a quorum.
pub(super) async fn witnessed(
    context: &Context,
    replica: &Replica,
    caller: NodeId,
    witness: Option<ReadWitness>,
) -> Option<u64> {
    let witness = witness?;
    // A leader that was put back to a snapshot has its old vote, but has forgotten commits.
    if !context.lines.progress.has_reached(witness.leader_progress?) {
        return None;
    }
    let claim = LeaderClaim::of(&replica.raft).await?;
    claim.is_quorum_with(caller, &witness).then_some(claim.committed)
}

/// Returns the latest vote of a replica that takes part in its group.
pub(crate) fn current_vote(context: &Context, replica: &Replica) -> Option<Vote> {
    if replica.alarm.is_halted() || !replica.is_in_raft() {
        return None;
    }
    context.log.existing(replica.group, replica.id)?.vote().ok()?.map(Vote::from)
}

/// Returns true if any two voters of the group are a quorum.
pub(super) fn is_small(raft: &Raft<StateMachine>) -> bool {
    let membership = Arc::clone(&raft.server_metrics().borrow_watched().membership_config);
    membership.voter_ids().count() <= limits::WITNESSED_VOTERS_MAX
}

/// The state of a replica that believes that it leads.
struct LeaderClaim {
    vote: Vote,
    committed: u64,
    membership: Arc<StoredMembership>,
}

impl LeaderClaim {
    /// Returns `None` unless the replica leads, votes, and has committed both its membership and an
    /// entry of its own. Until then, it may not know all that earlier leaders have committed.
    async fn of(raft: &Raft<StateMachine>) -> Option<Self> {
        let claim = raft.with_raft_state(|state| {
            let vote: Vote = *state.vote_ref();
            let committed = *state.local_committed().max(state.cluster_committed())?;
            let membership = Arc::clone(state.membership_state.effective());
            let is_steady = state.server_state == ServerState::Leader
                && committed.leader_id == vote.leader_id
                && membership.log_id().is_some_and(|written| written.index <= committed.index)
                && membership.membership().get_joint_config().len() == 1
                && membership.voter_ids().any(|voter| voter == vote.leader_id.node_id);
            is_steady.then_some(Self { vote, committed: committed.index, membership })
        });
        claim.await.ok()?
    }

    fn other_voters(&self) -> impl Iterator<Item = u64> {
        let own = self.vote.leader_id.node_id;
        self.membership.voter_ids().filter(move |voter| *voter != own)
    }

    fn others_needed(&self) -> usize {
        self.membership.voter_ids().count() / 2
    }

    fn is_backed_by(&self, vote: &[u8]) -> bool {
        decode_vote(vote).is_ok_and(|vote| vote.leader_id == self.vote.leader_id)
    }

    fn is_quorum_with(&self, caller: NodeId, witness: &ReadWitness) -> bool {
        self.others_needed() <= 1
            && self.other_voters().any(|voter| voter == witness.raft_id)
            && self.membership.get_node(&witness.raft_id).is_some_and(|it| it.node() == caller)
            && self.is_backed_by(&witness.vote)
    }

    /// Returns `voter` if it still votes for this leader.
    async fn ask(&self, context: &Context, group: GroupId, voter: u64) -> Option<u64> {
        let node = self.membership.get_node(&voter)?.node();
        let envelope = context.envelope(group, RaftId(self.vote.leader_id.node_id), RaftId(voter));
        let channel = context.peers.channel(node).ok()?;
        let vote = context.lines.current_vote(node, channel, envelope).await.ok()?;
        self.is_backed_by(&vote).then_some(voter)
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::types::{MemberNode, Membership};

    /// Returns the claim of member 1 in term 5. Members up to 9 that do not vote are learners.
    fn claim(voters: u64) -> LeaderClaim {
        let nodes: BTreeMap<u64, _> = (1..=9).map(|id| (id, MemberNode { node_id: id })).collect();
        let members = Membership::new(vec![(1..=voters).collect()], nodes).unwrap();
        let membership = Arc::new(StoredMembership::new(None, members));
        LeaderClaim { vote: Vote::new_committed(5, 1), committed: 7, membership }
    }

    #[test]
    fn the_leader_and_those_it_asks_are_the_smallest_majority() {
        let needed = [1, 2, 3, 4, 5, 6, 7].map(|voters| claim(voters).others_needed());
        assert_eq!(needed, [0, 1, 1, 2, 2, 3, 3]);
    }

    #[test]
    fn only_another_voter_with_the_same_vote_completes_a_quorum() {
        let counts = |voters, raft_id, node, vote: Vote| {
            let witness = ReadWitness { raft_id, vote: encode_vote(&vote), leader_progress: None };
            claim(voters).is_quorum_with(NodeId(node), &witness)
        };
        let same = Vote::new_committed(5, 1);
        assert!(counts(3, 2, 2, same));
        assert!(!counts(4, 2, 2, same), "two of four");
        assert!(!counts(3, 1, 1, same), "the leader itself");
        assert!(!counts(3, 4, 4, same), "a learner");
        assert!(!counts(3, 2, 3, same), "another node's replica");
        assert!(!counts(3, 2, 2, Vote::new(6, 3)), "a later term");
        assert!(!counts(3, 2, 2, Vote::new(5, 3)), "a later leader of the same term");
    }
}
