//! Moves a group's membership towards a target, one step at a time, on the group's leader.
//!
//! The pure function [`next`] chooses the step:
//!
//! - Only one member changes at a time.
//! - An unfinished joint configuration is completed first.
//! - A learner is promoted only when it has nearly caught up.
//! - A voter is demoted only when it has been replaced or is no longer needed.
//! - A departing voter becomes a learner before it is dropped.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use openraft::ChangeMembers;
use openraft::async_runtime::watch::WatchReceiver;

use crate::consensus::leadership::hand_over::{HandOver, Successor, hand_over};
use crate::consensus::limits;
use crate::consensus::replica::state_machine::StateMachine;
use crate::consensus::replica::{FlagGuard, Replica};
use crate::types::{MemberNode, Membership, Raft};
use crate::wire::raft::v1::{ChangeMemberRequest, ElectionReason};

/// The membership that a group should have, by Raft id.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct TargetMembership {
    pub(crate) voters: BTreeSet<u64>,
    pub(crate) learners: BTreeSet<u64>,
    pub(crate) nodes: BTreeMap<u64, MemberNode>,
}

impl TargetMembership {
    /// Extracts the target from a request.
    pub(crate) fn of(request: &ChangeMemberRequest) -> Self {
        Self {
            voters: request.voters.iter().copied().collect(),
            learners: request.learners.iter().copied().collect(),
            nodes: request
                .nodes
                .iter()
                .map(|member| (member.raft_id, MemberNode { node_id: member.node }))
                .collect(),
        }
    }
}

/// One step of a membership change.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum MembershipStep {
    /// The membership matches the target.
    Settled,
    /// The newest membership must be committed first.
    Wait,
    /// Complete an unfinished joint configuration.
    Finish,
    /// Start replicating to a new member.
    AddLearner(u64, MemberNode),
    /// Wait for a member to catch up with the leader.
    CatchUp(u64),
    /// Switch to these voters, which adds, removes or replaces one.
    Voters(BTreeSet<u64>),
    /// Transfer leadership to this member, because the leader is to be demoted.
    HandOver(u64),
    /// Stop replicating to a member.
    Drop(u64),
}

impl fmt::Display for MembershipStep {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            MembershipStep::Settled => f.write_str("nothing is left to do"),
            MembershipStep::Wait => f.write_str("the newest membership is not committed yet"),
            MembershipStep::Finish => f.write_str("leave the joint configuration"),
            MembershipStep::AddLearner(member, node) => {
                write!(f, "add member {member} on {node} as learner")
            }
            MembershipStep::CatchUp(member) => write!(f, "member {member} has not caught up yet"),
            MembershipStep::Voters(voters) => write!(f, "set the voters to {voters:?}"),
            MembershipStep::HandOver(member) => {
                write!(f, "hand leadership over to member {member}")
            }
            MembershipStep::Drop(member) => write!(f, "drop member {member}"),
        }
    }
}

/// A group's membership and replication progress, as its leader sees them.
#[derive(Clone, Debug)]
pub(crate) struct LeaderView {
    pub(crate) leader: u64,
    pub(crate) membership: Membership,
    /// True if the newest membership is committed.
    pub(crate) committed: bool,
    /// The lag in entries of each member that has answered.
    pub(crate) behind: BTreeMap<u64, u64>,
}

/// Decides the next step.
pub(crate) fn next(seen: &LeaderView, wanted: &TargetMembership) -> MembershipStep {
    if !seen.committed {
        return MembershipStep::Wait;
    }
    if seen.membership.get_joint_config().len() > 1 {
        return MembershipStep::Finish;
    }
    let voters: BTreeSet<u64> = seen.membership.voter_ids().collect();
    let members: BTreeSet<u64> = seen.membership.nodes().map(|(member, _)| *member).collect();
    // The target names no node for a member whose replica has not started, so it cannot be added
    // yet.
    let mut missing =
        wanted.voters.union(&wanted.learners).filter(|member| !members.contains(member));
    if let Some((member, node)) = missing.find_map(|member| wanted.nodes.get_key_value(member)) {
        return MembershipStep::AddLearner(*member, *node);
    }
    // A target without voters is the caller's mistake, never a request to dissolve the group.
    let surplus: Vec<u64> = voters.difference(&wanted.voters).copied().collect();
    let joining: Vec<u64> = wanted
        .voters
        .difference(&voters)
        .copied()
        .filter(|member| members.contains(member))
        .collect();
    let near = |member: &u64| {
        seen.behind.get(member).is_some_and(|behind| *behind <= limits::CAUGHT_UP_ENTRIES)
    };
    if let Some(member) = joining.iter().find(|member| near(member)) {
        let mut target = voters;
        // Replace a surplus voter, but not the leader, which must hand over first.
        if let Some(leaving) = surplus.iter().find(|leaving| **leaving != seen.leader) {
            target.remove(leaving);
        }
        target.insert(*member);
        return MembershipStep::Voters(target);
    }
    // Demote no one until every target voter has been promoted.
    if let Some(member) = wanted.voters.difference(&voters).next() {
        return MembershipStep::CatchUp(*member);
    }
    if wanted.voters.is_empty() {
        return MembershipStep::Settled;
    }
    if let Some(leaving) = surplus.iter().find(|leaving| **leaving != seen.leader) {
        let mut target = voters;
        target.remove(leaving);
        return MembershipStep::Voters(target);
    }
    if !surplus.is_empty() {
        // The leader is the only surplus voter left.
        let fit = wanted.voters.iter().filter(|member| near(member));
        return match fit.min_by_key(|member| seen.behind[*member]) {
            Some(successor) => MembershipStep::HandOver(*successor),
            None => MembershipStep::Wait,
        };
    }
    let wanted_member =
        |member: &u64| wanted.voters.contains(member) || wanted.learners.contains(member);
    match members.iter().find(|member| !wanted_member(member)) {
        Some(member) => MembershipStep::Drop(*member),
        None => MembershipStep::Settled,
    }
}

/// Takes the next step and returns it.
pub(crate) async fn step(
    replica: &Replica,
    wanted: &TargetMembership,
) -> Result<MembershipStep, String> {
    let Some(_claim) = FlagGuard::take(&replica.changing) else { return Ok(MembershipStep::Wait) };
    let step = next(&leader_view(&replica.raft, replica.id.0), wanted);
    if !matches!(step, MembershipStep::Settled | MembershipStep::Wait | MembershipStep::CatchUp(_))
    {
        tracing::info!(group = %replica.group, %step, "changing the membership");
    }
    take(replica, &step).await?;
    Ok(step)
}

async fn take(replica: &Replica, step: &MembershipStep) -> Result<(), String> {
    let raft = &replica.raft;
    let change = |change: ChangeMembers<u64, MemberNode>, retain| async move {
        raft.change_membership(change, retain)
            .await
            .map(|_written| ())
            .map_err(|error| error.to_string())
    };
    match step {
        MembershipStep::Settled | MembershipStep::Wait | MembershipStep::CatchUp(_) => Ok(()),
        MembershipStep::Finish => change(ChangeMembers::AddVoterIds(BTreeSet::new()), true).await,
        MembershipStep::AddLearner(member, node) => raft
            .add_learner(*member, *node, false)
            .await
            .map(|_written| ())
            .map_err(|error| error.to_string()),
        MembershipStep::Voters(voters) => {
            change(ChangeMembers::ReplaceAllVoters(voters.clone()), true).await
        }
        MembershipStep::HandOver(member) => {
            let chosen = |successor: &Successor| successor.member == *member;
            match hand_over(replica, ElectionReason::Membership, chosen).await {
                HandOver::Done | HandOver::TakenByAnother => Ok(()),
                HandOver::NoSuccessor | HandOver::NotTaken => {
                    Err(format!("member {member} did not take over"))
                }
            }
        }
        MembershipStep::Drop(member) => {
            change(ChangeMembers::RemoveNodes(BTreeSet::from([*member])), true).await
        }
    }
}

/// Reads the local leader's view of its group.
pub(crate) fn leader_view(raft: &Raft<StateMachine>, leader: u64) -> LeaderView {
    let metrics = raft.metrics();
    let metrics = metrics.borrow_watched();
    let last = metrics.last_log_index.unwrap_or(0);
    let matched = metrics.replication.iter().flatten();
    LeaderView {
        leader,
        membership: metrics.membership_config.membership().clone(),
        committed: metrics.membership_config == metrics.committed_membership_config,
        behind: matched
            .filter_map(|(member, matched)| {
                Some((*member, last.saturating_sub(matched.as_ref()?.index)))
            })
            .collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn nodes(members: &[u64]) -> BTreeMap<u64, MemberNode> {
        members.iter().map(|member| (*member, MemberNode { node_id: *member })).collect()
    }

    fn seen(configurations: &[&[u64]], members: &[u64]) -> LeaderView {
        let configurations =
            configurations.iter().map(|voters| voters.iter().copied().collect()).collect();
        LeaderView {
            leader: 1,
            membership: Membership::new(configurations, nodes(members)).expect("voters have nodes"),
            committed: true,
            behind: members.iter().map(|member| (*member, 0)).collect(),
        }
    }

    fn wanted(voters: &[u64], learners: &[u64]) -> TargetMembership {
        let all: Vec<u64> = voters.iter().chain(learners).copied().collect();
        TargetMembership {
            voters: voters.iter().copied().collect(),
            learners: learners.iter().copied().collect(),
            nodes: nodes(&all),
        }
    }

    fn voters(ids: &[u64]) -> MembershipStep {
        MembershipStep::Voters(ids.iter().copied().collect())
    }

    #[test]
    fn a_group_grows_one_member_at_a_time() {
        let goal = wanted(&[1, 2, 3], &[4]);
        assert_eq!(
            next(&seen(&[&[1]], &[1]), &goal),
            MembershipStep::AddLearner(2, MemberNode { node_id: 2 }),
            "first a learner"
        );
        assert_eq!(next(&seen(&[&[1]], &[1, 2, 3, 4]), &goal), voters(&[1, 2]), "then a voter");
        assert_eq!(
            next(&seen(&[&[1, 2]], &[1, 2, 3, 4]), &goal),
            voters(&[1, 2, 3]),
            "then the next"
        );
        assert_eq!(
            next(&seen(&[&[1, 2, 3]], &[1, 2, 3, 4]), &goal),
            MembershipStep::Settled,
            "then nothing"
        );
    }

    #[test]
    fn a_lagging_learner_is_not_promoted() {
        let mut late = seen(&[&[1]], &[1, 2]);
        late.behind.insert(2, limits::CAUGHT_UP_ENTRIES + 1);
        assert_eq!(
            next(&late, &wanted(&[1, 2], &[])),
            MembershipStep::CatchUp(2),
            "too far behind"
        );
        late.behind.remove(&2);
        assert_eq!(next(&late, &wanted(&[1, 2], &[])), MembershipStep::CatchUp(2), "no reply yet");
    }

    #[test]
    fn a_voter_stays_until_its_successor_votes() {
        let mut goal = wanted(&[1, 2, 4], &[]);
        goal.nodes.remove(&4);
        assert_eq!(
            next(&seen(&[&[1, 2, 3]], &[1, 2, 3]), &goal),
            MembershipStep::CatchUp(4),
            "member 4 has not started"
        );
    }

    #[test]
    fn a_joint_configuration_is_finished_first() {
        let mut half = seen(&[&[1], &[1, 2]], &[1, 2]);
        assert_eq!(
            next(&half, &wanted(&[1], &[])),
            MembershipStep::Finish,
            "a joint configuration"
        );
        half.committed = false;
        assert_eq!(next(&half, &wanted(&[1], &[])), MembershipStep::Wait, "not committed yet");
    }

    #[test]
    fn a_voter_is_replaced_in_one_change_and_then_dropped() {
        let goal = wanted(&[1, 2, 4], &[]);
        assert_eq!(
            next(&seen(&[&[1, 2, 3]], &[1, 2, 3, 4]), &goal),
            voters(&[1, 2, 4]),
            "one for another"
        );
        assert_eq!(
            next(&seen(&[&[1, 2, 4]], &[1, 2, 3, 4]), &goal),
            MembershipStep::Drop(3),
            "then it is dropped"
        );
    }

    #[test]
    fn a_leader_that_leaves_hands_over_first() {
        assert_eq!(
            next(&seen(&[&[1, 2, 3]], &[1, 2, 3]), &wanted(&[2, 3], &[])),
            MembershipStep::HandOver(2),
            "it still votes"
        );
    }

    #[test]
    fn an_empty_target_changes_nothing() {
        assert_eq!(
            next(&seen(&[&[1, 2]], &[1, 2]), &wanted(&[], &[])),
            MembershipStep::Settled,
            "an empty target changes nothing"
        );
    }
}
