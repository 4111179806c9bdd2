//! Follows the usual time of a shard read, so that a read is hedged only if it is unusually slow.
//! When all disks are busy, further requests would only add to their queues.
//!
//! It follows the median, which a few crawling devices do not raise.

use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

/// A read is hedged after this multiple of the usual time.
const HEDGE_MULTIPLE: u32 = 4;
/// The longest wait for a hedge, as a multiple of the shortest.
const HEDGE_RANGE: u32 = 16;
/// Each read moves the estimate by this fraction of itself.
const STEP_DIVISOR: u64 = 16;

/// An estimate of the median time of recent shard reads.
#[derive(Debug)]
pub(crate) struct ReadTimes {
    hedge_after_min: Duration,
    /// The estimate, or 0 while it is too short to delay a hedge.
    median_micros: AtomicU64,
}

impl ReadTimes {
    pub(crate) fn new(hedge_after_min: Duration) -> Self {
        Self { hedge_after_min, median_micros: AtomicU64::new(0) }
    }

    /// Records a successful read. One that races with another may be left out.
    pub(crate) fn note(&self, took: Duration) {
        let least = micros(self.hedge_after_min / HEDGE_MULTIPLE);
        let known = self.median_micros.load(Ordering::Relaxed);
        let median = known.max(least);
        let step = median.div_ceil(STEP_DIVISOR);
        let next = if micros(took) > median { median.saturating_add(step) } else { median - step };
        let next =
            if next > least { next.min(least.saturating_mul(HEDGE_RANGE.into())) } else { 0 };
        if next != known {
            self.median_micros.store(next, Ordering::Relaxed);
        }
    }

    /// Returns how long a read may take before another shard is requested.
    pub(crate) fn hedge_after(&self) -> Duration {
        let median = Duration::from_micros(self.median_micros.load(Ordering::Relaxed));
        (median * HEDGE_MULTIPLE).max(self.hedge_after_min)
    }
}

fn micros(time: Duration) -> u64 {
    time.as_micros().try_into().unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn hedge_millis_after(times: &ReadTimes, reads_millis: &[u64]) -> u128 {
        for millis in reads_millis.iter().cycle().take(300) {
            times.note(Duration::from_millis(*millis));
        }
        times.hedge_after().as_millis()
    }

    #[test]
    fn busy_disks_delay_a_hedge_but_one_crawling_disk_does_not() {
        let times = ReadTimes::new(Duration::from_millis(250));
        assert_eq!(hedge_millis_after(&times, &[9_000, 5, 5]), 250);
        assert!((1_400..1_800).contains(&hedge_millis_after(&times, &[400])));
        assert_eq!(hedge_millis_after(&times, &[60_000]), 4_000);
        assert_eq!(hedge_millis_after(&times, &[5]), 250);
    }
}
