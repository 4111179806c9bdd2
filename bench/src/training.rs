//! The load from which profile-guided optimisation learns. No row of the benchmark has its sizes.

use std::path::Path;
use std::time::{Duration, Instant};

use rustix::process::Signal;

use crate::cli::RunOptions;
use crate::cluster::BenchCluster;
use crate::fault::Fault;
use crate::rivals::LoopbackCertificate;
use crate::row::{Family, Row, Setting, Workload};
use crate::workload::{PreparedData, round, s3, supports};
use crate::{child, output, processes};

const SETTING: Setting = Setting { nodes: 3, one_dead: false };
const SIZES: [u64; 5] = [700, 3_000, 40_000, 600_000, 9_000_000];
const OTHER_WORK: [Workload; 13] = [
    Workload::Stat,
    Workload::Mixed(9_000),
    Workload::Range { size: 9_000_000, length: 30_000 },
    Workload::List { entries: 700, page: 200 },
    Workload::CreateFolder,
    Workload::Batch(30),
    Workload::RenameFile,
    Workload::Delete,
    Workload::Copy(40_000),
    Workload::PutIf(3_000),
    Workload::LockedPut(40_000),
    Workload::Recycle,
    Workload::Versions,
];
const STOP_MAX: Duration = Duration::from_secs(120);
const PAUSE: Duration = Duration::from_millis(100);

/// The clusters that are trained.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum TrainedCluster {
    /// With many clients.
    Plain,
    /// With few clients, spread homes, encrypted disks and TLS.
    Secured,
}

/// Runs all kinds of work through WebDAV, REST and S3.
pub(crate) async fn run(options: &RunOptions) -> Result<(), Fault> {
    train(options, TrainedCluster::Plain).await?;
    train(options, TrainedCluster::Secured).await
}

async fn train(options: &RunOptions, kind: TrainedCluster) -> Result<(), Fault> {
    let binary = options.binary()?;
    let is_secured = kind == TrainedCluster::Secured;
    let flags: &[&str] = if is_secured { &["--spread", "--encrypt"] } else { &[] };
    let clients = if is_secured { 3 } else { 24 };
    let mut cluster = BenchCluster::start_with(binary, "skep", &options.dir, 3, flags).await?;
    let certificate = LoopbackCertificate::create(&options.dir)?;
    if is_secured {
        cluster.serve_tls(&certificate).await?;
    }
    let sides = [cluster.side(), s3::side_of(&cluster.side()).await?.0];
    let mut data = PreparedData::default();
    let transfers = SIZES.map(|size| [Workload::Put(size), Workload::Get { size, cold: false }]);
    for work in transfers.into_iter().flatten().chain(OTHER_WORK) {
        let family = Family::Mixed;
        let row = Row { setting: SETTING, family, work, clients, aim: None, is_long: true };
        output::progress(&row.id());
        for side in sides.iter().filter(|side| supports(side, work)) {
            round(side, &row, &mut data, options.seconds).await?;
        }
    }
    shut_down(&cluster.side().pids, binary).await
}

/// An instrumented node writes its counts when it exits, so it must not be killed.
async fn shut_down(pids: &[u32], binary: &Path) -> Result<(), Fault> {
    for pid in pids {
        child::send(Signal::TERM, *pid, binary);
    }
    let begun = Instant::now();
    while pids.iter().copied().any(processes::is_running) {
        if begun.elapsed() > STOP_MAX {
            return Err(Fault::new(format!("the nodes have not stopped after {STOP_MAX:?}")));
        }
        tokio::time::sleep(PAUSE).await;
    }
    Ok(())
}
