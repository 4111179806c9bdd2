//! Limits how many requests are logged, so that a flood of refusals cannot fill the disk.

use std::sync::atomic::AtomicU64;
use std::sync::atomic::Ordering::Relaxed;
use std::time::Duration;

use tokio::time::Instant;

use crate::rate::Rate;
use crate::{Limit, limits};

const PERIOD: Duration = Duration::from_secs(1);

/// Counts the lines of the current second.
#[derive(Debug)]
pub struct LogAllowance {
    lines: Rate<()>,
    omitted: AtomicU64,
}

impl Default for LogAllowance {
    fn default() -> Self {
        let lines = Rate::new(Limit::LogLines, limits::REQUESTS_LOGGED_PER_SECOND.into(), PERIOD);
        Self { lines, omitted: AtomicU64::new(0) }
    }
}

impl LogAllowance {
    /// Asks to log a line. Returns `None` if it must be omitted, and otherwise the number of lines
    /// that were omitted just before it.
    pub fn take(&self, now: Instant) -> Option<u64> {
        if self.lines.take((), 1, now).is_err() {
            self.omitted.fetch_add(1, Relaxed);
            return None;
        }
        Some(self.omitted.swap(0, Relaxed))
    }
}

#[cfg(test)]
mod tests {
    use super::{Instant, LogAllowance, PERIOD, limits};

    #[test]
    fn a_flood_is_counted_instead_of_logged() {
        let (allowance, now) = (LogAllowance::default(), Instant::now());
        for _ in 0..limits::REQUESTS_LOGGED_PER_SECOND {
            assert_eq!(allowance.take(now), Some(0));
        }
        assert_eq!([allowance.take(now), allowance.take(now)], [None, None]);
        assert_eq!(allowance.take(now + PERIOD), Some(2));
        assert_eq!(allowance.take(now + PERIOD), Some(0));
    }
}
