//! The latest readings of all nodes' clocks, and the offsets between them.
//!
//! [`super::clock_monitor`] takes the readings. Stamps follow the median of all clocks, not the
//! leader's clock (see [`super::cluster_time`]).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use skep_placement::ids::NodeId;
use tokio::sync::watch;
use tokio::time::Instant;

use super::cluster_time::{ClockSample, ClusterTime, middle};
use crate::consensus::limits;
use crate::options::{Clock, MetadataOptions};

/// This node's clock, recent readings of its peers' clocks, and the cluster time derived from them.
pub(crate) struct Clocks {
    own: Arc<dyn Clock>,
    /// The origin of the monotonic clock.
    started: Instant,
    readings: Mutex<BTreeMap<NodeId, ClockReading>>,
    time: Mutex<ClusterTime>,
    /// Becomes true once the cluster time is known.
    is_known: watch::Sender<bool>,
}

#[derive(Clone, Copy, Debug)]
pub(super) struct ClockReading {
    /// The peer's clock minus the local monotonic clock, in microseconds.
    pub(super) ahead: i64,
    /// The peer's cluster time minus the local monotonic clock, if the peer knows that time.
    pub(super) time_ahead: Option<i64>,
    /// True if the peer reported that its data folder is nearly full.
    pub(super) low_on_space: bool,
    /// The free space above the floor that the peer reported.
    pub(super) room_bytes: Option<u64>,
    pub(super) at: Instant,
}

/// The peers' clocks in microseconds ahead of this node's, and the peers that are low on space.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ClockOffsets {
    others: BTreeMap<NodeId, i64>,
    full: BTreeSet<NodeId>,
}

impl Clocks {
    pub(crate) fn new(options: &MetadataOptions) -> Self {
        Self {
            own: Arc::clone(&options.clock),
            started: Instant::now(),
            readings: Mutex::default(),
            time: Mutex::new(ClusterTime::new(
                options.clock_interval * limits::CLOCK_STEP_INTERVALS,
            )),
            is_known: watch::Sender::new(false),
        }
    }

    /// Returns the cluster time in microseconds since the Unix epoch, or `None` if not yet known.
    pub(crate) fn now(&self) -> Option<u64> {
        self.time().at(self.monotonic())
    }

    /// Returns the latest time that may be right, or `None` if the cluster time is not in doubt.
    pub(crate) fn doubtful_max(&self) -> Option<u64> {
        self.time().doubtful_max_at(self.monotonic())
    }

    /// Returns the cluster time if a simulation vouches for it, and otherwise 0.
    pub(crate) fn simulated(&self) -> u64 {
        if self.own.skips_time() { self.now().unwrap_or(0) } else { 0 }
    }

    /// Waits until the cluster time is known, but only during the first moments after the process
    /// has started. Later calls return at once.
    pub(crate) async fn wait_until_known(&self) {
        let mut is_known = self.is_known.subscribe();
        // A timeout is harmless: the leader then derives new stamps from the last one.
        let _late = tokio::time::timeout_at(
            self.started + limits::FIRST_CLOCK_DEADLINE,
            is_known.wait_for(|known| *known),
        )
        .await;
    }

    /// Takes this node's clock as the cluster time, because this node is creating the cluster.
    pub(crate) fn begin_cluster(&self) {
        self.follow(true);
    }

    /// Updates the cluster time from the latest readings.
    pub(super) fn follow(&self, alone: bool) {
        let (readings, monotonic) = (self.fresh(), self.monotonic());
        let others = readings.values().map(|reading| reading.ahead).collect();
        let times = readings.values().filter_map(|reading| reading.time_ahead).collect();
        self.time().follow(monotonic, ClockSample { own: self.own_ahead(), others, times, alone });
        let is_known = self.now().is_some();
        self.is_known.send_if_modified(|known| std::mem::replace(known, is_known) != is_known);
    }

    pub(super) fn record(&self, node: NodeId, reading: ClockReading) {
        self.lock().insert(node, reading);
    }

    /// Returns the offsets of the recently read clocks from this node's clock.
    pub(crate) fn offsets(&self) -> ClockOffsets {
        let (readings, own) = (self.fresh(), self.own_ahead());
        let full = readings
            .iter()
            .filter(|(_, reading)| reading.low_on_space)
            .map(|(node, _)| *node)
            .collect();
        ClockOffsets {
            others: readings
                .iter()
                .map(|(node, reading)| (*node, reading.ahead.saturating_sub(own)))
                .collect(),
            full,
        }
    }

    /// Returns the free space above the floor of each peer that has answered recently.
    pub(crate) fn peer_rooms(&self) -> BTreeMap<NodeId, u64> {
        self.fresh().into_iter().filter_map(|(node, read)| Some((node, read.room_bytes?))).collect()
    }

    /// Returns true if a peer has answered recently.
    pub(crate) fn has_heard(&self, node: NodeId) -> bool {
        self.lock().get(&node).is_some_and(|it| it.at.elapsed() <= limits::CLOCK_READING_KEPT)
    }

    /// Discards stale readings and returns the rest.
    fn fresh(&self) -> BTreeMap<NodeId, ClockReading> {
        let mut readings = self.lock();
        readings.retain(|_, reading| reading.at.elapsed() <= limits::CLOCK_READING_KEPT);
        readings.clone()
    }

    /// Reads the monotonic clock, in microseconds.
    pub(super) fn monotonic(&self) -> u64 {
        u64::try_from(self.started.elapsed().as_micros()).unwrap_or(u64::MAX)
    }

    /// Returns this node's wall clock minus its monotonic clock.
    pub(super) fn own_ahead(&self) -> i64 {
        // If the thread is suspended between the two readings, the result is too low, and changes
        // would get stamps from before they were requested.
        let read = || difference(self.own.now_micros(), self.monotonic()).unwrap_or(i64::MAX);
        read().max(read())
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<NodeId, ClockReading>> {
        self.readings.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn time(&self) -> MutexGuard<'_, ClusterTime> {
        self.time.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ClockOffsets {
    /// Returns how far this node is ahead of its peers' median, or `None` without peers.
    ///
    /// With an even number of peers, any value between the middle two is a median. The one closest
    /// to this node's clock is used, so that one wrong clock does not make the others look wrong.
    pub(crate) fn own(&self) -> Option<i64> {
        let (lower, upper) = middle(self.others.values().copied().collect())?;
        Some(0.clamp(lower, upper).saturating_neg())
    }

    /// Returns how far a peer is ahead of the median of all nodes, including this one.
    pub(crate) fn of(&self, node: NodeId) -> Option<i64> {
        let ahead = self.others.get(&node)?;
        let all = self.others.values().copied().chain([0]).collect();
        Some(ahead.saturating_sub(median(all)?))
    }

    /// Returns true if this node's clock is too far off for it to lead.
    pub(super) fn leader_is_off(&self) -> bool {
        self.own().is_some_and(|own| own.unsigned_abs() > limits::LEADER_CLOCK_OFF_MICROS_MAX)
    }

    /// Returns true if a peer has answered recently, and has an accurate clock and free space.
    ///
    /// Hand-overs for either reason use this rule, so that leadership does not bounce between a
    /// node with a full disk and a node with a wrong clock.
    pub(crate) fn may_lead(&self, node: NodeId) -> bool {
        let in_time = self
            .of(node)
            .is_some_and(|ahead| ahead.unsigned_abs() <= limits::LEADER_CLOCK_OFF_MICROS_MAX);
        in_time && !self.full.contains(&node)
    }
}

/// Returns the median, which for an even count is the mean of the middle two values.
fn median(values: Vec<i64>) -> Option<i64> {
    let (lower, upper) = middle(values)?;
    i64::try_from((i128::from(lower) + i128::from(upper)) / 2).ok()
}

/// Returns `theirs - ours`, or `None` on overflow.
pub(super) fn difference(theirs: u64, ours: u64) -> Option<i64> {
    i64::try_from(i128::from(theirs) - i128::from(ours)).ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: i64 = 1_000_000;

    fn offsets(ahead: &[i64]) -> ClockOffsets {
        ClockOffsets {
            others: (2..).map(NodeId).zip(ahead.iter().map(|seconds| seconds * SECOND)).collect(),
            full: BTreeSet::new(),
        }
    }

    #[test]
    fn a_median_is_the_middle() {
        assert_eq!(median(vec![]), None, "no values");
        assert_eq!(median(vec![9, 1, 5]), Some(5), "three values");
        assert_eq!(median(vec![i64::MAX, i64::MAX]), Some(i64::MAX), "two values");
        assert_eq!(median(vec![-4, 2, 8, 100]), Some(5), "four values");
    }

    #[test]
    fn one_of_three_is_off_and_the_others_are_not() {
        let seen = offsets(&[-5, -5]);
        assert_eq!(seen.own(), Some(5 * SECOND), "this node is ahead");
        assert!(
            seen.leader_is_off() && seen.may_lead(NodeId(2)) && seen.may_lead(NodeId(3)),
            "and the others may lead"
        );
        let seen = offsets(&[-5, 0]);
        assert!(!seen.may_lead(NodeId(2)), "a node with a wrong clock may not lead");
        assert_eq!(seen.own(), Some(0), "and makes nobody else look wrong");
        assert_eq!(offsets(&[-25, 25]).own(), Some(0), "neither do two");
        assert_eq!(offsets(&[3, 4]).own(), Some(-3 * SECOND), "unless they agree that this one is");
        assert!(!offsets(&[1, 2]).leader_is_off(), "a small offset is tolerated");
        assert!(!offsets(&[2, 2]).leader_is_off(), "two seconds are the limit");
    }

    #[test]
    fn two_nodes_cannot_tell_which_clock_is_wrong() {
        let seen = offsets(&[-5]);
        assert!(seen.leader_is_off(), "they are apart");
        assert!(!seen.may_lead(NodeId(2)), "but the other is as far off");
        assert_eq!(offsets(&[]).own(), None, "a single node has no offset");
    }

    #[test]
    fn a_node_low_on_space_may_not_lead() {
        let seen = ClockOffsets { full: BTreeSet::from([NodeId(2)]), ..offsets(&[0, 0]) };
        assert!(!seen.may_lead(NodeId(2)) && seen.may_lead(NodeId(3)), "the other may");
        assert!(!seen.may_lead(NodeId(4)), "a node that has not answered may not lead");
    }

    #[test]
    fn differences_have_a_sign() {
        assert_eq!(difference(5, 7), Some(-2), "behind");
        assert_eq!(difference(u64::MAX, 0), None, "no sane clock");
    }
}
