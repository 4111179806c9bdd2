//! The study that measures downloads of scanned files beside those from a cluster without a
//! virus scanner, with three nodes each.

use std::path::Path;
use std::process::Child;
use std::time::{Duration, Instant};

use http::Method;
use serde::Serialize;
use serde_json::{Value, json};

use crate::cli::RunOptions;
use crate::cluster::{BenchCluster, free_ports};
use crate::fault::Fault;
use crate::measure::Summary;
use crate::row::{self, Unit};
use crate::side::Side;
use crate::study::{RatioPlot, Study, StudyTable, alternate, verdict};
use crate::table::rate_with_spread;
use crate::workload::{PreparedData, prepare, round};
use crate::{child, output, work_folder};

const ROWS: [&str; 2] = ["3n/get/4k/c64", "3n/get/1m/c16"];
const RATE_MIN: f64 = 0.95;
const CLAMD: &str = "/usr/sbin/clamd";
/// A signature that no file of the benchmark has. `clamd` does not start without one.
const SIGNATURE: &str = "Skep.Bench:0:*:736b657062656e63686d61726b6572\n";
const SCANNING_MAX: Duration = Duration::from_secs(600);

/// One row, measured on both clusters in alternating rounds.
#[derive(Debug, Serialize)]
struct ScanningCost {
    row: String,
    unit: Unit,
    plain: Summary,
    scanned: Summary,
}

struct Contender {
    cluster: BenchCluster,
    data: PreparedData,
}

struct Clamd(Child);

impl Drop for Clamd {
    fn drop(&mut self) {
        let _ended = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// Returns the names of the study's rows.
pub(crate) fn row_names() -> Vec<String> {
    ROWS.map(str::to_owned).to_vec()
}

/// Measures the named rows.
pub(crate) async fn study(options: &RunOptions, names: &[String]) -> Result<Study, Fault> {
    if !Path::new(CLAMD).exists() {
        return Err(Fault::new(format!("{CLAMD} is missing")).advise("Install clamav-daemon"));
    }
    let folder = work_folder::cluster_folder(&options.dir)?;
    let port = free_ports(1)?;
    let _clamd = start_clamd(folder.path(), port)?;
    let mut costs = Vec::new();
    let mut failures = Vec::new();
    for name in names {
        match measure(options, name, port).await {
            Ok(cost) => {
                output::progress(&cost.line().join("  "));
                costs.push(cost);
            }
            Err(fault) => failures.push(fault.at(name).to_string()),
        }
    }
    Ok(Study {
        name: "Scanning",
        tables: vec![StudyTable {
            title: "Scanned ÷ plain",
            legend: "Rates are the median of the rounds, with half their range.",
            header: vec!["row", "plain", "scanned", "rate ≥ 0.95"],
            lines: costs.iter().map(ScanningCost::line).collect(),
        }],
        plot: RatioPlot {
            title: "Downloads of scanned files as a multiple of plain ones",
            series: vec!["rate"],
            groups: costs.iter().map(|cost| (cost.row.clone(), vec![cost.ratio()])).collect(),
        },
        figures: json!(costs),
        failures,
    })
}

fn start_clamd(folder: &Path, port: u16) -> Result<Clamd, Fault> {
    let settings = format!(
        "Foreground yes\nDatabaseDirectory {}\nTCPAddr 127.0.0.1\nTCPSocket {port}\n",
        folder.display()
    );
    for (name, text) in [("own.ndb", SIGNATURE), ("clamd.conf", settings.as_str())] {
        std::fs::write(folder.join(name), text).map_err(|error| Fault::io("write", name, error))?;
    }
    let arguments = ["-c".to_owned(), folder.join("clamd.conf").display().to_string()];
    child::start(Path::new(CLAMD), &arguments, &folder.join("clamd.log")).map(Clamd)
}

async fn measure(options: &RunOptions, name: &str, port: u16) -> Result<ScanningCost, Fault> {
    let row = row::all().into_iter().find(|row| row.id() == name);
    let row = row.ok_or_else(|| Fault::new("the catalogue has no such row"))?;
    let start = async |name| {
        let cluster = BenchCluster::start_with(options.binary()?, name, &options.dir, 3, &[]);
        let mut one = Contender { cluster: cluster.await?, data: PreparedData::default() };
        prepare(&one.cluster.side(), &row, &mut one.data).await?;
        Ok::<_, Fault>(one)
    };
    let mut plain = start("plain").await?;
    let mut scanned = start("scanned").await?;
    scan_all(&scanned.cluster.side(), port).await?;
    let measured = alternate([&mut plain, &mut scanned], options.rounds, async |one| {
        round(&one.cluster.side(), &row, &mut one.data, options.seconds).await
    });
    let [plain, scanned] = measured.await?;
    Ok(ScanningCost { row: name.to_owned(), unit: row.unit(), plain, scanned })
}

/// Enables scanning, and waits until every file has a verdict.
async fn scan_all(side: &Side, port: u16) -> Result<(), Fault> {
    let settings = json!({"Enabled": true, "Address": format!("127.0.0.1:{port}")});
    side.send(Method::PUT, "/a/skep/scan", &settings).await?;
    side.send(Method::POST, "/a/skep/scan/again", &json!({})).await?;
    let begun = Instant::now();
    while begun.elapsed() < SCANNING_MAX {
        let status = side.get(0, "/a/skep/scan/status").await?;
        let status: Value = serde_json::from_str(&status).unwrap_or_default();
        if status["ScanningAgain"] == json!([]) && status["Incomplete"] == json!([]) {
            return Ok(());
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    Err(Fault::new(format!("the files were not scanned within {SCANNING_MAX:?}")))
}

impl ScanningCost {
    fn ratio(&self) -> f64 {
        self.scanned.rate / self.plain.rate
    }

    fn line(&self) -> Vec<String> {
        vec![
            self.row.clone(),
            rate_with_spread(&self.plain, self.unit),
            rate_with_spread(&self.scanned, self.unit),
            format!("{:.2} {}", self.ratio(), verdict(self.ratio() >= RATE_MIN)),
        ]
    }
}
