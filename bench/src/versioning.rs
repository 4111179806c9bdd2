//! The study that measures a versioned bucket beside a plain one, and a page of versions among many
//! beside one among few.

use std::sync::Arc;
use std::time::Instant;

use futures_util::future::try_join_all;
use http::Method;

use crate::cli::RunOptions;
use crate::fault::Fault;
use crate::http_client::SendBody;
use crate::measure::{Round, Summary};
use crate::protocol::{Operation, Protocol, ProtocolClient, S3, file_of};
use crate::row::{Row, Unit};
use crate::side::Side;
use crate::study::Study;
use crate::study::comparison::{Comparison, Contender, OwnRow, alternate};
use crate::workload::s3::{Uploader, side_of};
use crate::workload::{as_f64, prepare};

pub(crate) const STUDY: Comparison = Comparison {
    name: "Versioning",
    title: "Versioned ÷ base",
    legend: "Rates are the median of the rounds, with half their range. The base is a plain \
             bucket, or for pages one with 10,000 versions.",
    sides: ["base", "versioned"],
    rows: &["3n/put/4k/c64", "3n/get/4k/c64"],
    own_row: Some(PAGES),
    rate_min: 0.85,
    memory_max: None,
};
const PAGES: OwnRow =
    OwnRow { name: "1n/page-of-100000-versions/c1", unit: Unit::Entries, rate_min: 0.5 };
const FEW_KEYS: u64 = 1_000;
const MANY_KEYS: u64 = 10_000;
const VERSIONS_PER_KEY: u64 = 10;
const PAGE_VERSIONS: u64 = 1_000;
const FILLING_CLIENTS: usize = 64;
const ENABLED: &str = "<VersioningConfiguration><Status>Enabled</Status></VersioningConfiguration>";

/// A bucket in a cluster of its own, so that it shares no store with the other one.
struct LoneBucket {
    cluster: Contender,
    bucket: S3,
    /// The number of keys that have versions to list.
    keys: u64,
}

/// Measures the named rows.
pub(crate) async fn study(options: &RunOptions, names: &[String]) -> Result<Study, Fault> {
    Ok(STUDY.study(names, async |row| measure(options, row).await).await)
}

/// Measures a row of the catalogue, or else the pages.
async fn measure(options: &RunOptions, row: Option<&Row>) -> Result<[Summary; 2], Fault> {
    let nodes = if row.is_some() { 3 } else { 1 };
    let start =
        async |name| LoneBucket::create(Contender::start(options, name, nodes, &[]).await?).await;
    let mut base = start("base").await?;
    let mut versioned = start("versioned").await?;
    versioned.enable_versioning().await?;
    if let Some(row) = row {
        for one in [&mut base.cluster, &mut versioned.cluster] {
            prepare(&one.side, row, &mut one.data).await?;
        }
    } else {
        base.enable_versioning().await?;
        base.fill(FEW_KEYS).await?;
        versioned.fill(MANY_KEYS).await?;
    }
    alternate(&mut [base, versioned], options.rounds, async |one| match row {
        Some(row) => one.cluster.round(row, options).await,
        None => one.list_pages(options.seconds).await,
    })
    .await
}

impl LoneBucket {
    async fn create(mut cluster: Contender) -> Result<Self, Fault> {
        let (side, common) = side_of(&cluster.side).await?;
        let bucket = S3 { bucket: "measured".to_owned(), ..common };
        let client = Arc::new(ProtocolClient::new(Protocol::S3(bucket.clone())));
        cluster.side = Side { client, ..side };
        let created = Self { cluster, bucket, keys: 0 };
        created.sender().send(Method::PUT, "", SendBody::Empty).await?;
        Ok(created)
    }

    fn sender(&self) -> Uploader<'_> {
        Uploader { side: &self.cluster.side, bucket: self.bucket.clone() }
    }

    async fn enable_versioning(&self) -> Result<(), Fault> {
        let body = SendBody::Full(ENABLED.into());
        self.sender().send(Method::PUT, "?versioning=", body).await.map(drop)
    }

    /// Writes empty versions of each key.
    async fn fill(&mut self, keys: u64) -> Result<(), Fault> {
        self.keys = keys;
        let side = &self.cluster.side;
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
