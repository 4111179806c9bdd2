//! Aggregates refusals of unauthenticated clients, so that they cannot flood the audit log.
//!
//! Invariant: such clients cause at most `2 * (ANONYMOUS_REFUSAL_KINDS + 1)` records per window and
//! node, whatever they send. The first refusal of each kind is recorded immediately. Further ones
//! are counted, and the count is recorded at the end of the window.

use std::collections::BTreeMap;

use skep_metadata::wire::meta::v1::AuditRecord;
use tokio::time::Instant;

use crate::limits;

/// The key by which refusals are aggregated. Once the table is full, all new kinds share one key
/// with empty fields.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct RefusalKey {
    from: String,
    action: String,
    outcome: String,
}

/// The anonymous refusals in the current window.
#[derive(Debug)]
pub(super) struct AnonymousRefusals {
    since: Instant,
    /// The number of unrecorded refusals of each kind.
    more: BTreeMap<RefusalKey, u64>,
}

impl AnonymousRefusals {
    pub(super) fn new(now: Instant) -> Self {
        Self { since: now, more: BTreeMap::new() }
    }

    /// Counts a refusal. Returns it if it is the first of its kind and should be recorded now.
    pub(super) fn note(&mut self, record: AuditRecord) -> Option<AuditRecord> {
        let mut kind = RefusalKey {
            from: record.from.clone(),
            action: record.action.clone(),
            outcome: record.outcome.clone(),
        };
        if self.more.len() >= limits::ANONYMOUS_REFUSAL_KINDS && !self.more.contains_key(&kind) {
            kind =
                RefusalKey { from: String::new(), action: String::new(), outcome: String::new() };
        }
        match self.more.get_mut(&kind) {
            Some(more) => {
                *more += 1;
                None
            }
            None => {
                self.more.insert(kind, 0);
                Some(record)
            }
        }
    }

    /// If the window has elapsed, starts a new one and returns a summary for each repeated kind.
    pub(super) fn finish_if_elapsed(&mut self, now: Instant) -> Vec<AuditRecord> {
        if now < self.since + limits::ANONYMOUS_REFUSAL_WINDOW {
            Vec::new()
        } else {
            self.finish(now)
        }
    }

    /// Closes the window now and returns its summaries.
    pub(super) fn finish(&mut self, now: Instant) -> Vec<AuditRecord> {
        let seconds = now.saturating_duration_since(self.since).as_secs().max(1);
        let ended = std::mem::replace(self, Self::new(now));
        ended
            .more
            .into_iter()
            .filter(|(_, more)| *more > 0)
            .map(|(kind, more)| line(kind, more, seconds))
            .collect()
    }
}

fn line(kind: RefusalKey, more: u64, seconds: u64) -> AuditRecord {
    let from = if kind.from.is_empty() { "other addresses" } else { &kind.from };
    let detail = format!("{more} more from {from} within {seconds} s");
    let word = |text: String, other: &str| if text.is_empty() { other.to_owned() } else { text };
    AuditRecord {
        detail,
        count: more,
        from: kind.from,
        action: word(kind.action, "request"),
        outcome: word(kind.outcome, "REFUSED"),
        ..AuditRecord::default()
    }
}

#[cfg(test)]
mod tests {
    use skep_metadata::wire::meta::v1::AuditRecord;
    use tokio::time::Instant;

    use super::AnonymousRefusals;
    use crate::limits;

    fn refusal(from: &str) -> AuditRecord {
        AuditRecord {
            from: from.to_owned(),
            action: "sign-in".to_owned(),
            outcome: "UNAUTHORIZED".to_owned(),
            ..AuditRecord::default()
        }
    }

    #[test]
    fn many_refusals_produce_few_records_with_exact_counts() {
        let now = Instant::now();
        let mut anonymous = AnonymousRefusals::new(now);
        let mut recorded = Vec::new();
        for number in 0..10_000 {
            recorded.extend(anonymous.note(refusal(&format!("192.0.2.{}", number % 100))));
        }
        assert_eq!(recorded.len(), limits::ANONYMOUS_REFUSAL_KINDS + 1);
        assert!(anonymous.finish_if_elapsed(now).is_empty(), "the window has not ended");
        let sums = anonymous.finish_if_elapsed(now + limits::ANONYMOUS_REFUSAL_WINDOW);
        assert_eq!(sums.len(), limits::ANONYMOUS_REFUSAL_KINDS + 1);
        let counted: u64 = sums.iter().map(|line| line.count).sum();
        assert_eq!(counted + u64::try_from(recorded.len()).expect("few"), 10_000, "none is lost");
        assert!(anonymous.note(refusal("192.0.2.1")).is_some(), "a new window has begun");
        assert!(
            anonymous.finish_if_elapsed(now + 2 * limits::ANONYMOUS_REFUSAL_WINDOW).is_empty(),
            "it was already recorded"
        );
    }
}
