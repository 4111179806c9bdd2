//! Chooses the faults of each run from a seed, without I/O.
//!
//! Invariant: a run has at most one fault of each layer. It therefore destroys the data of at most
//! one node, which is what Skep promises to survive.

use std::fmt;

use clap::ValueEnum;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{Rng, SeedableRng};
use serde::{Deserialize, Serialize};

/// A kind of fault.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum FaultKind {
    /// A node gets SIGKILL
    Kill,
    /// A node gets SIGSTOP
    Pause,
    /// A node loses power, and with it all unsynced data
    PowerCut,
    /// All nodes lose power at once
    PowerCutAll,
    /// A node exchanges no packet with any other
    Partition,
    /// Two nodes exchange no packet, but both reach the others
    PartialPartition,
    /// A node can call the others but not be called, or the reverse
    OneWayPartition,
    /// A node's link is throttled, so that its packets queue up
    SlowLink,
    /// A node's link drops packets at random
    LossyLink,
    /// Another program fills one of a node's disks
    FullDisk,
    /// A disk accepts writes into the cache, but fails to sync them
    FsyncError,
    /// Bits flip in the segments of a running node
    FlipSegment,
    /// Bits flip in a node's Raft log
    FlipLog,
    /// Bits flip in a node's RocksDB files
    FlipRocksdb,
    /// A node's device comes back empty
    WipeDisk,
    /// A node's clock jumps, and later jumps back
    ClockJump,
    /// A node is drained, and undrained halfway
    Drain,
    /// A new node joins
    Join,
    /// The datasource gets another profile
    ProfileChange,
    /// A node's Raft log loses its end
    ShortenLog,
    /// A node's metadata is put back to an earlier snapshot
    RollBackDisk,
    /// Two of six nodes get SIGKILL at once
    KillTwo,
}

/// The part of the system that a fault hits. Faults begin in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum FaultLayer {
    /// The members of the cluster and its profile.
    Topology,
    /// A wall clock.
    Clock,
    /// The links between nodes.
    Network,
    /// A process and its disks.
    Machine,
}

/// The faults of one run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RunPlan {
    /// The faults in the order in which they begin.
    pub faults: Vec<FaultKind>,
    /// The seed of all other choices of the run.
    pub seed: u64,
}

/// Returns the endless runs of a series. Each fault in turn is the main fault of a run, and others
/// overlap it.
pub fn runs(seed: u64, faults: &[FaultKind]) -> impl Iterator<Item = RunPlan> {
    let mut random = StdRng::seed_from_u64(seed);
    let mut leading = faults.to_vec();
    leading.shuffle(&mut random);
    leading.into_iter().cycle().map(move |first| {
        let mut chosen = vec![first];
        for (layer, probability) in [
            (FaultLayer::Topology, 0.05),
            (FaultLayer::Clock, 0.1),
            (FaultLayer::Network, 0.3),
            (FaultLayer::Machine, 0.4),
        ] {
            // A join is only ever a run's main fault, never an extra one. Joins must be rare,
            // because each enlarges the cluster permanently.
            let fits = |fault: &&FaultKind| fault.layer() == layer && **fault != FaultKind::Join;
            let candidates: Vec<FaultKind> = faults.iter().filter(fits).copied().collect();
            if layer != first.layer() && random.random_bool(probability) {
                chosen.extend(candidates.choose(&mut random));
            }
        }
        chosen.sort_by_key(|fault| fault.layer());
        RunPlan { faults: chosen, seed: random.random() }
    })
}

impl FaultKind {
    /// Returns the layer that this fault hits.
    pub fn layer(self) -> FaultLayer {
        match self {
            Self::Drain | Self::Join | Self::ProfileChange => FaultLayer::Topology,
            Self::ClockJump => FaultLayer::Clock,
            Self::Partition
            | Self::PartialPartition
            | Self::OneWayPartition
            | Self::SlowLink
            | Self::LossyLink => FaultLayer::Network,
            Self::Kill
            | Self::Pause
            | Self::PowerCut
            | Self::PowerCutAll
            | Self::FullDisk
            | Self::FsyncError
            | Self::FlipSegment
            | Self::FlipLog
            | Self::FlipRocksdb
            | Self::ShortenLog
            | Self::RollBackDisk
            | Self::KillTwo
            | Self::WipeDisk => FaultLayer::Machine,
        }
    }
}

impl fmt::Display for FaultKind {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.to_possible_value().expect("no fault is hidden").get_name())
    }
}
