//! Records how much of a shared worker's time each holder has had, so that the one who has had
//! least can go next.
//!
//! Invariant: only a holder's lead over its competitors is kept, so time that nobody else wanted is
//! not held against it.

use std::collections::BTreeMap;
use std::time::Duration;

/// The time by which each holder is ahead of the others.
#[derive(Debug, Default)]
pub struct TimeShares<K> {
    leads: BTreeMap<K, Duration>,
}

impl<K: Copy + Ord> TimeShares<K> {
    /// Returns the time by which the holder is ahead.
    pub fn lead(&self, holder: K) -> Duration {
        self.leads.get(&holder).copied().unwrap_or_default()
    }

    /// Adds time that the holder has had.
    pub fn charge(&mut self, holder: K, time: Duration) {
        *self.leads.entry(holder).or_default() += time;
    }

    /// Measures all leads from the competitor who has had least.
    pub fn level(&mut self, competitors: impl Iterator<Item = K>) {
        let Some(least) = competitors.map(|holder| self.lead(holder)).min() else { return };
        self.leads.retain(|_, lead| {
            *lead = lead.saturating_sub(least);
            !lead.is_zero()
        });
    }
}
