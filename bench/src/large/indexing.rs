//! Measures the build of the search index. The caches are the smallest, so that a small state
//! shows the scattered reads of a large one.

use std::fs;
use std::path::PathBuf;

use super::findings::{CostUnit, SizeCost};
use super::requests::{SMALLEST_CACHES, build_index};
use super::site::{KeptSite, SitePair};
use crate::fault::Fault;
use crate::processes;
use crate::workload::as_f64;

/// The aim for the processor time per file.
const TIME_AIM: f64 = 1.2;
/// The aim for the bytes that are read per file. The smaller state is partly in memory.
const READ_AIM: f64 = 3.0;

/// The work of all nodes for one file.
struct FileWork {
    cpu_seconds: f64,
    read_bytes: f64,
}

pub(super) async fn costs(pair: &mut SitePair<'_>) -> Result<Vec<SizeCost>, Fault> {
    let settings = SMALLEST_CACHES.map(str::to_owned);
    pair.start(&settings).await?;
    let nodes = pair.sites().iter().flat_map(|site| site.cluster.node_folders());
    let indexes: Vec<PathBuf> = nodes.map(|node| node.join("node/search")).collect();
    pair.stop();
    for index in indexes.iter().filter(|index| index.exists()) {
        fs::remove_dir_all(index).map_err(|error| Fault::io("delete", index.display(), error))?;
    }
    pair.start(&settings).await?;
    let rounds = pair.alternate(1, async |site| build(site).await).await?;
    if !indexes.iter().any(|index| index.exists()) {
        return Err(Fault::new("the nodes keep their indexes elsewhere, so none was built anew"));
    }
    let cost = |work, unit, aim, part: fn(&FileWork) -> f64| {
        pair.cost(work, unit, aim, rounds.each_ref().map(|all| all.iter().map(part).collect()))
    };
    Ok(vec![
        cost("first search, per file", CostUnit::CpuSeconds, TIME_AIM, |it| it.cpu_seconds),
        cost("first search, bytes read per file", CostUnit::Count, READ_AIM, |it| it.read_bytes),
    ])
}

async fn build(site: &KeptSite) -> Result<FileWork, Fault> {
    let pids = site.cluster.side().pids;
    let before = processes::counters(&pids);
    let read_before = processes::read_bytes(&pids);
    build_index(site).await?;
    let files = as_f64(site.files);
    Ok(FileWork {
        cpu_seconds: (processes::counters(&pids) - before).cpu_seconds / files,
        read_bytes: as_f64(processes::read_bytes(&pids).saturating_sub(read_before)) / files,
    })
}
