//! The one definition of a working voter, for the status, `ok-to-stop` and the metrics: it answers,
//! can be called, syncs its log and keeps up.

use std::collections::BTreeMap;

use skep_raft::wire::raft::v1::{FaultKind, MemberLag, NodeFault, ReplicaStatus};

/// The lag that a working voter may have in reports that are watched all the time, and so must not
/// change with a burst of writes.
pub const STEADY_LAG_MS_MAX: u64 = 10_000;

/// The reason why a group cannot count on a voter.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) enum Flaw {
    /// Its node does not answer, or its replica is damaged or has stopped.
    Absent,
    Faulty(NodeFault),
    Behind,
}

/// The nodes that vote in one group, each with its flaw.
#[derive(Debug, Default)]
pub struct Voters(BTreeMap<u64, Option<Flaw>>);

impl Voters {
    /// Judges the voters on `nodes` by the reports of a group's replicas.
    pub(crate) fn of_group(
        group: u64,
        nodes: impl IntoIterator<Item = u64>,
        replicas: &[ReplicaStatus],
        lag_ms_max: u64,
    ) -> Self {
        let reports: Vec<_> = replicas.iter().filter(|replica| replica.group == group).collect();
        let answers = |node: u64| reports.iter().any(|replica| replica.node == node);
        Self::judge(nodes, &reports, answers, lag_ms_max)
    }

    /// Judges the voters on `nodes` by the reports that are at hand.
    pub fn judge(
        nodes: impl IntoIterator<Item = u64>,
        reports: &[&ReplicaStatus],
        answers: impl Fn(u64) -> bool,
        lag_ms_max: u64,
    ) -> Self {
        let leader = leader_among(reports.iter().copied());
        let faults = || reports.iter().flat_map(|replica| &replica.faults);
        let flaw = |node: u64| {
            let own = reports.iter().find(|replica| replica.node == node);
            if !answers(node)
                || own.is_some_and(|it| !it.damage.is_empty() || it.state == "stopped")
            {
                return Some(Flaw::Absent);
            }
            let fault = faults().find(|it| it.node == node && it.kind() != FaultKind::BrokenLink);
            let lag = leader.and_then(|leader| lag_of(leader, node));
            let is_behind = lag.is_some_and(|lag| lag.lag_ms.max(lag.silent_ms) > lag_ms_max);
            fault.copied().map(Flaw::Faulty).or_else(|| is_behind.then_some(Flaw::Behind))
        };
        let mut voters = Self(nodes.into_iter().map(|node| (node, flaw(node))).collect());
        for link in faults().filter(|fault| fault.kind() == FaultKind::BrokenLink) {
            if voters.works(link.caller) && voters.works(link.node) {
                voters.0.insert(link.node, Some(Flaw::Faulty(*link)));
            }
        }
        voters
    }

    pub(crate) fn works(&self, node: u64) -> bool {
        self.0.get(&node).is_some_and(Option::is_none)
    }

    /// Counts the voters without a flaw.
    pub fn working(&self) -> usize {
        self.0.values().filter(|flaw| flaw.is_none()).count()
    }

    /// Returns the nodes whose only flaw is their lag.
    pub(crate) fn behind(&self) -> impl Iterator<Item = u64> {
        self.0.iter().filter(|(_, flaw)| **flaw == Some(Flaw::Behind)).map(|(node, _)| *node)
    }

    /// Returns true if the present leader can commit, even if no other could be elected in time.
    pub fn can_commit(&self) -> bool {
        let replicates = |flaw: &&Option<Flaw>| match flaw {
            None => true,
            Some(Flaw::Faulty(fault)) => fault.still_replicates(),
            Some(Flaw::Absent | Flaw::Behind) => false,
        };
        self.0.values().filter(replicates).count() * 2 > self.0.len()
    }
}

/// Returns the latest leader. One that cannot be called may not know that it has a successor.
pub(crate) fn leader_among<'a>(
    replicas: impl Iterator<Item = &'a ReplicaStatus>,
) -> Option<&'a ReplicaStatus> {
    replicas.filter(|replica| replica.state == "leader").max_by_key(|leader| leader.term)
}

/// Returns the nodes of the voters that a replica knows.
pub fn voter_nodes(replica: &ReplicaStatus) -> impl Iterator<Item = u64> {
    replica.nodes.iter().filter(|it| replica.voters.contains(&it.raft_id)).map(|it| it.node)
}

pub(super) fn lag_of(leader: &ReplicaStatus, node: u64) -> Option<&MemberLag> {
    let mut members = leader.nodes.iter();
    let voter = members.find(|it| it.node == node && leader.voters.contains(&it.raft_id))?;
    leader.lags.iter().find(|lag| lag.raft_id == voter.raft_id)
}
