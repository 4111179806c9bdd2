//! The scaling study: what more nodes gain, and what groups, sockets, files and users cost.
//!
//! Each node is held to a fraction of a core, and its clock is slowed alike. It then sees a core of
//! its own and normal timeouts, so that more nodes on one machine really serve more requests.

mod catalog;
mod clients;
mod footprint;
mod idle;
mod load;
pub(crate) mod people;
mod shares;
mod subject;
mod tables;

use std::collections::BTreeMap;
use std::time::Duration;

use serde::{Deserialize, Serialize};

use crate::cli::RunOptions;
use crate::cluster::BenchCluster;
use crate::fault::Fault;
use crate::output;
use crate::results::Results;
use crate::study::Study;
use catalog::{ClusterShape, MOVED_AIM, RATE_AIMS, RequestMix, SHAPES, ScaleLoad, ScaledStore};
use load::LoadPair;
use shares::CpuShares;
use subject::ScaleSubject;

/// The shortest round, in real seconds. Rows with an aim take twice as long.
const SECONDS_MIN: f64 = 4.0;
const IDLE: &str = "idle";
const FOOTPRINT: &str = "footprint";

#[derive(Debug, Default, Serialize, Deserialize)]
struct ScaleFigures {
    loads: BTreeMap<String, LoadPair>,
    idle: Vec<idle::IdleCost>,
    footprint: Option<footprint::Footprint>,
    /// The commit, day and machine of each row, since a run keeps the stored rows that it skips.
    origins: BTreeMap<String, String>,
}

/// Returns the names of the study's rows.
pub(crate) fn row_names(with_rivals: bool) -> Vec<String> {
    let shapes =
        SHAPES.iter().filter(|shape| with_rivals || !matches!(shape.store, ScaledStore::Rival(_)));
    shapes.flat_map(ClusterShape::rows).chain([IDLE, FOOTPRINT].map(str::to_owned)).collect()
}

/// Measures the named rows, and stores the results after each. A failed row does not end the run.
pub(crate) async fn study(options: &RunOptions, rows: &[String]) -> Result<Study, Fault> {
    let is_wanted = |name: &str| rows.iter().any(|row| row == name);
    let mut run = ScaleRun {
        options,
        description: crate::run::describe(options)?,
        figures: Study::stored_figures(tables::NAME, options).unwrap_or_default(),
        failures: Vec::new(),
    };
    for shape in &SHAPES {
        let loads: Vec<_> = shape.loads.iter().filter(|load| is_wanted(&shape.row(load))).collect();
        if !loads.is_empty() {
            let shares = CpuShares::create()?;
            if let Err(fault) = run.compare(&shares, shape, &loads).await {
                run.fail(shape.name, &fault);
            }
        }
    }
    if is_wanted(IDLE) {
        output::progress("idle: creating groups and sockets");
        run.figures.idle = idle::measure(start(options, &["--spread"]).await?).await?;
        run.store(IDLE)?;
    }
    if is_wanted(FOOTPRINT) {
        output::progress("footprint: creating users and files");
        run.figures.footprint = Some(footprint::measure(start(options, &[]).await?).await?);
        run.store(FOOTPRINT)?;
    }
    Ok(tables::study(&run.figures, run.failures))
}

async fn start(options: &RunOptions, flags: &[&str]) -> Result<BenchCluster, Fault> {
    BenchCluster::start_with(options.binary()?, "skep", &options.dir, 3, flags).await
}

struct ScaleRun<'a> {
    options: &'a RunOptions,
    description: Results,
    figures: ScaleFigures,
    failures: Vec<String>,
}

impl ScaleRun<'_> {
    /// Runs the loads on a new cluster of this shape, and on three new nodes.
    async fn compare(
        &mut self,
        shares: &CpuShares,
        shape: &ClusterShape,
        loads: &[&ScaleLoad],
    ) -> Result<(), Fault> {
        output::progress(&format!("{}: starting the clusters", shape.name));
        let base_store = match shape.store {
            ScaledStore::Rival(_) => shape.store,
            ScaledStore::Skep(_) | ScaledStore::GrownSkep | ScaledStore::MovedSkep => {
                ScaledStore::Skep(&[])
            }
        };
        let (mut scaled, mut base) = tokio::try_join!(
            Box::pin(ScaleSubject::start(self.options, shape.store, shape.nodes)),
            Box::pin(ScaleSubject::start(self.options, base_store, 3)),
        )?;
        for &&load in loads {
            let row = shape.row(&load);
            let round = Duration::from_secs_f64(self.options.seconds.max(SECONDS_MIN));
            let has_aim = row == MOVED_AIM.row || RATE_AIMS.iter().any(|(name, _aim)| *name == row);
            // Audit lines are written in bursts, which a short measurement could miss.
            let is_long = has_aim || load.mix == RequestMix::FirstGets;
            let round = if is_long { 2 * round } else { round };
            let measured = async {
                tokio::try_join!(scaled.prepare(load), base.prepare(load))?;
                let (index_share, _base) = tokio::try_join!(scaled.index(load), base.index(load))?;
                let pair =
                    load::measure(shares, [&scaled, &base], load, round, self.options.rounds);
                let pair = pair.await?;
                tokio::try_join!(scaled.check_replicas(), base.check_replicas())?;
                Ok(LoadPair { index_share, ..pair })
            };
            match measured.await {
                Ok(pair) => {
                    output::progress(&format!("{row}: {:.2} times three nodes", pair.gain()));
                    self.figures.loads.insert(row.clone(), pair);
                    self.store(&row)?;
                }
                Err(fault) => self.fail(&row, &fault),
            }
        }
        Ok(())
    }

    fn fail(&mut self, row: &str, fault: &Fault) {
        output::progress(&format!("FAILED {row}: {fault}"));
        self.failures.push(format!("{row}: {fault}"));
    }

    fn store(&mut self, row: &str) -> Result<(), Fault> {
        let Results { commit, date, machine, .. } = &self.description;
        let origin = format!("{commit}, {date}, {} cores of {}", machine.cores, machine.cpu);
        self.figures.origins.insert(row.to_owned(), origin);
        tables::study(&self.figures, self.failures.clone()).store(&self.description, self.options)
    }
}
