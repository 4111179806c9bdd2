//! The study that measures Skep beside other stores, with three nodes each.

mod certificate;
mod cluster;
mod stores;
mod tables;

use std::path::Path;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use crate::cli::RunOptions;
use crate::cluster::BenchCluster;
use crate::fault::Fault;
use crate::measure::Summary;
use crate::results::SKEP;
use crate::row::{self, Family, Row, Unit, Workload};
use crate::side::Side;
use crate::study::Study;
use crate::workload::{PreparedData, can_drop_page_cache, round, s3};
use crate::{output, processes};
pub(crate) use certificate::LoopbackCertificate;
pub(crate) use cluster::{RivalCluster, RivalSetup};
pub(crate) use stores::Rival;

/// The end of a row's name if every hop is encrypted.
const WITH_TLS: &str = "/tls";

/// A row, and the multiple of the best rival's rate that Skep aims at.
#[derive(Clone, Copy)]
struct RivalAim {
    row: &'static str,
    title: &'static str,
    ratio: Option<f64>,
}

const AIMS: [RivalAim; 12] = [
    RivalAim { row: "3n/put/4k/c64", title: "4 KiB PUT", ratio: Some(3.3) },
    RivalAim { row: "3n/get/4k/c64", title: "4 KiB GET", ratio: Some(5.0) },
    RivalAim { row: "3n/stat/c64", title: "stat", ratio: Some(1.7) },
    RivalAim { row: "3n/mixed/16k/c64", title: "mixed 16 KiB", ratio: Some(1.9) },
    RivalAim { row: "3n/get/1m/c16", title: "1 MiB GET", ratio: None },
    RivalAim { row: "3n/put/64m/c16", title: "64 MiB PUT", ratio: None },
    RivalAim { row: "3n/get/64m/c16", title: "64 MiB GET", ratio: Some(0.95) },
    RivalAim { row: "3n/cold-get/64m/c16", title: "64 MiB GET, cold", ratio: None },
    RivalAim { row: "3n/get/1m/c16/tls", title: "1 MiB GET, TLS", ratio: Some(1.3) },
    RivalAim { row: "3n/put/64m/c16/tls", title: "64 MiB PUT, TLS", ratio: Some(1.3) },
    RivalAim { row: "3n/get/64m/c16/tls", title: "64 MiB GET, TLS", ratio: Some(1.3) },
    RivalAim { row: "3n/cold-get/64m/c16/tls", title: "64 MiB GET, TLS, cold", ratio: Some(1.3) },
];

/// A row of the catalogue, under its name in this study.
struct DuelRow {
    name: String,
    row: Row,
    has_tls: bool,
}

impl DuelRow {
    fn named(name: &str) -> Option<Self> {
        let plain = name.strip_suffix(WITH_TLS).unwrap_or(name);
        let row = row::all().into_iter().find(|row| row.id() == plain)?;
        Some(Self { name: name.to_owned(), row, has_tls: plain != name })
    }

    fn is_cold(&self) -> bool {
        matches!(self.row.work, Workload::Get { cold: true, .. })
    }

    /// Each row of large files gets new clusters, which frees the disk.
    fn shares_clusters_with(&self, next: &Self) -> bool {
        self.has_tls == next.has_tls && next.row.family != Family::Large && !next.is_cold()
    }
}

/// One row, measured on Skep and on one rival in alternating rounds.
#[derive(Debug, Serialize, Deserialize)]
struct Duel {
    row: String,
    unit: Unit,
    rival: Rival,
    /// Skep through WebDAV and REST.
    skep: Summary,
    skep_s3: Summary,
    theirs: Summary,
    /// The commit, time and machine, since a run keeps the stored rows that it skips.
    origin: String,
}

/// Returns the names of the study's rows.
pub(crate) fn row_names() -> Vec<String> {
    AIMS.iter().map(|aim| aim.row.to_owned()).collect()
}

/// Measures the named rows, and stores the results after each.
pub(crate) async fn study(options: &RunOptions, names: &[String]) -> Result<Study, Fault> {
    let programs = options.rivals.as_deref().expect("it chooses this study");
    let mut rows: Vec<_> = names.iter().filter_map(|name| DuelRow::named(name)).collect();
    if rows.iter().any(DuelRow::is_cold) && !can_drop_page_cache() {
        output::progress("the cold rows are left out, because dropping the page cache needs root");
        rows.retain(|row| !row.is_cold());
    }
    let certificate = Arc::new(LoopbackCertificate::create(&options.dir)?);
    let run = crate::run::describe(options)?;
    let mut duels: Vec<Duel> = Study::stored_figures(tables::NAME, options).unwrap_or_default();
    let mut versions = Vec::new();
    let mut failures = Vec::new();
    for rival in Rival::ALL {
        versions.push(rival.version(programs).await?);
    }
    for rival in Rival::ALL {
        for rows in rows.chunk_by(DuelRow::shares_clusters_with) {
            let mut stage = None;
            for row in rows {
                let title = format!("{}: beside {}", row.name, rival.name());
                output::progress(&title);
                // A failure may have left a server dead, so the next row gets new clusters too.
                let measured = async {
                    let mut own = match stage.take() {
                        Some(own) => own,
                        None => {
                            let tls = row.has_tls.then(|| Arc::clone(&certificate));
                            DuelStage::start(options, rival, programs, tls).await?
                        }
                    };
                    let found = duel(options, rival, row, &mut own, run.origin()).await?;
                    own.skep.check_replicas().await?;
                    Ok::<_, Fault>((found, own))
                };
                duels.retain(|old| old.row != row.name || old.rival != rival);
                match Box::pin(measured).await {
                    Ok((found, own)) => {
                        duels.push(found);
                        stage = Some(own);
                    }
                    Err(fault) => {
                        output::progress(&format!("FAILED {title}: {fault}"));
                        failures.push(format!("{title}: {fault}"));
                    }
                }
                tables::study(&duels, &versions, failures.clone()).store(&run, options)?;
            }
        }
    }
    Ok(tables::study(&duels, &versions, failures))
}

/// A cluster of Skep and one of a rival, with the data that rows have prepared on them.
struct DuelStage {
    /// Skep through WebDAV and REST, Skep through S3, and the rival.
    sides: [Side; 3],
    data: [PreparedData; 2],
    skep: BenchCluster,
    rival: RivalCluster,
}

impl DuelStage {
    async fn start(
        options: &RunOptions,
        rival: Rival,
        programs: &Path,
        tls: Option<Arc<LoopbackCertificate>>,
    ) -> Result<Self, Fault> {
        let setup = RivalSetup { nodes: 3, preload: None, tls: tls.clone() };
        let theirs = RivalCluster::start(rival, programs, &options.dir, setup).await?;
        let mut ours = BenchCluster::start(options.binary()?, SKEP, &options.dir, 3).await?;
        if let Some(certificate) = tls {
            ours.serve_tls(&certificate).await?;
        }
        let sides = [ours.side(), s3::side_of(&ours.side()).await?.0, theirs.side()?];
        Ok(Self { sides, data: Default::default(), skep: ours, rival: theirs })
    }
}

async fn duel(
    options: &RunOptions,
    rival: Rival,
    DuelRow { name, row, .. }: &DuelRow,
    DuelStage { sides, data, rival: cluster, .. }: &mut DuelStage,
    origin: String,
) -> Result<Duel, Fault> {
    let mut rounds = [Vec::new(), Vec::new(), Vec::new()];
    for _round in 0..options.rounds {
        // Skep's two protocols read the same files.
        for ((side, store), rounds) in sides.iter().zip([0, 0, 1]).zip(&mut rounds) {
            // What one store leaves unsynced must not slow the next.
            rustix::fs::sync();
            let measured = round(side, row, &mut data[store], options.seconds).await;
            rounds.push(measured.map_err(|fault| fault.at(&side.name))?);
            // A store may hide the death of a server from its clients.
            if let Some(pid) = side.pids.iter().find(|pid| !processes::is_running(**pid)) {
                return Err(Fault::new(format!("process {pid} has ended")).at(&side.name));
            }
        }
    }
    let [Some(skep), Some(skep_s3), Some(mut theirs)] = rounds.map(|rounds| Summary::of(&rounds))
    else {
        return Err(Fault::new("no round was measured"));
    };
    // The memory is that of the largest node, which includes its proxy.
    theirs.peak_resident_bytes += processes::peak_resident_bytes(&cluster.proxies);
    Ok(Duel { row: name.clone(), unit: row.unit(), rival, skep, skep_s3, theirs, origin })
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_row_is_in_the_catalogue() {
        for name in super::row_names() {
            assert!(super::DuelRow::named(&name).is_some(), "{name}");
        }
    }
}
