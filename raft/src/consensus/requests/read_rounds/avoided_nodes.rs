//! The nodes that rounds leave out, because the readers of every group would wait for them.

use std::collections::BTreeMap;
use std::time::Duration;

use skep_placement::ids::NodeId;
use tokio::time::Instant;

use crate::consensus::limits;

/// The nodes whose last call failed or was slow.
#[derive(Default)]
pub(super) struct AvoidedNodes(BTreeMap<NodeId, Lapses>);

#[derive(Default)]
struct Lapses {
    slow_replies: u32,
    pause: Duration,
    avoided_until: Option<Instant>,
}

impl AvoidedNodes {
    pub(super) fn contains(&self, node: NodeId, now: Instant) -> bool {
        self.0.get(&node).and_then(|lapses| lapses.avoided_until).is_some_and(|until| now < until)
    }

    /// Records a reply. A busy node is sometimes slow, but a distant one always is.
    /// `due_at` allows for the time that the other peers take.
    pub(super) fn record_reply(&mut self, node: NodeId, due_at: Instant, now: Instant) {
        if now < due_at + limits::ROUND_REPLY_SLOW {
            self.0.remove(&node);
            return;
        }
        let lapses = self.0.entry(node).or_default();
        lapses.slow_replies = lapses.slow_replies.saturating_add(1);
        if lapses.slow_replies >= limits::ROUND_SLOW_REPLIES_MAX {
            self.record_failure(node, now);
        }
    }

    /// Avoids a node for twice as long as the last time. Rounds that overlap count as one.
    pub(super) fn record_failure(&mut self, node: NodeId, now: Instant) {
        if self.contains(node, now) {
            return;
        }
        let lapses = self.0.entry(node).or_default();
        lapses.pause = (lapses.pause * 2).clamp(limits::ROUND_DEADLINE, limits::NODE_AVOIDED_MAX);
        lapses.avoided_until = Some(now + lapses.pause);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_is_avoided_ever_longer_until_it_answers_promptly() {
        let (mut avoided, node, began) = (AvoidedNodes::default(), NodeId(2), Instant::now());
        let now = began + limits::ROUND_REPLY_SLOW;
        for _ in 0..limits::ROUND_SLOW_REPLIES_MAX {
            assert!(!avoided.contains(node, now));
            avoided.record_reply(node, began, now);
        }
        let later = now + limits::ROUND_DEADLINE;
        assert!(avoided.contains(node, now) && !avoided.contains(node, later));
        avoided.record_failure(node, now);
        assert!(!avoided.contains(node, later), "an overlapping round saw the same lapse");
        avoided.record_failure(node, later);
        assert!(avoided.contains(node, later + limits::ROUND_DEADLINE));
        avoided.record_reply(node, now, now);
        assert!(!avoided.contains(node, now));
    }
}
