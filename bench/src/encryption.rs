//! The study that measures an encrypted cluster beside a plain one, with three nodes each.

use std::time::{Duration, Instant};

use http::Method;
use serde::Serialize;
use serde_json::json;

use crate::cli::RunOptions;
use crate::cluster::BenchCluster;
use crate::fault::Fault;
use crate::measure::{Round, Summary};
use crate::row::{self, Family, Row, Unit};
use crate::side::Side;
use crate::study::{RatioPlot, Study, StudyTable, alternate, verdict};
use crate::table::rate_with_spread;
use crate::workload::{PreparedData, as_f64, round, write_set};
use crate::{output, processes};

/// The only row that is not in the catalogue.
const SEARCH: &str = "3n/search/c1";
const ROWS: [&str; 8] = [
    SEARCH,
    "3n/put/4k/c64",
    "3n/get/4k/c64",
    "3n/mixed/16k/c64",
    "3n/put/1m/c16",
    "3n/get/1m/c16",
    "3n/put/64m/c16",
    "3n/get/64m/c16",
];
const RATE_MIN: f64 = 0.9;
const MEMORY_MAX: f64 = 1.25;
const SEARCHED_FILES: u64 = 10_000;
const INDEXING_MAX: Duration = Duration::from_secs(120);

/// One row, measured on both clusters in alternating rounds.
#[derive(Debug, Serialize)]
struct EncryptionCost {
    row: String,
    unit: Unit,
    plain: Summary,
    encrypted: Summary,
}

/// A cluster with the data that rows have prepared on it.
struct Contender {
    cluster: BenchCluster,
    data: PreparedData,
}

/// Returns the names of the study's rows.
pub(crate) fn row_names() -> Vec<String> {
    ROWS.map(str::to_owned).to_vec()
}

/// Measures the named rows.
pub(crate) async fn study(options: &RunOptions, names: &[String]) -> Result<Study, Fault> {
    let mut costs = Vec::new();
    let mut failures = Vec::new();
    // An index would slow the later rows, and large files would fill the disk.
    let is_alone = |name: &str| catalogued(name).is_none_or(|row| row.family == Family::Large);
    for names in names.chunk_by(|name, next| !is_alone(name) && !is_alone(next)) {
        if let Err(fault) = measure(options, names, &mut costs).await {
            failures.push(fault.to_string());
        }
    }
    let ratios = |cost: &EncryptionCost| (cost.row.clone(), vec![cost.rate(), cost.memory()]);
    Ok(Study {
        name: "Encryption",
        tables: vec![StudyTable {
            title: "Encrypted ÷ plain",
            legend: "Rates are the median of the rounds, with half their range. Memory is the \
                     peak of the largest node.",
            header: vec!["row", "plain", "encrypted", "rate ≥ 0.9", "memory ≤ 1.25"],
            lines: costs.iter().map(EncryptionCost::line).collect(),
        }],
        plot: RatioPlot {
            title: "An encrypted cluster as a multiple of a plain one",
            series: vec!["rate", "memory"],
            groups: costs.iter().map(ratios).collect(),
        },
        figures: json!(costs),
        failures,
    })
}

fn catalogued(name: &str) -> Option<Row> {
    row::all().into_iter().find(|row| row.id() == name)
}

/// Measures rows on two new clusters.
async fn measure(
    options: &RunOptions,
    names: &[String],
    costs: &mut Vec<EncryptionCost>,
) -> Result<(), Fault> {
    let mut plain = Contender::start(options, "plain", &[]).await?;
    let mut encrypted = Contender::start(options, "encrypted", &["--encrypt"]).await?;
    for name in names {
        let row = catalogued(name);
        if row.is_none() {
            build_index(&plain.cluster.side()).await.map_err(|fault| fault.at(name))?;
            build_index(&encrypted.cluster.side()).await.map_err(|fault| fault.at(name))?;
        }
        let measured = alternate([&mut plain, &mut encrypted], options.rounds, async |one| {
            let side = one.cluster.side();
            match &row {
                Some(row) => round(&side, row, &mut one.data, options.seconds).await,
                None => search_round(&side, options.seconds).await,
            }
        });
        let [plain, encrypted] = measured.await.map_err(|fault| fault.at(name))?;
        let unit = row.map_or(Unit::Requests, |row| row.unit());
        let cost = EncryptionCost { row: name.clone(), unit, plain, encrypted };
        output::progress(&cost.line().join("  "));
        costs.push(cost);
    }
    Ok(())
}

impl Contender {
    async fn start(options: &RunOptions, name: &str, flags: &[&str]) -> Result<Self, Fault> {
        let cluster =
            BenchCluster::start_with(options.binary()?, name, &options.dir, 3, flags).await?;
        Ok(Self { cluster, data: PreparedData::default() })
    }
}

async fn build_index(side: &Side) -> Result<(), Fault> {
    write_set(side, "searched", SEARCHED_FILES, 0).await?;
    let begun = Instant::now();
    while let Err(fault) = search(side, 0).await {
        if begun.elapsed() > INDEXING_MAX {
            return Err(fault);
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    Ok(())
}

/// The peak of the memory includes the building of the index.
async fn search_round(side: &Side, seconds: f64) -> Result<Round, Fault> {
    let mut round = Round::default();
    while round.seconds < seconds {
        let begun = Instant::now();
        search(side, round.latencies.count()).await?;
        round.latencies.record(begun.elapsed());
        round.seconds += begun.elapsed().as_secs_f64();
        round.units += 1.0;
    }
    round.peak_resident_bytes = processes::peak_resident_bytes(&side.pids);
    Ok(round)
}

/// Searches for three digits of a name.
async fn search(side: &Side, number: u64) -> Result<(), Fault> {
    let query = json!({"Query": {"FileName": (100 + number % 900).to_string()}});
    let found = side.send(Method::POST, "/a/search/nodes", &query).await?;
    if found["Incomplete"] == true || found["Results"][0].is_null() {
        return Err(Fault::new("a search is incomplete or finds nothing"));
    }
    Ok(())
}

impl EncryptionCost {
    fn rate(&self) -> f64 {
        self.encrypted.rate / self.plain.rate
    }

    fn memory(&self) -> f64 {
        as_f64(self.encrypted.peak_resident_bytes) / as_f64(self.plain.peak_resident_bytes)
    }

    fn line(&self) -> Vec<String> {
        vec![
            self.row.clone(),
            rate_with_spread(&self.plain, self.unit),
            rate_with_spread(&self.encrypted, self.unit),
            format!("{:.2} {}", self.rate(), verdict(self.rate() >= RATE_MIN)),
            format!("{:.2} {}", self.memory(), verdict(self.memory() <= MEMORY_MAX)),
        ]
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn only_the_search_is_missing_from_the_catalogue() {
        for name in super::ROWS {
            assert_eq!(super::catalogued(name).is_none(), name == super::SEARCH, "{name}");
        }
    }
}
