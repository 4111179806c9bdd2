//! Limits how often somebody may do something in a period. Each node keeps its own counts.

use std::collections::BTreeMap;
use std::sync::Mutex;
use std::time::Duration;

use tokio::time::Instant;

use crate::error_code::{ErrorCode, Failure};

/// A limit that applies to each key separately.
#[derive(Debug)]
pub(super) struct RateLimit<K> {
    attempts_max: u32,
    period: Duration,
    /// For each key, the end of the current period and the number of attempts in it.
    periods: Mutex<BTreeMap<K, (Instant, u32)>>,
}

impl<K: Ord> RateLimit<K> {
    pub(super) fn new(attempts_max: u32, period: Duration) -> Self {
        Self { attempts_max, period, periods: Mutex::default() }
    }

    /// Counts an attempt, or refuses it with the given message.
    pub(super) fn count(&self, key: K, refusal: &'static str) -> Result<(), Failure> {
        let now = Instant::now();
        let mut periods = self.periods.lock().expect("no holder of this lock panics");
        periods.retain(|_, (end, _)| *end > now);
        let (end, attempts) = periods.entry(key).or_insert((now + self.period, 0));
        if *attempts >= self.attempts_max {
            return Err(Failure::new(ErrorCode::TooManyAttempts, refusal).retry_after(*end - now));
        }
        *attempts += 1;
        Ok(())
    }
}
