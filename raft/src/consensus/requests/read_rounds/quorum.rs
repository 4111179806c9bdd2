//! Decides whom a round asks, and whether the answers confirm a read id.
//!
//! Invariant: **a read id is returned only if a quorum still voted for its leader after the read
//! began.** A vote is in the log before anybody learns of it, and never decreases. So no later
//! leader had been elected when the read began, in whatever order the answers were given. The
//! leader itself names the voters; the cluster map and timers only choose whom to ask.
//!
//! Source: Ongaro, "Consensus: Bridging Theory and Practice", section 6.4.

use skep_placement::ids::NodeId;

use crate::consensus::requests::read_id::ReadId;
use crate::wire::raft::v1::Standing;

/// The nodes that can be asked about one group.
pub(super) struct Electorate {
    leader: NodeId,
    voters: Vec<NodeId>,
    majority: usize,
}

impl Electorate {
    /// Returns `None` unless the leader and a majority of the voters are usable.
    pub(super) fn new(
        leader: NodeId,
        mut voters: Vec<NodeId>,
        is_usable: impl Fn(NodeId) -> bool,
    ) -> Option<Self> {
        let majority = voters.len() / 2 + 1;
        voters.retain(|node| is_usable(*node));
        let is_enough = voters.len() >= majority && voters.contains(&leader);
        is_enough.then_some(Self { leader, voters, majority })
    }

    pub(super) fn includes(&self, node: NodeId) -> bool {
        self.voters.contains(&node)
    }

    fn has_majority_in(&self, nodes: &[NodeId]) -> bool {
        self.voters.iter().filter(|voter| nodes.contains(voter)).count() >= self.majority
    }
}

/// Returns few nodes that, together with `own`, include the leader and a majority of every group.
pub(super) fn nodes_to_ask(own: NodeId, groups: &[&Electorate]) -> Vec<NodeId> {
    let mut asked: Vec<_> = groups.iter().map(|group| group.leader).chain([own]).collect();
    asked.sort_unstable();
    asked.dedup();
    let mut lacking = groups.to_vec();
    loop {
        lacking.retain(|group| !group.has_majority_in(&asked));
        let Some(group) = lacking.first() else { break };
        // Among equally useful voters, each node prefers another, which spreads the calls.
        let worth = |node: &NodeId| {
            (lacking.iter().filter(|it| it.includes(*node)).count(), node.0.wrapping_sub(own.0))
        };
        let best = group.voters.iter().copied().filter(|it| !asked.contains(it)).max_by_key(worth);
        asked.push(best.expect("the usable voters are a majority"));
    }
    asked.retain(|node| *node != own);
    asked
}

/// The standings of one group's replicas, in the order of their arrival.
#[derive(Default)]
pub(super) struct Tally(Vec<(NodeId, Standing)>);

impl Tally {
    /// Adds a standing, and returns the read id if one is now confirmed.
    pub(super) fn add(&mut self, node: NodeId, standing: Standing) -> Option<ReadId> {
        if self.0.iter().all(|(_, known)| known.raft_id != standing.raft_id) {
            self.0.push((node, standing));
        }
        let (_, leader) = self.0.iter().find(|(_, standing)| !standing.voters.is_empty())?;
        let backers = self.0.iter().filter(|(_, it)| {
            (it.term, it.voted_for) == (leader.term, leader.raft_id)
                && leader.voters.contains(&it.raft_id)
        });
        if backers.clone().count() <= leader.voters.len() / 2 {
            return None;
        }
        // Followers know the commits that a leader has lost by being put back to a snapshot.
        // Among equals, this takes the fastest to answer.
        let (holder, furthest) = backers.rev().max_by_key(|(_, it)| it.committed)?;
        Some(ReadId { index: furthest.committed, holder: Some(*holder) })
    }

    /// Returns the nodes that know that `index` is committed.
    pub(super) fn holders(&self, index: u64) -> impl Iterator<Item = NodeId> {
        self.0.iter().filter(move |(_, it)| it.committed >= index).map(|(node, _)| *node)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn follower(raft_id: u64) -> Standing {
        Standing { raft_id, term: 5, voted_for: 1, committed: 6, ..Standing::default() }
    }

    fn leader(voters: u64) -> Standing {
        Standing { committed: 7, voters: (1..=voters).collect(), ..follower(1) }
    }

    fn confirmed(standings: impl IntoIterator<Item = Standing>) -> Option<(u64, u64)> {
        let mut tally = Tally::default();
        let read_id = standings.into_iter().find_map(|it| tally.add(NodeId(it.raft_id), it))?;
        Some((read_id.index, read_id.holder?.0))
    }

    #[test]
    fn the_smallest_majority_confirms() {
        let needed = [1, 2, 3, 4, 5, 6, 7].map(|voters| {
            let answers = |count: u64| (2..=count).map(follower).chain([leader(voters)]);
            (1..=voters).find(|count| confirmed(answers(*count)) == Some((7, 1))).unwrap()
        });
        assert_eq!(needed, [1, 2, 2, 3, 3, 4, 4]);
    }

    #[test]
    fn only_another_voter_with_the_same_vote_completes_a_quorum() {
        for (other, what) in [
            (leader(3), "the leader again"),
            (follower(4), "a learner"),
            (Standing { term: 6, ..follower(2) }, "a later term"),
            (Standing { voted_for: 3, ..follower(2) }, "a later leader of the same term"),
        ] {
            assert_eq!(confirmed([leader(3), other]), None, "{what}");
        }
        assert_eq!(confirmed([1, 2, 3].map(follower)), None, "the leader is not steady");
    }

    #[test]
    fn the_first_replica_with_the_highest_commit_is_the_holder() {
        let at = |committed| Standing { committed, ..follower(2) };
        assert_eq!(confirmed([at(7), leader(3)]), Some((7, 2)));
        assert_eq!(confirmed([leader(3), at(9)]), Some((9, 2)));
    }

    #[test]
    fn groups_share_the_nodes_that_are_asked() {
        let group = |voters: &[u64]| {
            let nodes = voters.iter().copied().map(NodeId).collect();
            Electorate::new(NodeId(voters[0]), nodes, |node| node.0 < 10)
        };
        let (one, other) = (group(&[2, 1, 4, 5, 10]).unwrap(), group(&[3, 1, 4, 6, 10]).unwrap());
        assert_eq!(nodes_to_ask(NodeId(1), &[&one, &other]), [2, 3, 4].map(NodeId));
        assert!(group(&[10, 1, 2]).is_none() && group(&[1, 10, 11]).is_none());
    }
}
