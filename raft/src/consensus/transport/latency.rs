//! The round-trip times to the peers, from calls that they answer at once.
//!
//! Calls to a distant peer should overlap, but those to a busy one should wait and form batches.
//! The shortest recent round trip tells the two apart, because it hardly grows with load.
//!
//! Invariant: **these times decide when and whom a node calls, but never what an answer proves.**

use std::collections::BTreeMap;
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use skep_placement::ids::NodeId;
use tokio::time::Instant;

/// The round trip from which a peer can count as distant.
const DISTANT_FROM: Duration = Duration::from_millis(1);
/// The shortest round trip is that of the current and the previous window of this length.
const WINDOW: Duration = Duration::from_secs(30);
/// The silence after which a peer's times are forgotten.
const FORGOTTEN_AFTER: Duration = Duration::from_secs(5);
/// The inverse of the weight that the average gives to a new round trip.
const SMOOTHING: u32 = 8;

/// The round-trip times of the peers that have answered recently.
#[derive(Default)]
pub(crate) struct Latencies(Mutex<BTreeMap<NodeId, Latency>>);

struct Latency {
    average: Duration,
    shortest: Duration,
    shortest_before: Duration,
    window_began: Instant,
    answered_at: Instant,
}

impl Latency {
    fn delay(&self) -> Option<Duration> {
        let shortest = self.shortest.min(self.shortest_before);
        (shortest >= DISTANT_FROM && self.average <= 2 * shortest).then_some(shortest)
    }
}

impl Latencies {
    fn peers(&self) -> MutexGuard<'_, BTreeMap<NodeId, Latency>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn record(&self, node: NodeId, asked_at: Instant, now: Instant) {
        let took = now - asked_at;
        let mut peers = self.peers();
        let peer = peers.entry(node).or_insert(Latency {
            average: took,
            shortest: took,
            shortest_before: took,
            window_began: now,
            answered_at: now,
        });
        if now - peer.window_began >= WINDOW {
            peer.shortest_before = std::mem::replace(&mut peer.shortest, took);
            peer.window_began = now;
        }
        peer.shortest = peer.shortest.min(took);
        // One stall must not outweigh many prompt replies.
        let capped = took.min(3 * peer.average + DISTANT_FROM);
        peer.average = (peer.average * (SMOOTHING - 1) + capped) / SMOOTHING;
        peer.answered_at = now;
    }

    /// Returns the network's round-trip time to a peer that is distant rather than near or busy.
    pub(crate) fn delay_to(&self, node: NodeId) -> Option<Duration> {
        self.peers().get(&node)?.delay()
    }

    /// Returns the average round trip to a peer. All near peers get the same time.
    pub(crate) fn distance(&self, node: NodeId) -> Duration {
        self.peers().get(&node).map_or(Duration::ZERO, |peer| peer.average).max(DISTANT_FROM)
    }

    /// Returns the network's round-trip time to the nearest of the distant peers.
    pub(crate) fn least_delay(&self) -> Option<Duration> {
        self.peers().values().filter_map(Latency::delay).min()
    }

    /// Returns the time within which half of the peers answer, and forgets the silent ones.
    pub(crate) fn usual(&self, now: Instant) -> Duration {
        let mut peers = self.peers();
        peers.retain(|_node, peer| now - peer.answered_at < FORGOTTEN_AFTER);
        lower_median(peers.values().map(|peer| peer.average))
    }
}

/// Returns the median, or the shorter of the two middle times, so that one slow peer never counts.
pub(crate) fn lower_median(times: impl IntoIterator<Item = Duration>) -> Duration {
    let mut times = Vec::from_iter(times);
    times.sort_unstable();
    times.get(times.len().saturating_sub(1) / 2).copied().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    const PEER: NodeId = NodeId(2);
    const NEAR: Duration = Duration::from_micros(200);
    const FAR: Duration = Duration::from_millis(20);

    #[test]
    fn a_peer_is_distant_only_while_the_network_takes_most_of_the_time() {
        let latencies = Latencies::default();
        let start = Instant::now();
        let after = |window: u32, replies: usize, took: Duration| {
            let asked_at = start + WINDOW * window;
            (0..replies).for_each(|_| latencies.record(PEER, asked_at, asked_at + took));
            latencies.delay_to(PEER)
        };
        assert_eq!(after(0, 1, NEAR), None);
        assert_eq!(after(1, 50, FAR), None, "it may only be busy");
        assert_eq!(after(2, 1, FAR), Some(FAR));
        assert_eq!(after(2, 1, 100 * FAR), Some(FAR), "one stall");
        assert_eq!(after(2, 50, 3 * FAR), None, "it is busy too");
    }

    #[test]
    fn a_slow_or_silent_peer_does_not_set_the_usual_time() {
        let latencies = Latencies::default();
        let start = Instant::now();
        latencies.record(PEER, start, start + NEAR);
        latencies.record(NodeId(3), start, start + FAR);
        assert_eq!(latencies.usual(start + FAR), NEAR);
        assert_eq!(latencies.usual(start + NEAR + FORGOTTEN_AFTER), FAR);
    }
}
