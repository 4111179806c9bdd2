//! Chooses the replica from which a group is recovered after losing its quorum. Performs no I/O.
//!
//! The choice is the replica with the highest last log id in the newest generation. Votes only
//! break ties.
//!
//! **No reachable replica has a committed entry that the chosen one lacks.** Suppose that an entry
//! was committed in term T at index i, and that the chosen log ends in term t:
//!
//! - If t > T, the leader of t had the entry before it appended any of its own, and the chosen log
//!   is a prefix of that leader's log.
//! - If t = T, the chosen log is a prefix of the log of T's leader, and it reaches i if any
//!   reachable log that ends in T does.
//! - If t < T, no reachable log ends in T or later, so none has the entry.
//!
//! Choosing by vote would be wrong: a replica that recently voted for a lost leader may lack
//! entries that a replica with an older vote has.
//!
//! Entries that only unreachable replicas have may be lost, and the survivors cannot determine
//! whether any exist.

use std::collections::BTreeSet;
use std::fmt;

use openraft::Membership as Members;
use serde::Serialize;
use skep_placement::ids::{Generation, GroupId, NodeId, RaftId};

use crate::format::raft_types::{FormatError, decode_log_id, decode_membership, decode_vote};
use crate::types::{LogId, MemberNode};
use crate::wire::raft::v1::SurveyedReplica;

/// A log position in a survey, ordered like Raft log ids.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
pub struct SurveyPosition {
    /// The term of the entry's leader.
    pub term: u64,
    /// The Raft id of the entry's leader.
    pub leader: u64,
    /// The entry's index.
    pub index: u64,
}

impl From<LogId> for SurveyPosition {
    fn from(id: LogId) -> Self {
        Self { term: id.leader_id.term, leader: id.leader_id.node_id, index: id.index }
    }
}

impl From<SurveyPosition> for LogId {
    fn from(position: SurveyPosition) -> Self {
        let leader_id = crate::types::LeaderId { term: position.term, node_id: position.leader };
        LogId { leader_id, index: position.index }
    }
}

impl fmt::Display for SurveyPosition {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}-{}:{}", self.term, self.leader, self.index)
    }
}

/// The state of one replica, as reported by its node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct ReplicaReport {
    /// The replica's Raft id.
    pub raft_id: u64,
    /// The replica's generation, or 0 if it is not in the cluster map.
    pub generation: u64,
    /// True if the replica is running.
    pub running: bool,
    /// The replica's last vote, as the term and the Raft id that it voted for.
    pub vote: Option<(u64, u64)>,
    /// The replica's last entry, or `None` if it is empty.
    pub last: Option<SurveyPosition>,
    /// The last applied entry.
    pub applied: Option<SurveyPosition>,
    /// The last entry that it knows to be committed.
    pub committed: Option<SurveyPosition>,
    /// The voter sets of its latest membership, by Raft id. A quorum needs a majority of each set.
    pub voters: Vec<BTreeSet<u64>>,
    /// The members as pairs of Raft id and node id.
    pub members: Vec<(u64, u64)>,
}

/// One node's response to a survey.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct SurveyedNode {
    /// The node's id.
    pub node: u64,
    /// The reason why the node was unreachable, or `None` if it responded.
    pub unreachable: Option<String>,
    /// Its replicas of the group.
    pub replicas: Vec<ReplicaReport>,
}

/// The replica from which a group would be recovered.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Choice {
    /// The node that hosts the replica.
    pub node: u64,
    /// The replica's Raft id.
    pub raft_id: u64,
    /// The replica's last entry.
    pub last: SurveyPosition,
}

/// The state of a group's replicas across the cluster, and whether it can be recovered.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Survey {
    /// The group's id.
    pub group: u64,
    /// The group's last known generation.
    pub generation: u64,
    /// Every node of the cluster.
    pub nodes: Vec<SurveyedNode>,
    /// True if the reachable replicas form a quorum, so that no recovery is needed.
    pub has_quorum: bool,
    /// True if a recovery is already in progress on a reachable node.
    pub under_way: bool,
    /// The replica to recover from, or `None` if no reachable node has one.
    pub choice: Option<Choice>,
    /// The last entry that any reachable replica knows to be committed.
    pub committed: Option<SurveyPosition>,
    /// The nodes of missing voters. Entries that only they have may be lost.
    pub missing: Vec<u64>,
}

impl ReplicaReport {
    /// Decodes a node's report of a replica.
    ///
    /// # Errors
    /// A field is malformed or has an unknown version.
    pub(crate) fn read(found: &SurveyedReplica) -> Result<Self, FormatError> {
        let position = |bytes: &[u8]| decode_log_id(bytes).map(|id| id.map(SurveyPosition::from));
        let membership: Members<u64, MemberNode> = decode_membership(&found.membership)?;
        let vote = if found.vote.is_empty() { None } else { Some(decode_vote(&found.vote)?) };
        Ok(Self {
            raft_id: found.raft_id,
            generation: found.generation,
            running: found.running,
            vote: vote.map(|vote| (vote.leader_id.term, vote.leader_id.node_id)),
            last: position(&found.last_log_id)?,
            applied: position(&found.applied)?,
            committed: position(&found.committed)?,
            voters: membership.get_joint_config().clone(),
            members: membership.nodes().map(|(member, node)| (*member, node.node_id)).collect(),
        })
    }
}

impl Survey {
    /// Evaluates the nodes' responses. `begun` holds the old and new Raft id of a recovery in
    /// progress.
    pub(crate) fn of(
        group: GroupId,
        generation: Generation,
        nodes: Vec<SurveyedNode>,
        begun: Option<[RaftId; 2]>,
    ) -> Self {
        let all = nodes
            .iter()
            .flat_map(|node| node.replicas.iter().map(move |replica| (node.node, replica)));
        let holding = all
            .clone()
            .filter_map(|(node, replica)| replica.last.map(|last| (node, replica, last)));
        let best = holding.max_by_key(|(node, replica, last)| {
            (replica.generation, *last, replica.vote, std::cmp::Reverse(*node))
        });
        let running: BTreeSet<u64> = all
            .clone()
            .filter(|(_, replica)| replica.running)
            .map(|(_, replica)| replica.raft_id)
            .collect();
        let has_quorum = best.is_some_and(|(_, replica, _)| is_quorum(&replica.voters, &running));
        let there: BTreeSet<u64> = all.clone().map(|(_, replica)| replica.raft_id).collect();
        let voting = best.iter().flat_map(|(_, replica, _)| {
            let votes = |member: &u64| replica.voters.iter().any(|voters| voters.contains(member));
            replica.members.iter().filter(move |(member, _)| votes(member))
        });
        let missing: BTreeSet<u64> =
            voting.filter(|(member, _)| !there.contains(member)).map(|(_, node)| *node).collect();
        Self {
            group: group.0,
            generation: generation.0,
            has_quorum,
            under_way: begun.is_some_and(|ids| ids.iter().any(|raft| there.contains(&raft.0))),
            choice: best.map(|(node, replica, last)| Choice {
                node,
                raft_id: replica.raft_id,
                last,
            }),
            committed: all.filter_map(|(_, replica)| replica.committed).max(),
            missing: missing.into_iter().collect(),
            nodes,
        }
    }

    /// Returns the reason why the group must not be recovered, or `None` if recovery may proceed.
    #[must_use]
    pub fn refusal(&self) -> Option<String> {
        let group = GroupId(self.group);
        if self.has_quorum {
            return Some(format!(
                "group {group} has a quorum of its replicas: there is nothing to recover"
            ));
        }
        if self.under_way {
            return Some(format!(
                "group {group} is being recovered already: wait for that recovery to finish"
            ));
        }
        match self.choice {
            None => Some(format!("no node that answers has a non-empty replica of group {group}")),
            Some(_) => None,
        }
    }

    /// Describes for the operator which entries a recovery may lose.
    #[must_use]
    pub fn losses(&self) -> String {
        let Some(choice) = self.choice else { return "everything: no replica is left".to_owned() };
        let committed =
            self.committed.map_or_else(|| "none".to_owned(), |position| position.to_string());
        if self.missing.is_empty() {
            return format!(
                "nothing that was acknowledged; entry {} is the last, {committed} the last known \
                 to be committed",
                choice.last
            );
        }
        let missing = self.missing.iter().map(u64::to_string).collect::<Vec<_>>().join(", ");
        format!(
            "entries after {} that only the unreachable nodes have (nodes {missing}); the group's \
             last entry known to be committed is {committed}",
            choice.last
        )
    }
}

/// Returns true if `those` contains a majority of every voter set.
fn is_quorum(voters: &[BTreeSet<u64>], those: &BTreeSet<u64>) -> bool {
    !voters.is_empty()
        && voters
            .iter()
            .all(|set| !set.is_empty() && set.intersection(those).count() * 2 > set.len())
}

/// The replica from which a recovered group continues.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Recovered {
    /// The node that hosts the replica.
    pub node: NodeId,
    /// The replica's new Raft id. It is now the only member of its group.
    pub raft_id: RaftId,
}

/// A failure to recover a group.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum RecoverError {
    /// Recovery is unnecessary or impossible, for the given reason.
    #[error("{0}")]
    Refused(String),
    /// The replicas have changed since the survey.
    #[error("the replicas have changed since they were shown: check them and try again")]
    Changed,
    /// The recovery failed or its outcome is unknown. Retrying is safe.
    #[error("the group is not recovered yet: {0}; run the command again to resume")]
    Failed(String),
}

#[cfg(test)]
mod tests {
    use super::*;

    fn at(term: u64, index: u64) -> SurveyPosition {
        SurveyPosition { term, leader: 1, index }
    }

    /// Builds a replica of a five-voter group. Its node id equals its Raft id.
    fn replica(raft_id: u64, vote: u64, last: SurveyPosition) -> ReplicaReport {
        ReplicaReport {
            raft_id,
            generation: 1,
            running: true,
            vote: Some((vote, 1)),
            last: Some(last),
            applied: Some(at(1, 1)),
            committed: Some(at(1, 1)),
            voters: vec![(1..=5).collect()],
            members: (1..=5).map(|id| (id, id)).collect(),
        }
    }

    fn survey(found: Vec<ReplicaReport>) -> Survey {
        let node = |id: u64| {
            let replicas: Vec<ReplicaReport> =
                found.iter().filter(|replica| replica.raft_id == id).cloned().collect();
            let unreachable = replicas.is_empty().then(|| "it does not answer".to_owned());
            SurveyedNode { node: id, unreachable, replicas }
        };
        Survey::of(GroupId(1), Generation(1), (1..=5).map(node).collect(), None)
    }

    fn chosen(found: Vec<ReplicaReport>) -> Option<u64> {
        survey(found).choice.map(|choice| choice.node)
    }

    #[test]
    fn the_last_log_id_decides_before_the_vote() {
        // Node 1 voted in term 9 for a lost leader. Node 2 has the entries that nodes 2, 3 and 4
        // committed in term 7.
        assert_eq!(
            chosen(vec![replica(1, 9, at(5, 100)), replica(2, 8, at(7, 120))]),
            Some(2),
            "what may be committed is kept"
        );
        assert_eq!(
            chosen(vec![replica(1, 9, at(7, 90)), replica(2, 8, at(5, 100))]),
            Some(1),
            "the term counts before the index"
        );
        assert_eq!(
            chosen(vec![replica(1, 7, at(7, 90)), replica(2, 8, at(7, 90))]),
            Some(2),
            "equal logs: the higher vote"
        );
        assert_eq!(
            chosen(vec![replica(1, 7, at(7, 90)), replica(2, 7, at(7, 90))]),
            Some(1),
            "equals: the lower node"
        );
    }

    #[test]
    fn an_older_generation_never_wins() {
        let newer = ReplicaReport { generation: 2, ..replica(2, 1, at(2, 5)) };
        assert_eq!(
            chosen(vec![replica(1, 9, at(9, 900)), newer]),
            Some(2),
            "whatever it went on to write"
        );
    }

    #[test]
    fn an_empty_replica_is_never_chosen() {
        let empty = ReplicaReport { last: None, ..replica(1, 9, at(1, 1)) };
        let found = survey(vec![empty]);
        assert_eq!(found.choice, None, "there is nothing to recover from");
        assert!(found.refusal().expect("it is refused").contains("no node"), "{found:?}");
    }

    #[test]
    fn a_quorum_is_not_recovered() {
        let three = |ids: [u64; 3]| survey(ids.map(|id| replica(id, 1, at(1, 1))).to_vec());
        let whole = three([1, 3, 5]);
        assert!(whole.has_quorum, "three of five");
        assert!(whole.refusal().expect("it is refused").contains("has a quorum"), "{whole:?}");
        let mut parked = [1, 3, 5].map(|id| replica(id, 1, at(1, 1)));
        parked[0].running = false;
        assert!(!survey(parked.to_vec()).has_quorum, "a stopped replica does not vote");
        let joint = |id| ReplicaReport {
            voters: vec![(1..=3).collect(), (3..=5).collect()],
            ..replica(id, 1, at(1, 1))
        };
        assert!(
            !survey(vec![joint(1), joint(2), joint(3)]).has_quorum,
            "a joint membership needs both majorities"
        );
        assert!(survey(vec![joint(2), joint(3), joint(4)]).has_quorum, "both majorities exist");
    }

    #[test]
    fn possible_losses_are_reported() {
        let found = survey(vec![replica(1, 9, at(5, 100))]);
        assert_eq!(found.missing, [2, 3, 4, 5], "nodes that do not answer");
        assert_eq!(
            found.losses(),
            "entries after 5-1:100 that only the unreachable nodes have (nodes 2, 3, 4, 5); the \
             group's last entry known to be committed is 1-1:1"
        );
        assert_eq!(found.refusal(), None, "it may be recovered");
    }

    #[test]
    fn a_recovery_under_way_is_waited_for_if_its_replica_is_there() {
        let nodes = survey(vec![replica(1, 9, at(5, 100))]).nodes;
        let again = |from| {
            Survey::of(GroupId(1), Generation(1), nodes.clone(), Some([RaftId(from), RaftId(70)]))
        };
        assert!(again(1).refusal().expect("it is refused").contains("already"), "its node answers");
        assert_eq!(again(2).refusal(), None, "its node is unreachable, so another may recover");
    }
}
