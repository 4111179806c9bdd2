//! Limits and measures the rate of work. Nothing here reads a clock: callers pass the time in.

use std::collections::VecDeque;
use std::time::{Duration, Instant};

/// The burst allowance: a worker that has been idle may use up to this much of the time that it did
/// not use. Without it, timers that fire late would keep the worker below its limit.
const BURST: Duration = Duration::from_millis(100);
/// The longest wait that one piece of work can cause.
const WAIT_MAX: Duration = Duration::from_secs(24 * 3_600);
/// The period over which a rate is averaged.
const WINDOW: Duration = Duration::from_secs(10);
/// The period whose work is kept as one sample.
const SAMPLE: Duration = Duration::from_secs(1);

/// A rate limiter that admits work of any size, and then delays the next piece in proportion.
#[derive(Debug, Default)]
pub(super) struct Throttle {
    free_at: Option<Instant>,
}

impl Throttle {
    /// Takes `amount` from the allowance, or returns the time to wait before asking again.
    pub(super) fn take(&mut self, amount: u64, limit: u64, now: Instant) -> Result<(), Duration> {
        let Some(nanos) = (u128::from(amount) * 1_000_000_000).checked_div(limit.into()) else {
            return Ok(());
        };
        let free_at = self.free_at.unwrap_or(now);
        if free_at > now {
            return Err(free_at - now);
        }
        let cost = u64::try_from(nanos).map_or(WAIT_MAX, Duration::from_nanos).min(WAIT_MAX);
        self.free_at = Some(free_at.max(now.checked_sub(BURST).unwrap_or(now)) + cost);
        Ok(())
    }
}

/// The amounts of recent work, oldest first.
#[derive(Debug, Default)]
pub struct RateMeter {
    samples: VecDeque<(Instant, u64)>,
}

impl RateMeter {
    /// Counts work that was done at `now`.
    pub fn add(&mut self, amount: u64, now: Instant) {
        match self.samples.back_mut() {
            Some((at, sum)) if now - *at < SAMPLE => *sum = sum.saturating_add(amount),
            _ => {
                self.samples.retain(|(at, _)| now - *at < WINDOW);
                self.samples.push_back((now, amount));
            }
        }
    }

    /// Returns true if work was done a moment ago.
    pub(super) fn is_active(&self, now: Instant) -> bool {
        self.samples.back().is_some_and(|(at, _)| now - *at < 2 * SAMPLE)
    }

    /// Returns the recent amount per second, rounded up.
    #[must_use]
    pub fn per_second(&self, now: Instant) -> u64 {
        let recent = || self.samples.iter().filter(|(at, _)| now - *at < WINDOW);
        let period = recent().next().map_or(WINDOW, |(at, _)| now - *at).max(SAMPLE);
        let sum: u128 = recent().map(|(_, amount)| u128::from(*amount)).sum();
        u64::try_from((sum * 1_000).div_ceil(period.as_millis())).unwrap_or(u64::MAX)
    }
}
