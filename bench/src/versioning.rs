//! The study that measures a versioned bucket beside a plain one, and a page of versions among many
//! beside one among few.

use std::sync::Arc;
use std::time::Instant;

use futures_util::future::try_join_all;
use http::Method;
use serde::Serialize;
use serde_json::json;

use crate::cli::RunOptions;
use crate::cluster::BenchCluster;
use crate::fault::Fault;
use crate::http_client::SendBody;
use crate::measure::{Round, Summary};
use crate::output;
use crate::protocol::{Operation, Protocol, ProtocolClient, S3, file_of};
use crate::row::{self, Unit};
use crate::side::Side;
use crate::study::{RatioPlot, Study, StudyTable, alternate, verdict};
use crate::table::rate_with_spread;
use crate::workload::s3::{Uploader, side_of};
use crate::workload::{PreparedData, as_f64, prepare, round};

const ROWS: [&str; 3] = ["3n/put/4k/c64", "3n/get/4k/c64", "1n/page-of-100000-versions/c1"];
const RATE_MIN: f64 = 0.85;
const PAGE_RATE_MIN: f64 = 0.5;
const FEW_KEYS: u64 = 1_000;
const MANY_KEYS: u64 = 10_000;
const VERSIONS_PER_KEY: u64 = 10;
const PAGE_VERSIONS: u64 = 1_000;
const FILLING_CLIENTS: usize = 64;
const ENABLED: &str = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

/// One row, measured on two buckets in alternating rounds.
#[derive(Debug, Serialize)]
struct VersioningCost {
    row: String,
    unit: Unit,
    base: Summary,
    versioned: Summary,
    /// The lowest ratio of the rates that meets the aim.
    aim: f64,
}

/// A bucket in a cluster of its own, so that it shares no store with the other one.
struct LoneBucket {
    _cluster: BenchCluster,
    side: Side,
    bucket: S3,
    data: PreparedData,
    /// The number of keys that have versions to list.
    keys: u64,
}

/// Returns the names of the study's rows.
pub(crate) fn row_names() -> Vec<String> {
    ROWS.map(str::to_owned).to_vec()
}

/// Measures the named rows.
pub(crate) async fn study(options: &RunOptions, names: &[String]) -> Result<Study, Fault> {
    let mut costs = Vec::new();
    let mut failures = Vec::new();
    for name in names {
        match measure(options, name).await {
            Ok(cost) => {
                output::progress(&cost.line().join("  "));
                costs.push(cost);
            }
            Err(fault) => failures.push(fault.at(name).to_string()),
        }
    }
    Ok(Study {
        name: "Versioning",
        tables: vec![StudyTable {
            title: "Versioned ÷ base",
            legend: "Rates are the median of the rounds, with half their range. The base is a \
                     plain bucket, or for pages one with 10,000 versions.",
            header: vec!["row", "base", "versioned", "ratio", "aim"],
            lines: costs.iter().map(VersioningCost::line).collect(),
        }],
        plot: RatioPlot {
            title: "A versioned bucket as a multiple of its base",
            series: vec!["rate"],
            groups: costs.iter().map(|cost| (cost.row.clone(), vec![cost.ratio()])).collect(),
        },
        figures: json!(costs),
        failures,
    })
}

/// Measures a row of the catalogue, or else the pages.
async fn measure(options: &RunOptions, name: &str) -> Result<VersioningCost, Fault> {
    let row = row::all().into_iter().find(|row| row.id() == name);
    let nodes = if row.is_some() { 3 } else { 1 };
    let start = async |name| {
        let cluster = BenchCluster::start_with(options.binary()?, name, &options.dir, nodes, &[]);
        LoneBucket::create(cluster.await?).await
    };
    let mut base = start("base").await?;
    let mut versioned = start("versioned").await?;
    versioned.enable_versioning().await?;
    if let Some(row) = &row {
        prepare(&base.side, row, &mut base.data).await?;
        prepare(&versioned.side, row, &mut versioned.data).await?;
    } else {
        base.enable_versioning().await?;
        base.fill(FEW_KEYS).await?;
        versioned.fill(MANY_KEYS).await?;
    }
    let measured = alternate([&mut base, &mut versioned], options.rounds, async |one| match &row {
        Some(row) => round(&one.side, row, &mut one.data, options.seconds).await,
        None => one.list_pages(options.seconds).await,
    });
    let [base, versioned] = measured.await?;
    Ok(VersioningCost {
        row: name.to_owned(),
        aim: if row.is_some() { RATE_MIN } else { PAGE_RATE_MIN },
        unit: row.map_or(Unit::Entries, |row| row.unit()),
        base,
        versioned,
    })
}

impl LoneBucket {
    async fn create(cluster: BenchCluster) -> Result<Self, Fault> {
        let (side, common) = side_of(&cluster.side()).await?;
        let bucket = S3 { bucket: "measured".to_owned(), ..common };
        let client = Arc::new(ProtocolClient::new(Protocol::S3(bucket.clone())));
        let side = Side { client, ..side };
        let data = PreparedData::default();
        let created = Self { _cluster: cluster, side, bucket, data, keys: 0 };
        created.sender().send(Method::PUT, "", SendBody::Empty).await?;
        Ok(created)
    }

    fn sender(&self) -> Uploader<'_> {
        Uploader { side: &self.side, bucket: self.bucket.clone() }
    }

    async fn enable_versioning(&self) -> Result<(), Fault> {
        let body = SendBody::Full(ENABLED.into());
        self.sender().send(Method::PUT, "?versioning=", body).await.map(drop)
    }

    /// Writes empty versions of each key.
    async fn fill(&mut self, keys: u64) -> Result<(), Fault> {
        self.keys = keys;
        let side = &self.side;
        let clients = (0..FILLING_CLIENTS).map(|client| async move {
            let mut connection = side.connection(client);
            for number in (0..keys * VERSIONS_PER_KEY).skip(client).step_by(FILLING_CLIENTS) {
                let put = Operation::CreateFiles(vec![file_of(number % keys)]);
                side.client.perform(&mut connection, &put).await?;
            }
            Ok::<_, Fault>(())
        });
        try_join_all(clients).await.map(drop)
    }

    /// Lists full pages that begin all over the bucket.
    async fn list_pages(&self, seconds: f64) -> Result<Round, Fault> {
        const PRIME_STEP: u64 = 6_113;
        let page_keys = PAGE_VERSIONS / VERSIONS_PER_KEY;
        let mut round = Round::default();
        while round.seconds < seconds {
            let after = round.latencies.count() * PRIME_STEP % (self.keys - page_keys);
            let query =
                format!("?key-marker={}&max-keys={PAGE_VERSIONS}&versions=", file_of(after));
            let begun = Instant::now();
            let page = self.sender().send(Method::GET, &query, SendBody::Empty).await?;
            round.latencies.record(begun.elapsed());
            round.seconds += begun.elapsed().as_secs_f64();
            round.units += as_f64(PAGE_VERSIONS);
            let text = String::from_utf8_lossy(&page.body);
            let found = text.split("<Key>").skip(1).filter_map(|rest| rest.split('<').next());
            let expected = (0..PAGE_VERSIONS).map(|at| file_of(after + 1 + at / VERSIONS_PER_KEY));
            if !expected.eq(found) {
                return Err(Fault::new(format!("{query} lists other versions than were written")));
            }
        }
        Ok(round)
    }
}

impl VersioningCost {
    fn ratio(&self) -> f64 {
        self.versioned.rate / self.base.rate
    }

    fn line(&self) -> Vec<String> {
        vec![
            self.row.clone(),
            rate_with_spread(&self.base, self.unit),
            rate_with_spread(&self.versioned, self.unit),
            format!("{:.2}", self.ratio()),
            format!("≥ {} {}", self.aim, verdict(self.ratio() >= self.aim)),
        ]
    }
}
