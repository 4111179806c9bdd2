//! The cluster time that stamps follow: the median of all nodes' clocks, advanced between readings
//! by the monotonic clock.
//!
//! **A single wrong clock never moves it, whichever node leads.**
//!
//! - If the median changes slightly, the cluster time follows at once.
//! - If the median jumps (a *step*), the cluster time follows only after the jump has lasted for a
//!   while, even if most clocks jump together. A clock that is set wrong and corrected within that
//!   period has no effect.
//! - If there is no majority, as with two clocks that disagree, the cluster time keeps advancing
//!   with the monotonic clock.
//! - A node that hears none of its peers never follows its own clock, however long that lasts.
//! - A node that has just started adopts the time of the running nodes.
//! - If no node knows the time, the earlier of two clocks wins, because stamps can catch up but
//!   never go back.
//!
//! All values are in microseconds. A clock is represented by its offset from this process's
//! monotonic clock.

use std::time::Duration;

use crate::consensus::limits;

/// One node's estimate of the cluster time.
#[derive(Debug)]
pub(crate) struct ClusterTime {
    /// The cluster time minus the monotonic clock, or `None` before the first comparison.
    ahead: Option<i64>,
    /// The latest offset that may be right, from a start until most clocks confirm `ahead`.
    ahead_max: Option<i64>,
    /// A pending step: the offset that the clocks agree on, and the monotonic time it was first
    /// seen.
    step: Option<(i64, u64)>,
    /// The time for which a step must persist before it is followed.
    patience: Duration,
}

/// The readings of all clocks at one moment.
#[derive(Clone, Debug)]
pub(crate) struct ClockSample {
    /// This node's clock.
    pub(crate) own: i64,
    /// The clocks of the peers that have answered recently.
    pub(crate) others: Vec<i64>,
    /// The cluster times of those peers that know one.
    pub(crate) times: Vec<i64>,
    /// True if the cluster has no other node, or this node is its only voter.
    pub(crate) alone: bool,
}

impl ClusterTime {
    pub(crate) fn new(patience: Duration) -> Self {
        Self { ahead: None, ahead_max: None, step: None, patience }
    }

    /// Updates the estimate from a sample taken at the given monotonic time.
    pub(crate) fn follow(&mut self, monotonic: u64, seen: ClockSample) {
        // Nothing confirms the clock of an isolated node, and its peers would adopt its time when
        // they return.
        if !seen.alone && seen.others.is_empty() {
            self.step = None;
            return;
        }
        let Some((earliest, latest)) = middle(seen.others.into_iter().chain([seen.own]).collect())
        else {
            return;
        };
        let present = self.ahead.or_else(|| middle(seen.times).map(|(earlier, _)| earlier));
        let agreed = present.map_or(earliest, |ahead| ahead.clamp(earliest, latest));
        if self.ahead.is_none() || self.ahead_max.is_some() {
            let is_confirmed =
                is_near(earliest, latest) && is_near(self.ahead.unwrap_or(agreed), latest);
            self.ahead_max = (!is_confirmed).then_some(latest);
        }
        if self.ahead.is_none_or(|ahead| is_near(ahead, agreed)) {
            (self.ahead, self.step) = (Some(agreed), None);
            return;
        }
        let patience = u64::try_from(self.patience.as_micros()).unwrap_or(u64::MAX);
        match self.step {
            Some((to, since)) if is_near(to, agreed) => {
                if monotonic.saturating_sub(since) >= patience {
                    (self.ahead, self.step) = (Some(agreed), None);
                }
            }
            Some(_) | None => self.step = Some((agreed, monotonic)),
        }
    }

    /// Returns the latest time that may be right, or `None` if the cluster time is not in doubt.
    pub(crate) fn doubtful_max_at(&self, monotonic: u64) -> Option<u64> {
        self.ahead_max.map(|ahead| monotonic.saturating_add_signed(ahead))
    }

    /// Returns the cluster time at a monotonic time, or `None` if it is not yet known.
    pub(crate) fn at(&self, monotonic: u64) -> Option<u64> {
        self.ahead.map(|ahead| monotonic.saturating_add_signed(ahead))
    }
}

fn is_near(one: i64, other: i64) -> bool {
    one.abs_diff(other) <= limits::LEADER_CLOCK_OFF_MICROS_MAX
}

/// Returns the middle two values, which are the same for an odd count.
pub(crate) fn middle(mut values: Vec<i64>) -> Option<(i64, i64)> {
    values.sort_unstable();
    let upper = *values.get(values.len() / 2)?;
    let lower = *values.get((values.len() - 1) / 2)?;
    Some((lower, upper))
}

/// Returns the minimum stamp of the next entry, given that stamp `last` was applied `elapsed` ago.
///
/// While the cluster time is unknown, stamps advance with the monotonic clock. If stamps are ahead
/// of the cluster time, because that time was wrong for a long while, they advance at half speed.
/// That way locks still expire, and the time eventually catches up. The state machine relies on
/// this factor to tell how much time has really passed (see `skep_metadata::state::ages`).
pub(crate) fn next_stamp(last: u64, elapsed: Duration, time_is_known: bool) -> u64 {
    let elapsed = u64::try_from(elapsed.as_micros()).unwrap_or(u64::MAX);
    last.saturating_add(if time_is_known { elapsed / 2 } else { elapsed })
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: i64 = 1_000_000;
    const DAY: i64 = 86_400 * SECOND;
    /// The offset of a correct clock in these tests.
    const RIGHT: i64 = 20_000 * DAY;

    /// A node's view of the cluster time. Each clock is specified by its error.
    struct Node {
        time: ClusterTime,
        monotonic: u64,
    }

    impl Node {
        fn started() -> Self {
            Self { time: ClusterTime::new(Duration::from_secs(30)), monotonic: 0 }
        }

        /// Advances two seconds, reads the clocks, and returns the error of the cluster time.
        fn reads(&mut self, own: i64, others: &[i64]) -> Option<i64> {
            self.monotonic += 2_000_000;
            let others = others.iter().map(|error| RIGHT + error).collect();
            self.time.follow(
                self.monotonic,
                ClockSample { own: RIGHT + own, others, times: vec![], alone: false },
            );
            self.error()
        }

        fn reads_alone(&mut self, own: i64) -> Option<i64> {
            self.monotonic += 2_000_000;
            self.time.follow(
                self.monotonic,
                ClockSample { own: RIGHT + own, others: vec![], times: vec![], alone: true },
            );
            self.error()
        }

        fn error(&self) -> Option<i64> {
            let time = i64::try_from(self.time.at(self.monotonic)?).expect("a time");
            Some(time - i64::try_from(self.monotonic).expect("a time") - RIGHT)
        }
    }

    #[test]
    fn one_wrong_clock_of_three_moves_nothing() {
        for error in [60 * DAY, -60 * DAY] {
            let mut node = Node::started();
            assert_eq!(
                node.reads(error, &[0, 1]),
                Some(i64::from(error > 0)),
                "also if it is this node's and it has just started"
            );
            for _ in 0..100 {
                let off = node.reads(error, &[0, 1]).expect("it is known");
                assert!((0..=1).contains(&off), "however long it lasts");
            }
        }
    }

    #[test]
    fn two_disagreeing_clocks_do_not_move_the_time() {
        for error in [60 * DAY, -60 * DAY] {
            let mut node = Node::started();
            assert_eq!(node.reads(0, &[0]), Some(0));
            for _ in 0..100 {
                assert_eq!(node.reads(error, &[0]), Some(0), "this node's is wrong");
                assert_eq!(node.reads(0, &[error]), Some(0), "the other's is wrong");
            }
        }
        assert_eq!(
            Node::started().reads(60 * DAY, &[0]),
            Some(0),
            "a new node takes the earlier one"
        );
        assert_eq!(Node::started().reads(0, &[60 * DAY]), Some(0), "on either node");
        let mut node = Node::started();
        node.time.follow(
            0,
            ClockSample {
                own: RIGHT - 60 * DAY,
                others: vec![RIGHT],
                times: vec![RIGHT],
                alone: false,
            },
        );
        assert_eq!(node.error(), Some(0), "unless the other one has run for longer");
    }

    #[test]
    fn a_start_keeps_the_later_clock_until_the_time_is_confirmed() {
        let right = u64::try_from(RIGHT).ok();
        let mut node = Node::started();
        assert_eq!(node.reads(0, &[-DAY]), Some(-DAY));
        assert_eq!(node.time.doubtful_max_at(0), right);
        for _ in 0..15 {
            assert_eq!(node.reads(0, &[-DAY, 0]), Some(-DAY));
            assert_eq!(node.time.doubtful_max_at(0), right, "the step is pending");
        }
        for others in [&[-DAY, 0][..], &[-DAY, 0], &[DAY]] {
            assert_eq!(node.reads(0, others), Some(0));
        }
        assert_eq!(node.time.doubtful_max_at(0), None, "a later wrong clock raises no doubt");
    }

    #[test]
    fn a_step_of_the_only_clock_must_last() {
        let mut node = Node::started();
        assert_eq!(node.reads_alone(0), Some(0), "it is known at once");
        for round in 0..100 {
            let error = if round % 10 == 0 { 0 } else { 60 * DAY };
            assert_eq!(node.reads_alone(error), Some(0), "18 seconds are not enough");
        }
        let followed = (0..100).find(|_| node.reads_alone(-DAY) == Some(-DAY));
        assert_eq!(followed, Some(15), "30 seconds are");
        assert_eq!(
            node.reads_alone(SECOND - DAY),
            Some(SECOND - DAY),
            "a small correction is followed at once"
        );
    }

    #[test]
    fn an_isolated_node_never_trusts_its_clock() {
        let mut node = Node::started();
        assert!((0..100).all(|_| node.reads(60 * DAY, &[]).is_none()), "it has started first");
        assert_eq!(node.reads(60 * DAY, &[0, 0]), Some(0), "their clocks count as soon as they do");
        assert!((0..100).all(|_| node.reads(60 * DAY, &[]) == Some(0)), "the others are down");
        assert_eq!(node.reads(60 * DAY, &[0]), Some(0), "one of them returns");
    }

    #[test]
    fn stamps_ahead_of_the_time_advance_at_half_speed() {
        assert_eq!(next_stamp(100, Duration::from_micros(10), true), 105);
        assert_eq!(
            next_stamp(100, Duration::from_micros(10), false),
            110,
            "full speed while the time is unknown"
        );
        assert_eq!(next_stamp(u64::MAX, Duration::MAX, false), u64::MAX);
    }
}
