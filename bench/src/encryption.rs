//! The study that measures an encrypted cluster beside a plain one, with three nodes each.

use std::time::{Duration, Instant};

use http::Method;
use serde_json::json;

use crate::cli::RunOptions;
use crate::fault::Fault;
use crate::measure::Round;
use crate::processes;
use crate::row::{Family, Row, Unit};
use crate::side::Side;
use crate::study::Study;
use crate::study::comparison::{Comparison, Contender, OwnRow, alternate};
use crate::workload::write_set;

pub(crate) const STUDY: Comparison = Comparison {
    name: "Encryption",
    title: "Encrypted ÷ plain",
    legend: "Rates are the median of the rounds, with half their range. Memory is the peak of the \
             largest node.",
    sides: ["plain", "encrypted"],
    rows: &[
        "3n/put/4k/c64",
        "3n/get/4k/c64",
        "3n/mixed/16k/c64",
        "3n/put/1m/c16",
        "3n/get/1m/c16",
        "3n/put/64m/c16",
        "3n/get/64m/c16",
    ],
    own_row: Some(OwnRow { name: "3n/search/c1", unit: Unit::Requests, rate_min: 0.9 }),
    rate_min: 0.9,
    memory_max: Some(1.25),
};
const SEARCHED_FILES: u64 = 10_000;
const INDEXING_MAX: Duration = Duration::from_secs(120);

/// Measures the named rows.
pub(crate) async fn study(options: &RunOptions, names: &[String]) -> Result<Study, Fault> {
    let mut shared = None;
    let measure = async |row: Option<&Row>| {
        // An index would slow the later rows, and large files would fill the disk.
        let shares = row.is_some_and(|row| row.family != Family::Large);
        let mut pair = match shared.take().filter(|_| shares) {
            Some(pair) => pair,
            None => [
                Contender::start(options, "plain", 3, &[]).await?,
                Contender::start(options, "encrypted", 3, &["--encrypt"]).await?,
            ],
        };
        if row.is_none() {
            for one in &pair {
                build_index(&one.side).await?;
            }
        }
        let measured = alternate(&mut pair, options.rounds, async |one| match row {
            Some(row) => one.round(row, options).await,
            None => search_round(&one.side, options.seconds).await,
        });
        let summaries = measured.await?;
        shared = shares.then_some(pair);
        Ok(summaries)
    };
    Ok(STUDY.study(names, measure).await)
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
