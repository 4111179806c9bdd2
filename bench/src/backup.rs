//! The study that backs up to a bucket of MinIO and restores from it, with and without delay.

mod bucket;

use std::path::Path;
use std::time::{Duration, Instant};

use futures_util::future::try_join_all;
use serde::Serialize;
use serde_json::json;

use self::bucket::DelayedBucket;
use crate::cli::RunOptions;
use crate::cluster::BenchCluster;
use crate::content::Content;
use crate::fault::Fault;
use crate::output;
use crate::protocol::Operation;
use crate::results::SKEP;
use crate::study::{RatioPlot, Study, StudyTable, verdict};

const ROUND_TRIPS: [Duration; 2] = [Duration::ZERO, Duration::from_millis(50)];
/// A fill first waits for a new node to scan its chunks, which would flatter the ratio.
const SETTLING: Duration = Duration::from_secs(3);
const RATIO_AIM: f64 = 0.5;

/// The files of a row.
struct BackedUpFiles {
    row: &'static str,
    size: &'static str,
    bytes: u32,
    /// The number of files for each second of `--seconds`.
    per_second: u32,
    clients: usize,
}

const ROWS: [BackedUpFiles; 2] = [
    BackedUpFiles {
        row: "small",
        size: "16 KiB",
        bytes: 16 << 10,
        per_second: 10_000,
        clients: 32,
    },
    BackedUpFiles { row: "large", size: "64 MiB", bytes: 64 << 20, per_second: 10, clients: 2 },
];

/// The seconds that a command took in each round.
#[derive(Serialize)]
struct TransferTimes {
    name: String,
    files: u32,
    file_bytes: u32,
    near: Vec<f64>,
    far: Vec<f64>,
}

impl TransferTimes {
    fn add(&mut self, round_trip: Duration, took: Duration) {
        let rounds = if round_trip.is_zero() { &mut self.near } else { &mut self.far };
        rounds.push(took.as_secs_f64());
        rounds.sort_by(f64::total_cmp);
        output::progress(&format!("{}, with {round_trip:?}: {took:.2?}", self.name));
    }

    fn ratio(&self) -> f64 {
        self.near[self.near.len() / 2] / self.far[self.far.len() / 2]
    }

    fn line(&self) -> Vec<String> {
        let rate = |rounds: &[f64]| f64::from(self.files) / rounds[rounds.len() / 2];
        let shown = |rate: f64| {
            format!("{:.1} MB/s, {rate:.1} files/s", rate * f64::from(self.file_bytes) / 1e6)
        };
        let near = rate(&self.near);
        let far = rate(&self.far);
        let aim = format!("{RATIO_AIM}: {}", verdict(self.ratio() >= RATIO_AIM));
        vec![self.name.clone(), shown(near), shown(far), format!("{:.2}", self.ratio()), aim]
    }
}

/// Returns the names of the study's rows.
pub(crate) fn row_names() -> Vec<String> {
    ROWS.iter().map(|files| files.row.to_owned()).collect()
}

/// Measures the named rows.
pub(crate) async fn study(options: &RunOptions, names: &[String]) -> Result<Study, Fault> {
    let minio = &options.study.backup.as_ref().expect("it chooses this study").join("minio");
    let mut times = Vec::new();
    let mut failures = Vec::new();
    for files in ROWS.iter().filter(|files| names.iter().any(|name| name == files.row)) {
        match measure(options, minio, files).await {
            Ok(found) => times.extend(found),
            Err(fault) => failures.push(format!("{}: {fault}", files.row)),
        }
    }
    let table = StudyTable {
        title: "A distant bucket",
        legend: "One node and MinIO share the machine. Rates are medians, and include each \
                 command's start.",
        header: vec!["Work", "No delay", "50 ms", "Ratio", "Aim"],
        lines: times.iter().map(TransferTimes::line).collect(),
    };
    let groups = times.iter().map(|it| (it.name.clone(), vec![it.ratio()])).collect();
    let title = "The rate with a round trip of 50 ms ÷ that without";
    let plot = RatioPlot { title, series: Vec::new(), groups };
    Ok(Study { name: "Backup", tables: vec![table], plot, figures: json!(times), failures })
}

async fn measure(
    options: &RunOptions,
    minio: &Path,
    files: &BackedUpFiles,
) -> Result<[TransferTimes; 2], Fault> {
    let count = (Duration::from_secs_f64(options.seconds) * files.per_second).as_secs();
    let count = u32::try_from(count).unwrap_or(u32::MAX).max(1);
    let times = |work: &str| TransferTimes {
        name: format!("{work} of {count} × {}", files.size),
        files: count,
        file_bytes: files.bytes,
        near: Vec::new(),
        far: Vec::new(),
    };
    let mut backups = times("backup");
    let mut restores = times("restore");
    let bucket = DelayedBucket::start(minio, &options.dir).await?;
    let mut cluster = BenchCluster::start(options.binary()?, SKEP, &options.dir, 1).await?;
    cluster.command(&["worker", "pause", "search"]).await?;
    for_each_file(&cluster, files, count, Operation::Put).await?;
    let rounds = || (0..options.rounds).flat_map(|_| ROUND_TRIPS);
    let mut target = String::new();
    for (number, round_trip) in rounds().enumerate() {
        target = format!("{}/{number}", DelayedBucket::URL);
        bucket.prepare(round_trip);
        let begun = Instant::now();
        cluster.command(&["backup", "run", &target, &bucket.flag]).await?;
        backups.add(round_trip, begun.elapsed());
    }
    for round_trip in rounds() {
        let lost = cluster.wipe_only_node()?;
        bucket.prepare(round_trip);
        let begun = Instant::now();
        cluster.command(&["restore-cluster", "--yes", "--from", &target, &bucket.flag]).await?;
        let start = cluster.restart(lost).await? + SETTLING;
        tokio::time::sleep(SETTLING).await;
        cluster.command(&["backup", "fill", &target, &bucket.flag]).await?;
        restores.add(round_trip, begun.elapsed() - start);
    }
    cluster.sign_in().await?;
    for_each_file(&cluster, files, count, |name, content| Operation::Get(name, content, None))
        .await?;
    Ok([backups, restores])
}

async fn for_each_file(
    cluster: &BenchCluster,
    files: &BackedUpFiles,
    count: u32,
    operation: fn(String, Content) -> Operation,
) -> Result<(), Fault> {
    let side = &cluster.side();
    let clients = (0..files.clients).map(|client| async move {
        let mut connection = side.connection(client);
        for seed in (0..u64::from(count)).skip(client).step_by(files.clients) {
            let content = Content { seed, length: files.bytes.into() };
            side.client.perform(&mut connection, &operation(format!("f{seed}"), content)).await?;
        }
        Ok::<(), Fault>(())
    });
    try_join_all(clients).await.map(drop)
}
