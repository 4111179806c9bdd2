//! The runner's command line, and the goal at which it stops.

use std::path::PathBuf;
use std::time::{Duration, Instant};

use clap::{Parser, ValueEnum};

use super::plan::{Fault, FaultLayer, LivenessRuns};
use super::results::RunReport;
use super::testbed::{GROWTH, NODES, NODES_MAX};
use super::{lived_in, racks};

/// The number of runs on one cluster, unless the options name another. Every fault gets a turn.
const SERIES_RUNS: u64 = 30;
/// The default of `--operations` on small disks, where the clients are paced.
const PACED_OPERATIONS: &str = "300";
const CAMPAIGN_POWER_CUTS: u64 = 100;
const CAMPAIGN_BIT_FLIPS: u64 = 1_000;

/// Runs real clusters under faults, and judges what their clients saw.
#[derive(Clone, Debug, Parser)]
#[command(name = "cargo xtask chaos", bin_name = "cargo xtask chaos")]
pub struct ChaosOptions {
    /// Start no further run after this many minutes
    #[arg(long, value_name = "M")]
    pub minutes: Option<u32>,
    /// Stop after this many runs; without any limit, there is one run for each fault
    #[arg(long, value_name = "N")]
    pub runs: Option<u64>,
    /// The seed of the first cluster; each further cluster takes the next number
    #[arg(long, value_name = "S")]
    pub seed: Option<u64>,
    /// Inject only these faults, separated by commas
    #[arg(long = "fault", value_name = "LIST", value_delimiter = ',')]
    pub faults: Vec<Fault>,
    /// The nodes of a new cluster; the default is 4, or 6 with the fault kill-two
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u8).range(3..=6))]
    pub nodes: Option<u8>,
    /// Spread the homes, begin with three nodes, and add one in each run up to seven
    #[arg(long, conflicts_with_all = ["nodes", "campaign"])]
    pub grow: bool,
    /// Begin with well-filled, slow disks and a large state, by default on 3 nodes
    #[arg(long, conflicts_with_all = ["grow", "campaign"])]
    pub lived_in: bool,
    /// Run nine nodes in three zones, with unequal disks that are 60 % full
    #[arg(long, conflicts_with_all = ["nodes", "grow", "lived_in", "campaign"])]
    pub racks: bool,
    /// The runs in which service and status are judged while the fault lasts
    #[arg(long, value_name = "RUNS", default_value = "some")]
    pub liveness: LivenessRuns,
    /// Encrypt the clusters at rest
    #[arg(long)]
    pub encrypt: bool,
    /// Add this round-trip time between nodes, in milliseconds
    #[arg(long, value_name = "MS", value_parser = clap::value_parser!(u64).range(1..=200))]
    pub delay: Option<u64>,
    /// Run a fixed campaign
    #[arg(long, conflicts_with_all = ["faults", "runs", "series"])]
    pub campaign: Option<Campaign>,
    /// Start a new cluster after this many runs
    #[arg(long, value_name = "N", default_value_t = SERIES_RUNS)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..))]
    pub series: u64,
    /// The number of answered operations below which a run is invalid
    #[arg(long, value_name = "N", default_value_t = 3_400)]
    #[arg(default_value_ifs(["lived_in", "racks"].map(|flag| (flag, "true", PACED_OPERATIONS))))]
    pub operations: usize,
    /// Continue with a new cluster after a run that did not pass
    #[arg(long)]
    pub keep_going: bool,
    /// The folder of RESULTS.md
    #[arg(long, hide = true)]
    pub results: Option<PathBuf>,
    /// The commit that the results name
    #[arg(long, hide = true, default_value = "unknown")]
    pub commit: String,
}

/// A fixed choice of faults with a goal.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Campaign {
    /// A hundred power cuts in a row of one whole cluster
    PowerCuts,
    /// A thousand flipped bits in segments, logs and RocksDB files
    BitFlips,
}

/// The work that is left. The first limit that is reached ends it.
#[derive(Debug)]
pub(super) struct Goal {
    until: Option<Instant>,
    runs: u64,
    bit_flips: u64,
}

impl ChaosOptions {
    pub(super) fn wanted_faults(&self) -> Vec<Fault> {
        match self.campaign {
            Some(Campaign::PowerCuts) => vec![Fault::PowerCutAll],
            Some(Campaign::BitFlips) => {
                vec![Fault::FlipSegment, Fault::FlipLog, Fault::FlipRocksdb]
            }
            None if self.faults.is_empty() => {
                let all = Fault::value_variants().iter().copied();
                all.filter(|fault| self.obstacle(*fault).is_none()).collect()
            }
            None => self.faults.clone(),
        }
    }

    pub(super) fn node_count(&self) -> usize {
        if self.grow {
            return *GROWTH.start();
        }
        if self.racks {
            return racks::NODES;
        }
        let default = if self.faults.contains(&Fault::KillTwo) {
            NODES_MAX
        } else if self.lived_in {
            lived_in::NODES
        } else {
            NODES
        };
        self.nodes.map_or(default, usize::from)
    }

    /// Returns what a fault needs and these options do not give it.
    pub(super) fn obstacle(&self, fault: Fault) -> Option<&'static str> {
        match (fault, self.node_count() == NODES_MAX) {
            _ if fault.is_lived_in() && !self.lived_in => Some("--lived-in"),
            _ if fault.is_lived_in() && self.liveness == LivenessRuns::None => {
                Some("a series without --liveness none")
            }
            _ if fault.needs_racks() && !self.racks => Some("--racks"),
            _ if fault.hits_zone() => None,
            // Paced clients would need too long to fill the log, and the others change the layout.
            (Fault::SlowSnapshot | Fault::Drain | Fault::Join | Fault::ProfileChange, _)
                if self.racks =>
            {
                Some("a series without --racks")
            }
            // No node could catch up if even the smallest snapshot outlasted the log.
            (Fault::SlowSnapshot, _) if self.lived_in => Some("a larger log"),
            // These would not fit on the disks, or would leave them emptier.
            _ if self.lived_in && fault.layer() == FaultLayer::Topology => {
                Some("a series without --lived-in")
            }
            _ if self.grow && fault.layer() == FaultLayer::Topology => {
                Some("a series without --grow")
            }
            _ if self.liveness == LivenessRuns::All && !fault.hits_one_node() => {
                Some("a series without --liveness all")
            }
            // Three nodes have none to spare, and a join would end the test of that size.
            (Fault::Drain | Fault::Join, _) if self.node_count() < NODES => {
                Some("more than three nodes")
            }
            (Fault::KillTwo, false) if !self.racks => Some("six nodes"),
            (Fault::Join, true) => Some("fewer than six nodes"),
            // The other profiles survive the loss of fewer nodes.
            (Fault::ProfileChange, true)
                if self.faults.is_empty() || self.faults.contains(&Fault::KillTwo) =>
            {
                Some("a series without kill-two")
            }
            _ => None,
        }
    }

    pub(super) fn series_runs(&self) -> u64 {
        if self.campaign == Some(Campaign::PowerCuts) { CAMPAIGN_POWER_CUTS } else { self.series }
    }

    pub(super) fn goal(&self, now: Instant) -> Goal {
        let until = self.minutes.map(|minutes| now + Duration::from_secs(60) * minutes);
        let open = Goal { until, runs: u64::MAX, bit_flips: u64::MAX };
        match (self.campaign, self.runs) {
            (Some(Campaign::PowerCuts), _) => Goal { runs: CAMPAIGN_POWER_CUTS, ..open },
            (Some(Campaign::BitFlips), _) => Goal { bit_flips: CAMPAIGN_BIT_FLIPS, ..open },
            (None, Some(runs)) => Goal { runs, ..open },
            (None, None) if until.is_some() => open,
            (None, None) if self.grow => {
                Goal { runs: self.faults.len().max(GROWTH.count()) as u64, ..open }
            }
            (None, None) => Goal { runs: self.faults.len() as u64, ..open },
        }
    }

    /// Returns the command that repeats the first `runs` runs of a series.
    pub fn repeating_command(&self, seed: u64, runs: usize) -> String {
        let mut command = format!(
            "cargo xtask chaos --seed {seed} --runs {runs} --series {runs} --operations {}",
            self.operations
        );
        if self.lived_in {
            command += " --lived-in";
        }
        if self.racks {
            command += " --racks";
        }
        if self.encrypt {
            command += " --encrypt";
        }
        if self.grow {
            command += " --grow";
        }
        if let Some(nodes) = self.nodes {
            command += &format!(" --nodes {nodes}");
        }
        if let Some(delay) = self.delay {
            command += &format!(" --delay {delay}");
        }
        match self.liveness {
            LivenessRuns::All => command += " --liveness all",
            LivenessRuns::Some => {}
            LivenessRuns::None => command += " --liveness none",
        }
        let unrestricted = Self { campaign: None, faults: Vec::new(), ..self.clone() };
        if self.faults != unrestricted.wanted_faults() {
            let names: Vec<String> = self.faults.iter().map(ToString::to_string).collect();
            command += &format!(" --fault {}", names.join(","));
        }
        command
    }
}

impl Goal {
    pub(super) fn count(&mut self, run: &RunReport) {
        self.runs = self.runs.saturating_sub(1);
        self.bit_flips = self.bit_flips.saturating_sub(run.bit_flips);
    }

    pub(super) fn is_reached(&self) -> bool {
        let is_late = self.until.is_some_and(|until| Instant::now() >= until);
        is_late || self.runs == 0 || self.bit_flips == 0
    }
}
