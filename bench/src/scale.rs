//! The scaling study: what more nodes gain, and what groups, sockets, files and users cost.
//!
//! Each node is held to a fraction of a core, and its clock is slowed alike. It then sees a core of
//! its own and normal timeouts, so that more nodes on one machine really serve more requests.

mod busy;
mod catalog;
mod clients;
mod costs;
mod footprint;
mod idle;
mod load;
pub(crate) mod people;
mod shares;
mod subject;
mod tables;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::{Duration, Instant};

use serde::{Deserialize, Serialize};

use crate::cli::RunOptions;
use crate::cluster::BenchCluster;
use crate::fault::Fault;
use crate::output;
use crate::results::Results;
use crate::study::Study;
use catalog::{ClusterShape, SHAPES, ScaleLoad, ScaledStore};
use load::LoadPair;
use shares::CpuShares;
use subject::ScaleSubject;

/// Small clusters are slowed like twelve nodes beside three, so that their disks seem as fast.
const SLOWDOWN_MIN: u16 = 15;
const IDLE: &str = "idle";
const FOOTPRINT: &str = "footprint";

#[derive(Debug, Default, Serialize, Deserialize)]
struct ScaleFigures {
    loads: BTreeMap<String, LoadPair>,
    #[serde(default)]
    costs: BTreeMap<String, Vec<costs::UnitCost>>,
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
    let known = row_names(true);
    run.figures.loads.retain(|row, _pair| known.contains(row));
    run.figures.costs.retain(|row, _costs| known.contains(row));
    run.figures.origins.retain(|row, _origin| known.contains(row));
    crate::sockets::listeners::allow_many_sockets()?;
    for shape in SHAPES.iter().filter(|shape| shape.rows().any(|row| is_wanted(&row))) {
        let loads: Vec<_> = shape.loads.iter().filter(|load| is_wanted(&shape.row(load))).collect();
        let base = BaseCluster::of(shape, options)?;
        // Both clusters together fill one core, and leave the other to the clients.
        let nodes = shape.nodes + base.nodes;
        let slowdown = options.slowdown.unwrap_or_else(|| nodes.max(SLOWDOWN_MIN).into());
        let shares = (!loads.is_empty()).then(|| CpuShares::create(nodes, slowdown)).transpose()?;
        let has_costs = is_wanted(&shape.costs_row());
        let plan = ShapePlan { shape, base, loads, has_costs, slowdown, shares };
        if let Err(fault) = Box::pin(run.measure(&plan)).await {
            run.fail(shape.name, &fault);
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

/// The cluster with which a shape is compared.
struct BaseCluster<'a> {
    binary: &'a Path,
    store: ScaledStore,
    nodes: u16,
    /// The name of the binary, if it is that of `--before`.
    before_name: Option<&'a str>,
}

impl<'a> BaseCluster<'a> {
    fn of(shape: &ClusterShape, options: &'a RunOptions) -> Result<Self, Fault> {
        let binary = options.binary()?;
        let equal = Self { binary, store: shape.store, nodes: shape.nodes, before_name: None };
        Ok(match (&options.before, shape.store) {
            _twins if shape.is_twin => equal,
            (Some(binary), _) => {
                Self { binary, before_name: options.before_name.as_deref(), ..equal }
            }
            (None, ScaledStore::Rival(_)) => Self { nodes: 3, ..equal },
            (None, _skep) => Self { store: ScaledStore::BaseSkep, nodes: 3, ..equal },
        })
    }
}

/// The rows that are measured on one pair of clusters.
struct ShapePlan<'a> {
    shape: &'a ClusterShape,
    base: BaseCluster<'a>,
    loads: Vec<&'a ScaleLoad>,
    has_costs: bool,
    slowdown: u32,
    /// Missing if there are no loads.
    shares: Option<CpuShares>,
}

struct ScaleRun<'a> {
    options: &'a RunOptions,
    description: Results,
    figures: ScaleFigures,
    failures: Vec<String>,
}

impl ScaleRun<'_> {
    /// Starts the plan's clusters, and measures its rows.
    async fn measure(&mut self, plan: &ShapePlan<'_>) -> Result<(), Fault> {
        let ShapePlan { shape, base: BaseCluster { binary, store, nodes, before_name }, .. } =
            *plan;
        let options = self.options;
        output::progress(&format!("{}: starting the clusters", shape.name));
        let begun = Instant::now();
        let start_base = async {
            if plan.loads.is_empty() && before_name.is_none() {
                return Ok(None);
            }
            ScaleSubject::start(options, binary, store, nodes).await.map(Some)
        };
        let (mut scaled, mut base) = tokio::try_join!(
            Box::pin(ScaleSubject::start(options, options.binary()?, shape.store, shape.nodes)),
            Box::pin(start_base),
        )?;
        output::progress(&format!("{}: calm after {:.0?}", shape.name, begun.elapsed()));
        if plan.has_costs {
            let row = shape.costs_row();
            if let (Some(base), Some(name)) = (&mut base, before_name) {
                self.count_costs(format!("{row} of {name}"), base, plan.slowdown).await?;
            }
            self.count_costs(row, &mut scaled, plan.slowdown).await?;
        }
        let (Some(base), Some(shares)) = (&mut base, &plan.shares) else { return Ok(()) };
        let round = Duration::from_secs_f64(options.seconds);
        for &&load in &plan.loads {
            let against = before_name.map(|name| format!(" ÷ {name}")).unwrap_or_default();
            let row = format!("{}{against}", shape.row(&load));
            let measured = async {
                tokio::try_join!(scaled.prepare(load), base.prepare(load))?;
                let (index_share, _base) = tokio::try_join!(scaled.index(load), base.index(load))?;
                let pair = load::measure(shares, [&scaled, &*base], load, round, options.rounds);
                let pair = pair.await?;
                tokio::try_join!(scaled.check_replicas(), base.check_replicas())?;
                Ok(LoadPair { index_share, ..pair })
            };
            match measured.await {
                Ok(pair) => {
                    output::progress(&format!("{row}: a ratio of {:.2}", pair.gain()));
                    self.figures.loads.insert(row.clone(), pair);
                    self.store(&row)?;
                }
                Err(fault) => self.fail(&row, &fault),
            }
        }
        Ok(())
    }

    async fn count_costs(
        &mut self,
        row: String,
        subject: &mut ScaleSubject,
        slowdown: u32,
    ) -> Result<(), Fault> {
        output::progress(&format!("{row}: counting"));
        match costs::measure(subject, slowdown).await {
            Ok(costs) => {
                self.figures.costs.insert(row.clone(), costs);
                self.store(&row)?;
            }
            Err(fault) => self.fail(&row, &fault),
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
