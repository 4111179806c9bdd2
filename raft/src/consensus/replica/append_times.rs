//! The times at which a replica's log grew. They turn a lag in entries into a lag in time.
//!
//! The times are only in memory. Old ones are thinned out, so the error grows with the lag.

use std::time::Duration;

use tokio::time::Instant;

use crate::consensus::limits::{APPEND_TIME_RESOLUTION, APPEND_TIMES_MAX};

/// The least ratio of a merged run's age to its length, which bounds the error of a lag.
const AGE_PER_RUN_LENGTH_MIN: u32 = 4;

/// Samples of the log's growth.
#[derive(Debug, Default)]
pub(super) struct AppendTimes {
    /// The first index and the arrival time of each run of entries, oldest first.
    runs: Vec<(u64, Instant)>,
    last_index: u64,
}

impl AppendTimes {
    /// Records the index at which the log ends now.
    pub(super) fn record(&mut self, last_index: u64, now: Instant) {
        while self.runs.pop_if(|(first, _)| *first > last_index).is_some() {}
        let is_due = self.runs.last().is_none_or(|(_, at)| now - *at >= APPEND_TIME_RESOLUTION);
        if last_index > self.last_index && is_due {
            if self.runs.len() >= APPEND_TIMES_MAX {
                self.thin_out(now);
            }
            self.runs.push((self.last_index + 1, now));
        }
        self.last_index = last_index;
    }

    /// Returns the age of the entry that follows index `matched`, or zero if there is none.
    pub(super) fn lag(&self, matched: u64, now: Instant) -> Duration {
        let begun = self.runs.partition_point(|(first, _)| *first <= matched + 1);
        let run = self.runs.get(begun.saturating_sub(1)).filter(|_| matched < self.last_index);
        run.map_or(Duration::ZERO, |(_, at)| now - *at)
    }

    /// Merges each run into the one before it, if they are short together for their age. The
    /// samples that remain grow with the logarithm of the oldest age, so this is rarely needed.
    fn thin_out(&mut self, now: Instant) {
        let mut kept = 0;
        for index in 1..self.runs.len() {
            let (_, begin) = self.runs[kept];
            let end = self.runs.get(index + 1).map_or(now, |(_, at)| *at);
            if (end - begin) * AGE_PER_RUN_LENGTH_MIN >= now - end {
                kept += 1;
                self.runs[kept] = self.runs[index];
            }
        }
        self.runs.truncate(kept + 1);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const SECOND: Duration = Duration::from_secs(1);

    #[test]
    fn the_lag_is_the_age_of_the_first_missing_entry() {
        let (mut times, start) = (AppendTimes::default(), Instant::now());
        for (last_index, seconds) in [(5, 0), (5, 50), (7, 60), (9, 70), (7, 80), (8, 90)] {
            times.record(last_index, start + SECOND * seconds);
        }
        let lags = [0, 4, 5, 6, 7, 8].map(|matched| times.lag(matched, start + SECOND * 100));
        assert_eq!(lags.map(|lag| lag.as_secs()), [100, 100, 40, 40, 10, 0]);
    }

    #[test]
    fn old_times_stay_roughly_right_in_bounded_memory() {
        let (mut times, start) = (AppendTimes::default(), Instant::now());
        (1..=5_000_u32).for_each(|index| times.record(index.into(), start + SECOND * index));
        assert!(times.runs.len() <= APPEND_TIMES_MAX);
        for age in 1..4_000 {
            let lag = times.lag(4_999 - age, start + SECOND * 5_000).as_secs();
            assert!((age..=age + age / 4).contains(&lag), "{lag} instead of {age}");
        }
    }
}
