//! The frame of the studies that measure the same rows on two clusters, in alternating rounds.

use serde_json::json;

use super::{RatioPlot, Study, StudyTable, verdict};
use crate::cli::RunOptions;
use crate::cluster::BenchCluster;
use crate::fault::Fault;
use crate::measure::{Round, Summary};
use crate::output;
use crate::row::{self, Row, Unit};
use crate::side::Side;
use crate::table::rate_with_spread;
use crate::workload::{PreparedData, as_f64, round};

/// A study of what a feature costs, beside a base without it.
pub(crate) struct Comparison {
    pub(crate) name: &'static str,
    pub(crate) title: &'static str,
    pub(crate) legend: &'static str,
    /// The base and the other side, as the table and the JSON name them.
    pub(crate) sides: [&'static str; 2],
    /// The rows of the catalogue.
    pub(crate) rows: &'static [&'static str],
    pub(crate) own_row: Option<OwnRow>,
    /// The lowest ratio of the rates that meets the aim.
    pub(crate) rate_min: f64,
    /// The highest ratio of the peak memory that meets the aim, if there is one.
    pub(crate) memory_max: Option<f64>,
}

/// A row that is not in the catalogue, whose rounds the study runs itself.
pub(crate) struct OwnRow {
    pub(crate) name: &'static str,
    pub(crate) unit: Unit,
    pub(crate) rate_min: f64,
}

impl Comparison {
    /// Returns the names of the study's rows.
    pub(crate) fn row_names(&self) -> Vec<String> {
        let own = self.own_row.as_ref().map(|own| own.name);
        own.iter().chain(self.rows).map(|name| (*name).to_owned()).collect()
    }

    /// Measures the named rows. `measure` gets `None` for the study's own row.
    pub(crate) async fn study(
        &self,
        names: &[String],
        mut measure: impl AsyncFnMut(Option<&Row>) -> Result<[Summary; 2], Fault>,
    ) -> Study {
        let mut study = self.empty_study();
        let mut figures = Vec::new();
        for name in names {
            let row = row::all().into_iter().find(|row| row.id() == *name);
            let (unit, aim) = match (&row, &self.own_row) {
                (Some(row), _) => (row.unit(), self.rate_min),
                (None, Some(own)) if own.name == name.as_str() => (own.unit, own.rate_min),
                (None, _) => panic!("{name} is not in the catalogue"),
            };
            let [base, other] = match measure(row.as_ref()).await {
                Ok(summaries) => summaries,
                Err(fault) => {
                    study.failures.push(fault.at(name).to_string());
                    continue;
                }
            };
            let rate = other.rate / base.rate;
            let mut ratios = vec![rate];
            let mut line = vec![name.clone()];
            line.extend([&base, &other].map(|summary| rate_with_spread(summary, unit)));
            line.push(format!("{rate:.2} (≥ {aim}) {}", verdict(rate >= aim)));
            if let Some(aim) = self.memory_max {
                let memory = as_f64(other.peak_resident_bytes) / as_f64(base.peak_resident_bytes);
                ratios.push(memory);
                line.push(format!("{memory:.2} (≤ {aim}) {}", verdict(memory <= aim)));
            }
            output::progress(&line.join("  "));
            study.tables[0].lines.push(line);
            study.plot.groups.push((name.clone(), ratios));
            let [first, second] = self.sides;
            figures
                .push(json!({"row": name, "unit": unit, "aim": aim, first: base, second: other}));
        }
        Study { figures: figures.into(), ..study }
    }

    fn empty_study(&self) -> Study {
        let Self { name, title, legend, .. } = *self;
        let series: Vec<_> =
            ["rate"].into_iter().chain(self.memory_max.map(|_| "memory")).collect();
        let header = [&["row"], self.sides.as_slice(), series.as_slice()].concat();
        Study {
            name,
            tables: vec![StudyTable { title, legend, header, lines: Vec::new() }],
            plot: RatioPlot { title, series, groups: Vec::new() },
            figures: json!([]),
            failures: Vec::new(),
        }
    }
}

/// A new cluster, with the data that rows have prepared on it.
pub(crate) struct Contender {
    _cluster: BenchCluster,
    pub(crate) side: Side,
    pub(crate) data: PreparedData,
}

impl Contender {
    /// Starts a cluster, with further flags for `skep dev`.
    pub(crate) async fn start(
        options: &RunOptions,
        name: &str,
        nodes: usize,
        flags: &[&str],
    ) -> Result<Self, Fault> {
        let cluster =
            BenchCluster::start_with(options.binary()?, name, &options.dir, nodes, flags).await?;
        Ok(Self { side: cluster.side(), _cluster: cluster, data: PreparedData::default() })
    }

    /// Measures one round of a row of the catalogue.
    pub(crate) async fn round(&mut self, row: &Row, options: &RunOptions) -> Result<Round, Fault> {
        round(&self.side, row, &mut self.data, options.seconds).await
    }
}

/// Measures two systems in turn, and lets each go first in every other round.
pub(crate) async fn alternate<T>(
    systems: &mut [T; 2],
    rounds: u32,
    mut round: impl AsyncFnMut(&mut T) -> Result<Round, Fault>,
) -> Result<[Summary; 2], Fault> {
    let mut measured = [Vec::new(), Vec::new()];
    for number in 0..rounds {
        for index in if number.is_multiple_of(2) { [0, 1] } else { [1, 0] } {
            // What one system leaves unsynced must not slow the other.
            rustix::fs::sync();
            measured[index].push(round(&mut systems[index]).await?);
        }
    }
    match measured.map(|rounds| Summary::of(&rounds)) {
        [Some(first), Some(second)] => Ok([first, second]),
        _ => Err(Fault::new("no round was measured")),
    }
}

#[cfg(test)]
mod tests {
    use crate::{encryption, refusals, row, scanning, versioning, webhooks};

    #[test]
    fn only_the_own_rows_are_missing_from_the_catalogue() {
        let catalogue: Vec<String> = row::all().iter().map(row::Row::id).collect();
        for study in [
            encryption::STUDY,
            refusals::STUDY,
            scanning::STUDY,
            versioning::STUDY,
            webhooks::STUDY,
        ] {
            for name in study.row_names() {
                assert_eq!(catalogue.contains(&name), study.rows.contains(&&*name), "{name}");
            }
        }
    }
}
