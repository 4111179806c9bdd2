//! The study that measures Skep beside other stores, with three nodes each.

mod cluster;
mod stores;
mod tables;

use std::path::Path;

use serde::Serialize;

use crate::cli::RunOptions;
use crate::cluster::BenchCluster;
use crate::fault::Fault;
use crate::measure::Summary;
use crate::results::SKEP;
use crate::row::{self, Family, Row, Unit};
use crate::side::Side;
use crate::study::Study;
use crate::workload::{PreparedData, round, s3};
use crate::{output, processes};
pub(crate) use cluster::RivalCluster;
pub(crate) use stores::Rival;

/// A row, and the multiples of the best rival's rate that Skep aims at.
#[derive(Clone, Copy)]
struct RivalAim {
    row: &'static str,
    title: &'static str,
    /// Through WebDAV and REST.
    native: f64,
    s3: f64,
}

const AIMS: [RivalAim; 7] = [
    RivalAim { row: "3n/put/4k/c64", title: "4 KiB PUT", native: 4.0, s3: 3.4 },
    RivalAim { row: "3n/get/4k/c64", title: "4 KiB GET", native: 4.5, s3: 4.0 },
    RivalAim { row: "3n/stat/c64", title: "stat", native: 2.0, s3: 1.7 },
    RivalAim { row: "3n/mixed/16k/c64", title: "mixed 16 KiB", native: 1.8, s3: 1.7 },
    RivalAim { row: "3n/get/1m/c16", title: "1 MiB GET", native: 1.5, s3: 1.5 },
    RivalAim { row: "3n/put/64m/c16", title: "64 MiB PUT", native: 1.4, s3: 1.1 },
    RivalAim { row: "3n/get/64m/c16", title: "64 MiB GET", native: 1.2, s3: 1.2 },
];

/// One row, measured on Skep and on one rival in alternating rounds.
#[derive(Debug, Serialize)]
struct Duel {
    row: String,
    unit: Unit,
    rival: Rival,
    /// Skep through WebDAV and REST.
    skep: Summary,
    skep_s3: Summary,
    theirs: Summary,
}

/// Returns the names of the study's rows.
pub(crate) fn row_names() -> Vec<String> {
    AIMS.iter().map(|aim| aim.row.to_owned()).collect()
}

/// Measures the named rows. The rivals' programs are in the folder `programs`.
pub(crate) async fn study(
    options: &RunOptions,
    programs: &Path,
    names: &[String],
) -> Result<Study, Fault> {
    let all = row::all();
    let rows: Vec<&Row> =
        names.iter().filter_map(|name| all.iter().find(|row| row.id() == *name)).collect();
    let (mut duels, mut versions, mut failures) = (Vec::new(), Vec::new(), Vec::new());
    for rival in Rival::ALL {
        versions.push(rival.version(programs).await?);
    }
    for rival in Rival::ALL {
        // Each row of large files gets new clusters, which frees the disk.
        for rows in rows.chunk_by(|_row, next| next.family != Family::Large) {
            let mut stage = None;
            for row in rows {
                let title = format!("{}: beside {}", row.id(), rival.name());
                output::progress(&title);
                // A failure may have left a server dead, so the next row gets new clusters too.
                let mut own = match stage.take() {
                    Some(own) => own,
                    None => DuelStage::start(options, rival, programs).await?,
                };
                match duel(options, rival, row, &own.sides, &mut own.data).await {
                    Ok(found) => {
                        duels.push(found);
                        stage = Some(own);
                    }
                    Err(fault) => {
                        output::progress(&format!("FAILED {title}: {fault}"));
                        failures.push(format!("{title}: {fault}"));
                    }
                }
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
    _clusters: (BenchCluster, RivalCluster),
}

impl DuelStage {
    async fn start(options: &RunOptions, rival: Rival, programs: &Path) -> Result<Self, Fault> {
        let theirs = RivalCluster::start(rival, programs, &options.dir, 3, None).await?;
        let ours = BenchCluster::start(options.binary()?, SKEP, &options.dir, 3).await?;
        let sides = [ours.side(), s3::side_of(&ours.side()).await?.0, theirs.side()?];
        Ok(Self { sides, data: Default::default(), _clusters: (ours, theirs) })
    }
}

async fn duel(
    options: &RunOptions,
    rival: Rival,
    row: &Row,
    sides: &[Side; 3],
    data: &mut [PreparedData; 2],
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
    let [Some(skep), Some(skep_s3), Some(theirs)] = rounds.map(|rounds| Summary::of(&rounds))
    else {
        return Err(Fault::new("no round was measured"));
    };
    Ok(Duel { row: row.id(), unit: row.unit(), rival, skep, skep_s3, theirs })
}

#[cfg(test)]
mod tests {
    #[test]
    fn every_row_is_in_the_catalogue() {
        for name in super::row_names() {
            assert!(crate::row::all().iter().any(|row| row.id() == name), "{name}");
        }
    }
}
