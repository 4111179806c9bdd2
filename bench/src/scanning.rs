//! The study that measures downloads of scanned files beside those from a cluster without a
//! virus scanner, with three nodes each.

use std::path::Path;
use std::process::Child;
use std::time::{Duration, Instant};

use http::Method;
use serde_json::{Value, json};

use crate::cli::RunOptions;
use crate::cluster::free_ports;
use crate::fault::Fault;
use crate::row::Row;
use crate::side::Side;
use crate::study::Study;
use crate::study::comparison::{Comparison, Contender, alternate};
use crate::workload::prepare;
use crate::{child, work_folder};

pub(crate) const STUDY: Comparison = Comparison {
    name: "Scanning",
    title: "Scanned ÷ plain",
    legend: "Rates are the median of the rounds, with half their range.",
    sides: ["plain", "scanned"],
    rows: &["3n/get/4k/c64", "3n/get/1m/c16"],
    own_row: None,
    rate_min: 0.95,
    memory_max: None,
};
const CLAMD: &str = "/usr/sbin/clamd";
/// A signature that no file of the benchmark has. `clamd` does not start without one.
const SIGNATURE: &str = "Skep.Bench:0:*:736b657062656e63686d61726b6572\n";
const SCANNING_MAX: Duration = Duration::from_secs(600);

struct Clamd(Child);

impl Drop for Clamd {
    fn drop(&mut self) {
        let _ended = self.0.kill().and_then(|()| self.0.wait());
    }
}

/// Measures the named rows.
pub(crate) async fn study(options: &RunOptions, names: &[String]) -> Result<Study, Fault> {
    if !Path::new(CLAMD).exists() {
        return Err(Fault::new(format!("{CLAMD} is missing")).advise("Install clamav-daemon"));
    }
    let folder = work_folder::cluster_folder(&options.dir)?;
    let port = free_ports(1)?;
    let _clamd = start_clamd(folder.path(), port)?;
    let measure = async |row: Option<&Row>| {
        let row = row.expect("the study has no row of its own");
        let mut pair = [
            Contender::start(options, "plain", 3, &[]).await?,
            Contender::start(options, "scanned", 3, &[]).await?,
        ];
        for one in &mut pair {
            prepare(&one.side, row, &mut one.data).await?;
        }
        scan_all(&pair[1].side, port).await?;
        alternate(&mut pair, options.rounds, async |one| one.round(row, options).await).await
    };
    Ok(STUDY.study(names, measure).await)
}

fn start_clamd(folder: &Path, port: u16) -> Result<Clamd, Fault> {
    let settings = format!(
        "Foreground yes\nDatabaseDirectory {}\nTCPAddr 127.0.0.1\nTCPSocket {port}\n\
         AlertExceedsMax yes\nAlertEncrypted yes\nMaxFileSize 100M\nMaxScanSize 100M\n",
        folder.display()
    );
    for (name, text) in [("own.ndb", SIGNATURE), ("clamd.conf", settings.as_str())] {
        std::fs::write(folder.join(name), text).map_err(|error| Fault::io("write", name, error))?;
    }
    let arguments = ["-c".to_owned(), folder.join("clamd.conf").display().to_string()];
    child::start(Path::new(CLAMD), &arguments, &folder.join("clamd.log")).map(Clamd)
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
