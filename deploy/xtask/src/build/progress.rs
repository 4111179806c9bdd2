//! Estimates the share of a build's time that has passed.
//!
//! Our few crates take about as long as all libraries, and come last. So they weigh as much as
//! their source is long, and the estimate moves on at the pace so far while none of them finishes.

use std::collections::BTreeMap;
use std::time::Duration;

/// The weight of a library or a build script.
pub(super) const UNIT: u64 = 100;
/// The pace that is assumed until the finished work outweighs it: 20 units in 10 seconds.
const FIRST_WORK: u64 = 20 * UNIT;
const FIRST_MILLIS: u64 = 10_000;

/// The work of a build.
#[derive(Debug, Default)]
pub(super) struct BuildProgress {
    /// The weight of each of our unfinished crates beyond one unit, by package id.
    pub(super) own: BTreeMap<String, u64>,
    /// The weight of the unfinished units.
    pub(super) units_left: u64,
    done: u64,
    last_finish: Duration,
}

impl BuildProgress {
    /// Notes a unit that has finished, or was up to date. `package` is `None` for a build script.
    pub(super) fn finish(&mut self, package: Option<&str>, was_fresh: bool, elapsed: Duration) {
        self.units_left = self.units_left.saturating_sub(UNIT);
        let weight = UNIT + package.and_then(|id| self.own.remove(id)).unwrap_or(0);
        if !was_fresh {
            self.done += weight;
            self.last_finish = elapsed;
        }
    }

    pub(super) fn percent(&self, elapsed: Duration) -> u64 {
        let millis = |time: Duration| u64::try_from(time.as_millis()).expect("no build is so long");
        let left = (self.units_left + self.own.values().sum::<u64>()).max(UNIT);
        let since = millis(elapsed.saturating_sub(self.last_finish));
        let assumed = since * (self.done + FIRST_WORK) / (millis(self.last_finish) + FIRST_MILLIS);
        // This follows `assumed` at first, and then approaches `left` without reaching it.
        let running =
            assumed * left / (assumed.saturating_pow(2).saturating_add(left.pow(2))).isqrt();
        100 * (self.done + running) / (self.done + left)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after_the_libraries(were_fresh: bool) -> BuildProgress {
        let own = [("ours".to_owned(), 400 * UNIT)].into();
        let mut progress = BuildProgress { own, units_left: 401 * UNIT, ..Default::default() };
        for second in 1..=400 {
            progress.finish(Some("library"), were_fresh, Duration::from_secs(second));
        }
        progress
    }

    #[test]
    fn the_estimate_follows_the_time_while_a_large_crate_compiles() {
        let progress = after_the_libraries(false);
        let percents = [400, 500, 600, 800].map(|at| progress.percent(Duration::from_secs(at)));
        assert_eq!(percents, [49, 62, 72, 85]);
    }

    #[test]
    fn libraries_that_are_up_to_date_do_not_count() {
        assert_eq!(after_the_libraries(true).percent(Duration::ZERO), 0);
    }
}
