//! Limits how many requests are logged, so that a flood of refusals cannot fill the disk.

use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use crate::limits;

const PERIOD: Duration = Duration::from_secs(1);

/// Counts the lines of the current second.
#[derive(Debug, Default)]
pub struct LogAllowance(Mutex<Counts>);

#[derive(Debug, Default)]
struct Counts {
    since: Option<Instant>,
    logged: u32,
    omitted: u64,
}

impl LogAllowance {
    /// Asks to log a line. Returns `None` if it must be omitted, and otherwise the number of lines
    /// that were omitted just before it.
    pub fn take(&self, now: Instant) -> Option<u64> {
        let mut counts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if counts.since.is_none_or(|since| now.duration_since(since) >= PERIOD) {
            (counts.since, counts.logged) = (Some(now), 0);
        }
        if counts.logged == limits::REQUESTS_LOGGED_PER_SECOND {
            counts.omitted += 1;
            return None;
        }
        counts.logged += 1;
        Some(std::mem::take(&mut counts.omitted))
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
