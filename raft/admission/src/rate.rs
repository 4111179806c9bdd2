//! Limits how much each holder may do in a period. Each node keeps its own counts.

use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::Duration;

use tokio::time::Instant;

use crate::Limit;

/// An allowance per holder, whose period begins with its first use.
#[derive(Debug)]
pub struct Rate<K> {
    limit: Limit,
    units_max: u64,
    period: Duration,
    periods: Mutex<Periods<K>>,
}

#[derive(Debug)]
struct Periods<K> {
    /// For each holder, the end of its period and the units that it has asked for.
    of_holders: BTreeMap<K, (Instant, u64)>,
    /// Past periods are removed the next time that the map exceeds this size.
    sweep_above: usize,
}

impl<K: Ord> Rate<K> {
    /// Allows each holder `units_max` units per `period`.
    #[must_use]
    pub fn new(limit: Limit, units_max: u64, period: Duration) -> Self {
        let periods = Mutex::new(Periods { of_holders: BTreeMap::new(), sweep_above: 0 });
        Self { limit, units_max, period, periods }
    }

    /// Takes units from the holder's allowance.
    ///
    /// # Errors
    /// Returns the time until the next period, if the allowance is used up.
    pub fn take(&self, holder: K, units: u64, now: Instant) -> Result<(), Duration> {
        let mut periods = self.periods.lock().unwrap_or_else(PoisonError::into_inner);
        if periods.of_holders.len() > periods.sweep_above {
            periods.of_holders.retain(|_, (end, _)| *end > now);
            periods.sweep_above = 2 * periods.of_holders.len();
        }
        let (end, used) = periods.of_holders.entry(holder).or_insert((now, 0));
        if *end <= now {
            (*end, *used) = (now + self.period, 0);
        }
        *used = used.saturating_add(units);
        if *used <= self.units_max {
            return Ok(());
        }
        self.limit.count_refusal();
        Err(*end - now)
    }
}

#[cfg(test)]
mod tests {
    use super::{Duration, Instant, Limit, Rate};

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn each_holder_gets_its_allowance_in_each_period() {
        let (rate, now) = (Rate::new(Limit::SignIns, 5, 10 * SECOND), Instant::now());
        assert_eq!(rate.take("ana", 5, now), Ok(()));
        assert_eq!(rate.take("ana", 1, now + SECOND), Err(9 * SECOND));
        assert_eq!(rate.take("ben", 5, now + SECOND), Ok(()));
        assert_eq!(rate.take("ana", 5, now + 10 * SECOND), Ok(()));
        assert_eq!(rate.take("ben", 1, now + 10 * SECOND), Err(SECOND));
    }

    #[test]
    fn past_periods_are_forgotten() {
        let (rate, now) = (Rate::new(Limit::SignIns, 1, 10 * SECOND), Instant::now());
        for holder in 0..1_000_u32 {
            assert_eq!(rate.take(holder, 1, now + holder * SECOND), Ok(()));
        }
        assert!(rate.periods.lock().unwrap().of_holders.len() <= 21);
    }
}
