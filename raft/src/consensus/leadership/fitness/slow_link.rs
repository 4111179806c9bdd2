//! Notices that this node's calls succeed, but take far longer than those between the others.
//!
//! Every request waits for a leader several times, so a congested link at one stalls all nodes.

use std::time::Duration;

use tokio::time::Instant;

use crate::consensus::transport::latency::lower_median;

/// A shorter delay is taken for a burst.
const NOTICED_AFTER: Duration = Duration::from_millis(1_500);
/// A link recovers once its node stops leading. That alone must not bring the groups back at once.
const REMEMBERED_FOR: Duration = Duration::from_secs(30);

/// The times of the latest calls to one peer.
#[derive(Debug, Default)]
pub(super) struct RoundTrips([Duration; 3]);

impl RoundTrips {
    pub(super) fn record(&mut self, took: Duration) {
        self.0.rotate_right(1);
        self.0[0] = took;
    }

    pub(super) fn usual(&self) -> Duration {
        lower_median(self.0)
    }
}

/// A verdict that comes quickly and ends slowly.
#[derive(Debug, Default)]
pub(super) struct SlowLink {
    slow_since: Option<Instant>,
    remembered_until: Option<Instant>,
}

impl SlowLink {
    /// Returns true while the link counts as slow.
    pub(super) fn update(&mut self, is_slow: bool, now: Instant) -> bool {
        if !is_slow {
            self.slow_since = None;
        } else if now - *self.slow_since.get_or_insert(now) >= NOTICED_AFTER {
            self.remembered_until = Some(now + REMEMBERED_FOR);
        }
        self.remembered_until.is_some_and(|until| now < until)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_slow_call_or_peer_does_not_count() {
        let slow = Duration::from_secs(1);
        let mut trips = RoundTrips::default();
        trips.record(slow);
        assert_eq!(trips.usual(), Duration::ZERO);
        trips.record(slow);
        assert_eq!(trips.usual(), slow);
        assert_eq!(lower_median([slow, Duration::ZERO]), Duration::ZERO);
    }

    #[test]
    fn a_burst_is_ignored_and_a_slow_link_is_remembered() {
        let start = Instant::now();
        let mut link = SlowLink::default();
        let mut at = |second, is_slow| link.update(is_slow, start + Duration::from_secs(second));
        assert_eq!([at(0, true), at(1, false), at(2, true)], [false; 3]);
        assert_eq!([at(4, true), at(33, false), at(34, false)], [true, true, false]);
    }
}
