//! The results of a run, as `--json` prints them. A *row* is one workload on one kind of
//! cluster, and a *side* is one of the systems that it is measured on.

use serde::{Deserialize, Serialize};

use crate::machine::Machine;
use crate::measure::Summary;
use crate::row::{Aim, Family, Row, Unit};

/// The side name of the Skep build under test.
pub const SKEP: &str = "skep";
/// The side name of the limit program.
pub const LIMIT: &str = "limit";
/// The side name of a row's base workload, which runs on the same Skep cluster.
pub const BASE: &str = "base";

/// The results of a whole run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Results {
    /// The commit that was measured, and its kind of build.
    pub commit: String,
    /// The time of the run, in UTC.
    pub date: String,
    /// The machine that ran the benchmark.
    pub machine: Machine,
    /// The duration of a round.
    pub seconds: f64,
    /// The number of rounds per row and side.
    pub rounds: u32,
    /// The rows, in the order they ran.
    pub rows: Vec<RowResult>,
}

impl Results {
    /// Names the commit, the time and the processor.
    pub(crate) fn origin(&self) -> String {
        let Self { commit, date, machine, .. } = self;
        format!("{commit}, {date}, {} cores of {}", machine.cores, machine.cpu)
    }
}

/// The result of one row.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct RowResult {
    /// The row's name, such as `3n/put/4k/c64`.
    pub id: String,
    /// The table that shows the row.
    pub family: Family,
    /// The unit of the row's rates or value.
    pub unit: Unit,
    /// The sides that were measured in turn.
    pub sides: Vec<SideResult>,
    /// The result of a row without rounds, in bytes or seconds.
    pub value: Option<f64>,
    /// The outcome of the row's performance aim, if it has one.
    pub aim: Option<AimResult>,
    /// The error message, if the row failed.
    pub fault: Option<String>,
    /// The reason, if the row cannot run on this machine.
    pub skipped: Option<String>,
}

/// One side of a row.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SideResult {
    /// The side's name, such as [`SKEP`] or [`LIMIT`].
    pub name: String,
    /// The side's measurements.
    pub summary: Summary,
}

/// An aim and whether it was met.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct AimResult {
    /// A description of the aim.
    pub text: String,
    /// True if the aim was met.
    pub met: bool,
}

impl RowResult {
    /// Creates an empty result for a row.
    pub fn new(row: &Row) -> Self {
        Self {
            id: row.id(),
            family: row.family,
            unit: row.unit(),
            sides: Vec::new(),
            value: None,
            aim: None,
            fault: None,
            skipped: None,
        }
    }

    /// Returns the measurements of the named side.
    pub fn side(&self, name: &str) -> Option<&Summary> {
        self.sides.iter().find(|side| side.name == name).map(|side| &side.summary)
    }

    /// Returns a side's rate as a percentage of the limit program's rate.
    pub fn percent_of_limit(&self, name: &str) -> Option<f64> {
        let limit = self.side(LIMIT)?.rate;
        (limit > 0.0).then(|| 100.0 * self.side(name).map_or(0.0, |summary| summary.rate) / limit)
    }

    /// Returns Skep's rate as a percentage of the base workload's rate.
    pub fn percent_of_base(&self) -> Option<f64> {
        let (own, base) = (self.side(SKEP)?.rate, self.side(BASE)?.rate);
        (base > 0.0).then(|| 100.0 * own / base)
    }

    /// Records whether the result meets the aim.
    pub fn judge(&mut self, aim: Option<Aim>) {
        let summary = self.side(SKEP);
        let found = match aim {
            None => return,
            Some(Aim::PercentOfLimit(_)) => self.percent_of_limit(SKEP),
            Some(Aim::TimesOfBase(_)) => {
                self.percent_of_base().map(|percent| 100.0 / percent.max(1e-9))
            }
            Some(Aim::RateAtLeast(_)) => summary.map(|summary| summary.rate),
            Some(Aim::PerLogSyncAbove(_)) => summary.and_then(|summary| summary.units_per_log_sync),
            Some(Aim::P99Below(_)) => summary.map(|summary| summary.p99_ms),
            Some(Aim::Below(_)) => self.value,
            Some(Aim::P99TimesOfLimit(_)) => {
                summary.zip(self.side(LIMIT)).map(|(own, limit)| own.p99_ms / limit.p99_ms)
            }
        };
        self.judge_figure(aim, found);
    }

    /// Records whether a figure in the aim's own unit meets it. Does nothing without a figure.
    pub(crate) fn judge_figure(&mut self, aim: Option<Aim>, found: Option<f64>) {
        let Some((aim, found)) = aim.zip(found) else { return };
        let (text, met) = match aim {
            Aim::PercentOfLimit(least) => (format!("≥ {least:.0} %"), found >= least),
            Aim::TimesOfBase(most) if self.sides.is_empty() => {
                (format!("≤ {most} × base ({found:.1})"), found <= most)
            }
            Aim::TimesOfBase(most) => (format!("≤ {most} × base"), found <= most),
            Aim::RateAtLeast(least) => (format!("≥ {least:.0}/s"), found >= least),
            Aim::PerLogSyncAbove(least) => {
                (format!("> {least:.0} per log sync ({found:.1})"), found > least)
            }
            Aim::P99Below(most) => (format!("p99 < {most:.0} ms"), found < most),
            Aim::P99TimesOfLimit(most) => (format!("p99 ≤ {most} × limit"), found <= most),
            Aim::Below(most) if self.unit == Unit::Memory => {
                (format!("< {:.0} MiB", most / 1_048_576.0), found < most)
            }
            Aim::Below(most) => (format!("< {most:.0} s"), found < most),
        };
        self.aim = Some(AimResult { text, met });
    }
}

/// Returns the numbers of met aims, missed aims and failed rows.
pub fn tally(rows: &[RowResult]) -> (usize, usize, usize) {
    let judged =
        |met| rows.iter().filter(|row| row.aim.as_ref().is_some_and(|aim| aim.met == met)).count();
    (judged(true), judged(false), rows.iter().filter(|row| row.fault.is_some()).count())
}

#[cfg(test)]
pub(crate) mod tests {
    use super::{BASE, LIMIT, RowResult, SKEP, SideResult, tally};
    use crate::measure::{Latencies, Round, Summary};
    use crate::row::{Aim, Family, Unit};

    pub(crate) fn summary(rate: f64) -> Summary {
        let mut latencies = Latencies::default();
        latencies.record(std::time::Duration::from_millis(4));
        let (syncs, log_syncs) = (Some(9.0), Some(50.0));
        Summary::of(&[Round {
            latencies,
            units: rate,
            seconds: 1.0,
            syncs,
            log_syncs,
            ..Round::default()
        }])
        .unwrap()
    }

    pub(crate) fn result(ours: f64, limit: f64) -> RowResult {
        let side = |name: &str, rate| SideResult { name: name.to_owned(), summary: summary(rate) };
        RowResult {
            id: "3n/put/4k/c64".into(),
            family: Family::Put,
            unit: Unit::Requests,
            sides: vec![side(SKEP, ours), side(LIMIT, limit)],
            value: None,
            aim: None,
            fault: None,
            skipped: None,
        }
    }

    fn judged(aim: Aim) -> (String, bool) {
        let mut row = result(400.0, 1_000.0);
        row.judge(Some(aim));
        let aim = row.aim.unwrap();
        (aim.text, aim.met)
    }

    #[test]
    fn aims_are_judged() {
        assert_eq!(judged(Aim::PercentOfLimit(50.0)), ("≥ 50 %".into(), false));
        assert_eq!(judged(Aim::PercentOfLimit(40.0)), ("≥ 40 %".into(), true));
        assert_eq!(judged(Aim::RateAtLeast(300.0)), ("≥ 300/s".into(), true));
        assert_eq!(judged(Aim::P99TimesOfLimit(1.0)), ("p99 ≤ 1 × limit".into(), true));
        assert!(!judged(Aim::P99TimesOfLimit(0.9)).1);
        assert!(!judged(Aim::P99Below(4.0)).1);
        assert_eq!(judged(Aim::PerLogSyncAbove(7.0)), ("> 7 per log sync (8.0)".into(), true));
        assert!(!judged(Aim::PerLogSyncAbove(8.0)).1);
        for (base, met) in [(500.0, true), (800.0, false)] {
            let mut row = result(400.0, 1_000.0);
            row.sides.push(SideResult { name: BASE.to_owned(), summary: summary(base) });
            row.judge(Some(Aim::TimesOfBase(1.5)));
            assert_eq!(
                row.aim.map(|aim| (aim.text, aim.met)),
                Some(("≤ 1.5 × base".into(), met)),
                "{base}"
            );
        }
        let mut memory = RowResult {
            unit: Unit::Memory,
            value: Some(70e6),
            sides: Vec::new(),
            ..result(1.0, 1.0)
        };
        memory.judge(Some(Aim::Below(64.0 * 1_048_576.0)));
        assert_eq!(
            memory.aim.as_ref().map(|aim| (aim.text.as_str(), aim.met)),
            Some(("< 64 MiB", false))
        );
        assert_eq!(tally(&[memory]), (0, 1, 0));
    }

    #[test]
    fn an_aim_is_not_judged_without_a_measurement() {
        let mut row = RowResult { sides: Vec::new(), ..result(1.0, 1.0) };
        row.judge(Some(Aim::PercentOfLimit(50.0)));
        row.judge(Some(Aim::RateAtLeast(1.0)));
        assert_eq!(row.aim, None);
    }
}
