//! Acts on this node's fitness: it hands its groups over, and stays out of their elections.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use skep_placement::ids::NodeId;
use tokio::time::Instant;

use super::slow_link::SlowLink;
use super::view::{FitnessView, fault_of};
use super::{disk_probe, exchange};
use crate::consensus::context::Context;
use crate::consensus::integrity::warnings::WarningTopic;
use crate::consensus::leadership::resignation::{Resignations, Shortcoming};
use crate::wire::raft::v1::{ElectionReason, FaultKind, FitnessReport};

/// A change must last this long to count, so that a burst of writes or a restart changes nothing.
const STEADY_AFTER: Duration = Duration::from_secs(5);

/// Runs until the node shuts down.
pub(crate) async fn run(context: Arc<Context>) {
    let monitoring = async {
        let mut monitor = Monitor::default();
        while context.sleep_until(context.next_multiple_of(context.options.heartbeat)).await {
            monitor.step(&context);
        }
    };
    tokio::select! {
        () = monitoring => {}
        () = exchange::run(&context) => {}
        () = disk_probe::run(&context) => {}
    }
}

#[derive(Default)]
struct Monitor {
    is_slow: SteadyFlag,
    is_nearly_slow: SteadyFlag,
    lacks_links: SteadyFlag,
    slow_link: SlowLink,
    resignations: Resignations,
}

impl Monitor {
    fn step(&mut self, context: &Context) {
        let view = self.conclude(context);
        let has_more_links = |node: &NodeId| view.compare_links(*node).is_gt();
        let lacks_links = self.lacks_links.update(view.peers.keys().any(has_more_links));
        for replica in context.replicas() {
            let voters = replica.voter_nodes();
            let reason = view.reason_to_stand_back(&voters);
            let is_leaving = context.is_draining.load(Ordering::Acquire) && voters.len() > 1;
            replica.allow_campaigns(reason.is_none() && !is_leaving);
            let shortcoming = match reason {
                Some(ElectionReason::SlowDisk) => Shortcoming::SlowDisk,
                Some(_) => Shortcoming::Unreachable,
                None if lacks_links && voters.iter().any(has_more_links) => Shortcoming::FewerLinks,
                None => continue,
            };
            self.resignations.begin(context, replica, shortcoming);
        }
    }

    /// Updates this node's report, and logs a change of its fault.
    fn conclude(&mut self, context: &Context) -> Arc<FitnessView> {
        let before = context.fitness.view();
        let sync = context.log.sync_times().expected();
        let sync_ms = u64::try_from(sync.as_millis()).unwrap_or(u64::MAX);
        let mut own = FitnessReport { sync_ms, ..FitnessReport::default() };
        let is_nearly_slow = self.is_nearly_slow.update(sync >= before.slow_sync / 2);
        if self.is_slow.update(sync >= before.slow_sync) {
            own.set_fault(FaultKind::SlowLog);
        } else if is_nearly_slow && sync >= before.slow_sync / 2 {
            let text = format!(
                "its log takes {sync_ms} ms to sync, which is close to the time for a vote; check \
                 the disk of its data folder, or raise `election_ms_max` on all nodes"
            );
            context.warnings.raise(WarningTopic::SlowSyncs, text, STEADY_AFTER);
        }
        own.round_trip_ms = context.fitness.round_trip().as_millis().try_into().unwrap_or(u64::MAX);
        own.has_slow_link = self.slow_link.update(before.calls_slowly(), Instant::now());
        if own.has_slow_link && !before.own.has_slow_link {
            let milliseconds = own.round_trip_ms;
            tracing::warn!(milliseconds, "this node's calls are slow, so it lets others lead");
        }
        let view = context.fitness.conclude(own);
        match fault_of(view.node.0, &view.own) {
            _ if view.own.fault == before.own.fault => {}
            Some(fault) => tracing::warn!("this node {fault}"),
            None => tracing::info!("this node's disk and network work again"),
        }
        view
    }
}

/// A flag that follows its input only once that has differed for [`STEADY_AFTER`].
#[derive(Default)]
struct SteadyFlag {
    is_set: bool,
    differs_since: Option<Instant>,
}

impl SteadyFlag {
    fn update(&mut self, input: bool) -> bool {
        self.update_at(input, Instant::now())
    }

    fn update_at(&mut self, input: bool, now: Instant) -> bool {
        if input == self.is_set || now - *self.differs_since.get_or_insert(now) >= STEADY_AFTER {
            *self = Self { is_set: input, differs_since: None };
        }
        self.is_set
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_short_change_in_either_direction_is_ignored() {
        let start = Instant::now();
        let mut flag = SteadyFlag::default();
        let follow = |(input, step): (char, u32)| {
            if flag.update_at(input == '#', start + STEADY_AFTER / 2 * step) { '#' } else { '.' }
        };
        assert_eq!("##.###..#...".chars().zip(0..).map(follow).collect::<String>(), ".....######.");
    }
}
