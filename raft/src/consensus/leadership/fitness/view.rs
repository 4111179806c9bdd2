//! Concludes from the nodes' reports which of them are faulty, and which should lead.

use std::collections::BTreeMap;
use std::time::Duration;

use skep_placement::ids::NodeId;

use super::Flow;
use super::node_fault::HUNG_MS;
use crate::wire::raft::v1::{ElectionReason, FaultKind, FitnessReport, NodeFault};

/// A slow disk is to blame only if it takes this many times as long as another.
const SLOWER_FACTOR: u64 = 3;
/// A sync this long counts at once. Until then, peers whose disks have slowed down at the same
/// moment may not have reported it.
const STALL_MS: u64 = 3_000;
/// A leader whose calls take this long makes each request last seconds.
const SLOW_CALL_MS: u64 = 250;

/// One node's knowledge of all nodes at one moment.
#[derive(Debug)]
pub(crate) struct FitnessView {
    pub(super) node: NodeId,
    /// The time of a sync from which a vote comes too late.
    pub(super) slow_sync: Duration,
    pub(super) own: FitnessReport,
    pub(super) peers: BTreeMap<NodeId, PeerView>,
}

#[derive(Debug)]
pub(super) struct PeerView {
    pub(super) answers: Flow,
    pub(super) calls: Flow,
    /// `None` if the peer is silent in both directions.
    pub(super) report: Option<FitnessReport>,
}

impl PeerView {
    fn cannot_call(&self, node: NodeId) -> bool {
        self.report.as_ref().is_some_and(|report| report.unanswered.contains(&node.0))
    }

    fn fault(&self) -> FaultKind {
        self.report.as_ref().map(FitnessReport::fault).unwrap_or_default()
    }

    fn has_slow_link(&self) -> bool {
        self.report.as_ref().is_some_and(|report| report.has_slow_link)
    }

    fn sync_ms(&self) -> u64 {
        self.report.as_ref().map_or(0, |report| report.sync_ms)
    }
}

impl FitnessView {
    /// Adds the state of the network to this node's report.
    pub(super) fn with_own_links(mut self) -> Self {
        let silent = self.peers.iter().filter(|(_, peer)| peer.answers == Flow::Silent);
        self.own.unanswered = silent.map(|(node, _)| node.0).collect();
        let peers = || self.peers.values();
        let linked = peers().filter(|it| it.answers != Flow::Silent && !it.cannot_call(self.node));
        self.own.links = linked.count() as u64;
        // Calls pile up behind a hung disk, so the network is not blamed then.
        if self.own.sync_ms >= HUNG_MS {
            return self;
        }
        let answering = peers().filter(|peer| peer.answers != Flow::Silent);
        let callers = peers().filter(|peer| peer.calls != Flow::Silent);
        let callable = callers.filter(|peer| peer.fault() == FaultKind::Unspecified);
        if most(answering.map(|it| it.answers == Flow::Steady && it.cannot_call(self.node))) {
            self.own.set_fault(FaultKind::Unreachable);
        } else if most(callable.map(|it| it.calls == Flow::Steady && it.answers == Flow::Silent)) {
            self.own.set_fault(FaultKind::CannotCall);
        }
        self
    }

    /// Lists the nodes that run, but cannot be counted on. A link that is broken between two
    /// otherwise sound nodes is put down to one of them.
    pub(crate) fn faults(&self) -> Vec<NodeFault> {
        let steady =
            self.peers.iter().filter(|(_, it)| [it.answers, it.calls].contains(&Flow::Steady));
        let mut reports: BTreeMap<u64, &FitnessReport> =
            steady.filter_map(|(node, peer)| Some((node.0, peer.report.as_ref()?))).collect();
        reports.insert(self.node.0, &self.own);
        let mut faults: Vec<NodeFault> =
            reports.iter().filter_map(|(node, report)| fault_of(*node, report)).collect();
        for (&caller, report) in &reports {
            for &node in report.unanswered.iter().filter(|node| reports.contains_key(node)) {
                if !faults.iter().any(|fault| [caller, node].contains(&fault.node)) {
                    let kind = FaultKind::BrokenLink.into();
                    faults.push(NodeFault { node, kind, caller, sync_ms: 0 });
                }
            }
        }
        faults
    }

    /// Returns this node's fault if clients are better off with another node.
    pub(crate) fn unready(&self, system_voters: &[NodeId]) -> Option<NodeFault> {
        let fault = fault_of(self.node.0, &self.own)?;
        let hangs_alone = fault.sync_ms >= HUNG_MS
            && self.peers.values().all(|peer| self.is_slower(fault.sync_ms, peer.sync_ms()));
        (hangs_alone || self.reason_to_stand_back(system_voters).is_some()).then_some(fault)
    }

    /// Says why this node should not lead a group, if the other voters can do without it.
    pub(super) fn reason_to_stand_back(&self, voters: &[NodeId]) -> Option<ElectionReason> {
        let peers = || voters.iter().map(|voter| self.peers.get(voter));
        let is_heard = |peer: &&PeerView| [peer.answers, peer.calls] != [Flow::Silent; 2];
        let is_sound = |peer: &&PeerView| is_heard(peer) && !is_one_way(peer.fault());
        let sound = || peers().map(|peer| peer.filter(is_sound));
        let has_lasted = self.own.fault() == FaultKind::SlowLog || self.own.sync_ms >= STALL_MS;
        let is_faster =
            |peer: &PeerView| has_lasted && self.is_slower(self.own.sync_ms, peer.sync_ms());
        let is_better_linked = |peer: &PeerView| {
            let is_quick = !peer.has_slow_link() && peer.fault() == FaultKind::Unspecified;
            is_one_way(self.own.fault()) || (self.own.has_slow_link && is_quick)
        };
        if most(sound().map(|peer| peer.is_some_and(is_better_linked))) {
            Some(ElectionReason::Unreachable)
        } else {
            most(sound().map(|peer| peer.is_some_and(is_faster)))
                .then_some(ElectionReason::SlowDisk)
        }
    }

    /// Returns true if this node's calls take far longer than those of most peers.
    pub(super) fn calls_slowly(&self) -> bool {
        let own_ms = self.own.round_trip_ms;
        let reports = self.peers.values().filter_map(|peer| peer.report.as_ref());
        own_ms >= SLOW_CALL_MS && most(reports.map(|it| own_ms / SLOWER_FACTOR >= it.round_trip_ms))
    }

    /// Returns true if a node is a peer that does not answer.
    pub(crate) fn is_absent(&self, node: NodeId) -> bool {
        node != self.node && self.peers.get(&node).is_none_or(|peer| peer.answers == Flow::Silent)
    }

    /// Returns true unless a peer is known to be a worse leader than this node.
    pub(crate) fn may_lead(&self, node: NodeId) -> bool {
        self.peers.get(&node).is_none_or(|peer| {
            peer.answers != Flow::Silent
                && !is_one_way(peer.fault())
                && (!peer.has_slow_link() || self.own.fault() != FaultKind::Unspecified)
                && !self.is_slower(peer.sync_ms(), self.own.sync_ms)
        })
    }

    /// Compares the number of nodes that a peer can talk to with this node's.
    pub(crate) fn compare_links(&self, node: NodeId) -> std::cmp::Ordering {
        let steady = self.peers.get(&node).filter(|peer| peer.answers == Flow::Steady);
        let links = steady.and_then(|peer| Some(peer.report.as_ref()?.links));
        links.unwrap_or(self.own.links).cmp(&self.own.links)
    }

    /// Returns the time of a sync on the slowest node of the fastest quorum that answers.
    pub(crate) fn quorum_sync(&self, voters: &[NodeId]) -> Duration {
        let peers = voters.iter().filter_map(|voter| self.peers.get(voter));
        let answering = peers.filter(|peer| peer.answers != Flow::Silent);
        let mut times: Vec<u64> = answering.map(PeerView::sync_ms).collect();
        times.sort_unstable();
        let needed = times.into_iter().take(voters.len() / 2);
        Duration::from_millis(needed.fold(self.own.sync_ms, u64::max))
    }

    fn is_slower(&self, sync_ms: u64, other_ms: u64) -> bool {
        Duration::from_millis(sync_ms) >= self.slow_sync && sync_ms / SLOWER_FACTOR >= other_ms
    }
}

pub(super) fn fault_of(node: u64, report: &FitnessReport) -> Option<NodeFault> {
    let fault = NodeFault { node, kind: report.fault, caller: 0, sync_ms: report.sync_ms };
    (report.fault != 0).then_some(fault)
}

fn is_one_way(fault: FaultKind) -> bool {
    matches!(fault, FaultKind::Unreachable | FaultKind::CannotCall)
}

/// Returns true if more than half of the answers are yes.
fn most(answers: impl Iterator<Item = bool>) -> bool {
    answers.map(|is_yes| if is_yes { 1 } else { -1 }).sum::<i64>() > 0
}

#[cfg(test)]
mod tests {
    use super::*;

    const VOTERS: [NodeId; 3] = [NodeId(0), NodeId(1), NodeId(2)];

    /// Returns each node's view once the reports have gone round. A pair is caller and callee.
    fn settled(blocked: &[(u64, u64)], sync_ms: [u64; 3]) -> Vec<FitnessView> {
        let flow =
            |from, to| if blocked.contains(&(from, to)) { Flow::Silent } else { Flow::Steady };
        let mut views: Vec<FitnessView> = Vec::new();
        for _ in 0..4 {
            let view = |(node, sync_ms): (NodeId, u64)| {
                let peers = views.iter().filter(|other| other.node != node).map(|other| {
                    let answers = flow(node.0, other.node.0);
                    let calls = flow(other.node.0, node.0);
                    let report =
                        [answers, calls].contains(&Flow::Steady).then(|| other.own.clone());
                    (other.node, PeerView { answers, calls, report })
                });
                let fault = if sync_ms >= 600 { FaultKind::SlowLog.into() } else { 0 };
                let own = FitnessReport { sync_ms, fault, ..FitnessReport::default() };
                let slow_sync = Duration::from_millis(600);
                FitnessView { node, slow_sync, own, peers: peers.collect() }.with_own_links()
            };
            views = VOTERS.into_iter().zip(sync_ms).map(view).collect();
        }
        views
    }

    fn blamed(view: &FitnessView) -> Vec<(u64, FaultKind)> {
        view.faults().iter().map(|fault| (fault.node, fault.kind())).collect()
    }

    #[test]
    fn all_nodes_blame_the_faulty_one_and_only_it_stands_back() {
        for (views, kind) in [
            (settled(&[(1, 0), (2, 0)], [1; 3]), FaultKind::Unreachable),
            (settled(&[(0, 1), (0, 2)], [1; 3]), FaultKind::CannotCall),
            (settled(&[], [800, 1, 1]), FaultKind::SlowLog),
            (settled(&[(1, 0), (2, 0)], [9_000, 1, 1]), FaultKind::SlowLog),
        ] {
            for view in &views {
                let is_faulty = view.node == NodeId(0);
                assert_eq!(blamed(view), [(0, kind)]);
                assert_eq!(view.reason_to_stand_back(&VOTERS).is_some(), is_faulty);
                assert_eq!(view.unready(&VOTERS).is_some(), is_faulty);
                assert!(is_faulty || !view.may_lead(NodeId(0)));
            }
        }
    }

    #[test]
    fn a_node_that_the_others_need_keeps_leading_and_stays_ready() {
        let dead = [(0, 2), (1, 2), (2, 0), (2, 1)];
        for views in [
            settled(&[], [800, 900, 700]),
            settled(&[], [9_000; 3]),
            settled(&dead, [800, 1, 1]),
            settled(&[&dead[..], &[(1, 0)]].concat(), [1; 3]),
        ] {
            assert!(!views[0].faults().is_empty());
            assert!(views.iter().all(|view| view.reason_to_stand_back(&VOTERS).is_none()));
            assert!(views.iter().all(|view| view.unready(&VOTERS).is_none()));
        }
    }

    #[test]
    fn the_first_to_notice_a_slow_disk_waits_for_the_others() {
        let mut view = settled(&[], [1; 3]).remove(0);
        for (sync_ms, stands_back) in [(800, false), (STALL_MS, true)] {
            view.own.sync_ms = sync_ms;
            assert_eq!(view.reason_to_stand_back(&VOTERS).is_some(), stands_back);
        }
    }

    #[test]
    fn a_broken_link_costs_one_node_and_favours_the_third() {
        for blocked in [&[(0, 1)][..], &[(0, 1), (1, 0)]] {
            let views = settled(blocked, [1; 3]);
            assert_eq!(blamed(&views[2]), [(1, FaultKind::BrokenLink)]);
            assert!(views[..2].iter().all(|view| view.compare_links(NodeId(2)).is_gt()));
        }
    }

    #[test]
    fn a_hung_voter_does_not_slow_elections_down() {
        assert_eq!(settled(&[], [1, 9_000, 40])[0].quorum_sync(&VOTERS).as_millis(), 40);
    }
}
