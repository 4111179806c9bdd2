//! The scaling study: what more nodes gain, and what groups, sockets, files and users cost.
//!
//! Nodes that share a machine cannot show a higher rate. So the study measures the processor time
//! of the busiest node per request, and projects the capacity from it.

mod footprint;
mod idle;
mod load;
mod people;
mod tables;

use serde::Serialize;

use crate::cli::RunOptions;
use crate::cluster::BenchCluster;
use crate::fault::Fault;
use crate::output;
use crate::study::Study;
use load::{LoadCost, RequestMix};
use people::Office;

/// The shortest round. Processor times come in steps of 10 ms, and up to twelve nodes share them.
const SECONDS_MIN: f64 = 5.0;

/// A spread cluster that is compared with three unspread nodes.
#[derive(Clone, Copy, Debug, Serialize)]
struct ClusterShape {
    name: &'static str,
    /// The number of nodes when the users first write.
    first_nodes: usize,
    nodes: usize,
}

const SHAPES: [ClusterShape; 4] = [
    ClusterShape { name: "3n", first_nodes: 3, nodes: 3 },
    ClusterShape { name: "6n", first_nodes: 6, nodes: 6 },
    ClusterShape { name: "12n", first_nodes: 12, nodes: 12 },
    ClusterShape { name: "3n-to-12n", first_nodes: 3, nodes: 12 },
];
const IDLE: &str = "idle";
const FOOTPRINT: &str = "footprint";

/// The same load on a spread cluster and on three unspread nodes, in alternating rounds.
#[derive(Debug, Default, Serialize)]
struct LoadPair {
    spread: LoadCost,
    base: LoadCost,
}

#[derive(Debug, Serialize)]
struct ShapeFigures {
    shape: ClusterShape,
    groups: usize,
    gets: LoadPair,
    mixed: LoadPair,
    /// The largest node's part of the whole search index, from 0 to 1.
    index_share: f64,
}

#[derive(Debug, Default, Serialize)]
struct ScaleFigures {
    shapes: Vec<ShapeFigures>,
    idle: Vec<idle::IdleCost>,
    footprint: Option<footprint::Footprint>,
}

/// Returns the names of the study's rows.
pub(crate) fn row_names() -> Vec<String> {
    SHAPES.iter().map(|shape| shape.name).chain([IDLE, FOOTPRINT]).map(str::to_owned).collect()
}

/// Measures the named rows.
pub(crate) async fn study(options: &RunOptions, rows: &[String]) -> Result<Study, Fault> {
    let is_wanted = |name: &str| rows.iter().any(|row| row == name);
    let mut figures = ScaleFigures::default();
    for shape in SHAPES.into_iter().filter(|shape| is_wanted(shape.name)) {
        figures.shapes.push(compare(options, shape).await.map_err(|fault| fault.at(shape.name))?);
    }
    if is_wanted(IDLE) {
        output::progress("idle: creating groups and sockets");
        figures.idle = idle::measure(start(options, 3, true).await?).await?;
    }
    if is_wanted(FOOTPRINT) {
        output::progress("footprint: creating users and files");
        figures.footprint = Some(footprint::measure(start(options, 3, false).await?).await?);
    }
    Ok(tables::study(&figures))
}

async fn start(options: &RunOptions, nodes: usize, spread: bool) -> Result<BenchCluster, Fault> {
    let (name, flags) = if spread { ("spread", &["--spread"][..]) } else { ("unspread", &[][..]) };
    BenchCluster::start_with(options.binary()?, name, &options.dir, nodes, flags).await
}

async fn compare(options: &RunOptions, shape: ClusterShape) -> Result<ShapeFigures, Fault> {
    output::progress(&format!("{}: starting the clusters", shape.name));
    let base = Office::open(start(options, 3, false).await?).await?;
    let mut spread = Office::open(start(options, shape.first_nodes, true).await?).await?;
    for _node in shape.first_nodes..shape.nodes {
        spread.cluster.add_node().await?;
    }
    output::progress(&format!("{}: waiting for replicas and leaders to spread", shape.name));
    let status = spread.cluster.wait_calm().await?;
    load::read_everywhere(&spread).await?;
    load::read_everywhere(&base).await?;
    // The reads come first, because writes leave work for later.
    let (mut gets, mut mixed) = (LoadPair::default(), LoadPair::default());
    for (mix, pair) in [(RequestMix::Gets, &mut gets), (RequestMix::PutsAndGets, &mut mixed)] {
        output::progress(&format!("{}: measuring {mix:?}", shape.name));
        for _round in 0..options.rounds {
            let seconds = options.seconds.max(SECONDS_MIN);
            pair.spread.add_round(&spread, mix, seconds).await?;
            pair.base.add_round(&base, mix, seconds).await?;
        }
    }
    let index_share =
        footprint::IndexSizes::build(&spread.cluster, &spread.users).await?.largest_share();
    let groups = status["groups"].as_array().map_or(0, Vec::len);
    Ok(ShapeFigures { shape, groups, gets, mixed, index_share })
}
