//! The measurements of a round, and their summary over all rounds of a row.

use hdrhistogram::Histogram;
use serde::{Deserialize, Serialize};

/// The highest latency that the histogram resolves, in microseconds.
const LATENCY_MICROS_MAX: u64 = 600_000_000;

/// A histogram of latencies in microseconds, with three significant digits.
#[derive(Clone, Debug)]
pub struct Latencies(Histogram<u64>);

impl Default for Latencies {
    fn default() -> Self {
        Self(
            Histogram::new_with_bounds(1, LATENCY_MICROS_MAX, 3)
                .expect("constant bounds that the crate allows"),
        )
    }
}

impl Latencies {
    /// Records one latency.
    pub fn record(&mut self, latency: std::time::Duration) {
        self.0.saturating_record(u64::try_from(latency.as_micros()).unwrap_or(u64::MAX).max(1));
    }

    /// Adds the samples of another histogram.
    ///
    /// # Panics
    /// Never, since all histograms have the same bounds.
    pub fn merge(&mut self, other: &Self) {
        self.0.add(&other.0).expect("both have the same bounds");
    }

    /// Returns the number of samples.
    pub fn count(&self) -> u64 {
        self.0.len()
    }

    fn millis(&self, quantile: f64) -> f64 {
        let micros = u32::try_from(self.0.value_at_quantile(quantile)).unwrap_or(u32::MAX);
        f64::from(micros) / 1_000.0
    }
}

/// The measurements of one round (a timed run) on one side (a system being measured).
#[derive(Clone, Debug, Default)]
pub struct Round {
    /// The latency of each request.
    pub latencies: Latencies,
    /// The completed bytes, entries or requests, depending on the row's unit.
    pub units: f64,
    /// The time from the first request to the last response.
    pub seconds: f64,
    /// The bytes of file content that the clients wrote.
    pub logical_written_bytes: f64,
    /// CPU time of the servers.
    pub server_cpu_seconds: f64,
    /// CPU time of the load generator.
    pub generator_cpu_seconds: f64,
    /// Peak memory of the largest server; 0 if not known.
    pub peak_resident_bytes: u64,
    /// Calls of fdatasync by the servers, if they count them.
    pub syncs: Option<f64>,
    /// The mean number of log syncs per node, if the servers report it.
    pub log_syncs: Option<f64>,
    /// Bytes the servers sent to devices.
    pub device_bytes: f64,
}

/// The summary of all rounds of one side.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Summary {
    /// The median rate of the rounds, in units per second.
    pub rate: f64,
    /// The rate of the slowest round.
    pub rate_min: f64,
    /// The rate of the fastest round.
    pub rate_max: f64,
    /// The median latency over all rounds, in milliseconds.
    pub p50_ms: f64,
    /// The 99th percentile latency over all rounds, in milliseconds.
    pub p99_ms: f64,
    /// The 99.9th percentile latency over all rounds, in milliseconds.
    pub p999_ms: f64,
    /// The total number of requests.
    pub requests: u64,
    /// The total duration of all rounds.
    pub seconds: f64,
    /// CPU time of the servers in all rounds.
    pub server_cpu_seconds: f64,
    /// CPU time of the generator in all rounds.
    pub generator_cpu_seconds: f64,
    /// Peak memory of the largest server.
    pub peak_resident_bytes: u64,
    /// Calls of fdatasync in all rounds, if known.
    pub syncs: Option<f64>,
    /// The completed units divided by the mean number of log syncs per node, if known.
    #[serde(default)]
    pub units_per_log_sync: Option<f64>,
    /// The bytes written to devices per byte of content. `None` if the row writes no content.
    pub write_amplification: Option<f64>,
}

impl Summary {
    /// Summarises the rounds. Returns `None` if there are none.
    pub fn of(rounds: &[Round]) -> Option<Self> {
        let mut rates: Vec<f64> =
            rounds.iter().map(|round| round.units / round.seconds.max(1e-9)).collect();
        rates.sort_by(f64::total_cmp);
        let mut latencies = Latencies::default();
        rounds.iter().for_each(|round| latencies.merge(&round.latencies));
        let sum = |of: fn(&Round) -> f64| rounds.iter().map(of).sum::<f64>();
        let logical = sum(|round| round.logical_written_bytes);
        let log_syncs: Option<f64> = rounds.iter().map(|round| round.log_syncs).sum();
        Some(Self {
            rate: median(&rates)?,
            rate_min: *rates.first()?,
            rate_max: *rates.last()?,
            p50_ms: latencies.millis(0.5),
            p99_ms: latencies.millis(0.99),
            p999_ms: latencies.millis(0.999),
            requests: latencies.count(),
            seconds: sum(|round| round.seconds),
            server_cpu_seconds: sum(|round| round.server_cpu_seconds),
            generator_cpu_seconds: sum(|round| round.generator_cpu_seconds),
            peak_resident_bytes: rounds.iter().map(|round| round.peak_resident_bytes).max()?,
            syncs: rounds.iter().map(|round| round.syncs).sum(),
            units_per_log_sync: log_syncs
                .filter(|syncs| *syncs > 0.0)
                .map(|syncs| sum(|round| round.units) / syncs),
            write_amplification: (logical > 0.0).then(|| sum(|round| round.device_bytes) / logical),
        })
    }
}

/// Returns the median of sorted values, or `None` if there are none.
pub fn median(sorted: &[f64]) -> Option<f64> {
    let middle = sorted.len() / 2;
    let upper = *sorted.get(middle)?;
    if sorted.len() % 2 == 1 {
        Some(upper)
    } else {
        Some(f64::midpoint(upper, *sorted.get(middle.checked_sub(1)?)?))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::{Latencies, Round, Summary, median};

    fn round(units: f64, millis: &[u64]) -> Round {
        let mut latencies = Latencies::default();
        millis.iter().for_each(|millis| latencies.record(Duration::from_millis(*millis)));
        Round {
            latencies,
            units,
            seconds: 2.0,
            syncs: Some(3.0),
            log_syncs: Some(1.0),
            ..Round::default()
        }
    }

    #[test]
    fn medians_are_in_the_middle() {
        assert_eq!(median(&[]), None);
        assert_eq!(median(&[1.0, 5.0, 9.0]), Some(5.0));
        assert_eq!(median(&[1.0, 2.0, 4.0, 9.0]), Some(3.0));
    }

    #[test]
    fn rounds_are_summed_up() {
        let rounds = [round(10.0, &[1, 1, 1]), round(30.0, &[2, 2, 2]), round(20.0, &[100])];
        let summary = Summary::of(&rounds).unwrap();
        assert_eq!((summary.rate, summary.rate_min, summary.rate_max), (10.0, 5.0, 15.0));
        assert_eq!(
            (summary.requests, summary.syncs, summary.write_amplification),
            (7, Some(9.0), None)
        );
        assert_eq!(summary.units_per_log_sync, Some(20.0));
        assert!(
            (summary.p50_ms - 2.0).abs() < 0.01 && (summary.p999_ms - 100.0).abs() < 0.1,
            "{summary:?}"
        );
        assert_eq!(Summary::of(&[]), None);
    }

    #[test]
    fn syncs_are_unknown_if_any_round_lacks_them() {
        let mut blind = round(1.0, &[1]);
        blind.syncs = None;
        assert_eq!(Summary::of(&[round(1.0, &[1]), blind]).unwrap().syncs, None);
    }

    #[test]
    fn write_amplification_is_computed() {
        let mut wrote = round(1.0, &[1]);
        (wrote.logical_written_bytes, wrote.device_bytes) = (100.0, 150.0);
        assert_eq!(Summary::of(&[wrote]).unwrap().write_amplification, Some(1.5));
    }
}
