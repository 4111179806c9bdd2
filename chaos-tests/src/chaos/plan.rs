//! Chooses the faults of each run from a seed, without I/O.
//!
//! Invariant: a run has at most one fault of each layer. It therefore destroys the data of at most
//! one node, which is what Skep promises to survive.

use std::fmt;

use clap::ValueEnum;
use rand::rngs::StdRng;
use rand::seq::{IndexedRandom, SliceRandom};
use rand::{RngExt, SeedableRng};
use serde::{Deserialize, Serialize};

/// The runs that are judged while their fault lasts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum LivenessRuns {
    /// Every run, with only the faults of a single node
    All,
    /// The runs of gray failures, and half of the others in which a single node is faulty
    Some,
    /// No run
    None,
}

/// A fault that the runner can inject.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, ValueEnum, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Fault {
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
    /// A firewall drops the calls to a leader, whose own calls still work
    ClosedPort,
    /// Every write to the disk of a node's data folder hangs
    HungDisk,
    /// Each of a node's syncs takes about a second
    SlowSync,
    /// A node restarts while the first of its two name servers is silent
    SilentNameServer,
    /// A returning node needs half a minute for each snapshot, while clients write
    SlowSnapshot,
    /// The network drops the large packets of the calls to a node
    WrongMtu,
    /// Every write to the disk of a node's device hangs
    HungDevice,
    /// A node dies for good, and an empty one takes its name
    ReplaceNode,
    /// A node restarts without its device's index, which takes minutes to rebuild
    LostIndex,
    /// The datasource gets another versioning policy during a surge of writes
    PolicyChange,
    /// A node misses more than the log holds, and returns over a slow link
    LongAbsence,
    /// All nodes of a zone lose power at once
    ZonePowerCut,
    /// A zone exchanges no packet with the others
    ZonePartition,
    /// A node with one small disk joins a zone
    SmallJoin,
    /// A node gets another disk
    AddDisk,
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

/// The faults of one run, and how it is judged.
#[derive(Debug, PartialEq, Eq)]
pub struct ScheduledRun {
    /// The faults in the order in which they begin. A liveness run has exactly one.
    pub faults: Vec<Fault>,
    /// The seed of all other choices of the run.
    pub(super) seed: u64,
    pub(super) judges_liveness: bool,
}

/// Returns the endless runs of a series. Each fault in turn is the main fault of a run, and others
/// may overlap it.
pub fn schedule(
    seed: u64,
    faults: Vec<Fault>,
    liveness: LivenessRuns,
) -> impl Iterator<Item = ScheduledRun> {
    let mut random = StdRng::seed_from_u64(seed);
    let mut leading = faults.clone();
    leading.shuffle(&mut random);
    // Even a short series on a lived-in cluster or on racks meets the faults that it is made for.
    leading.sort_by_key(|fault| !fault.is_lived_in() && !fault.needs_racks());
    leading.into_iter().cycle().map(move |first| {
        let mut chosen = vec![first];
        if liveness == LivenessRuns::All
            || first.is_gray()
            || first.is_lived_in()
            || first.hits_zone()
        {
            let judges_liveness = liveness != LivenessRuns::None;
            return ScheduledRun { faults: chosen, seed: random.random(), judges_liveness };
        }
        if first.needs_racks() {
            // While shards move to new hardware, a zone's loss may cause an outage, but no harm.
            let of_zones: Vec<Fault> = faults.iter().copied().filter(|it| it.hits_zone()).collect();
            if random.random() {
                chosen.extend(of_zones.choose(&mut random));
            }
            return ScheduledRun { faults: chosen, seed: random.random(), judges_liveness: false };
        }
        for (layer, probability) in [
            (FaultLayer::Topology, 0.05),
            (FaultLayer::Clock, 0.1),
            (FaultLayer::Network, 0.3),
            (FaultLayer::Machine, 0.4),
        ] {
            let fits = |fault: &&Fault| fault.layer() == layer && fault.can_be_extra();
            let candidates: Vec<Fault> = faults.iter().filter(fits).copied().collect();
            if layer != first.layer() && random.random_bool(probability) {
                chosen.extend(candidates.choose(&mut random));
            }
        }
        chosen.sort_by_key(|fault| fault.layer());
        let seed: u64 = random.random();
        let is_single = chosen.len() == 1 && first.hits_one_node();
        let judges_liveness = liveness == LivenessRuns::Some && is_single && seed.is_multiple_of(2);
        ScheduledRun { faults: chosen, seed, judges_liveness }
    })
}

impl Fault {
    /// Returns the layer that this fault hits.
    pub fn layer(self) -> FaultLayer {
        match self {
            Self::Drain | Self::Join | Self::ProfileChange | Self::SmallJoin | Self::AddDisk => {
                FaultLayer::Topology
            }
            Self::ClockJump => FaultLayer::Clock,
            Self::Partition
            | Self::PartialPartition
            | Self::OneWayPartition
            | Self::SlowLink
            | Self::LossyLink
            | Self::ClosedPort
            | Self::SilentNameServer
            | Self::WrongMtu
            | Self::ZonePartition => FaultLayer::Network,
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
            | Self::WipeDisk
            | Self::HungDisk
            | Self::HungDevice
            | Self::SlowSync
            | Self::SlowSnapshot
            | Self::ReplaceNode
            | Self::LostIndex
            | Self::PolicyChange
            | Self::LongAbsence
            | Self::ZonePowerCut => FaultLayer::Machine,
        }
    }

    /// Returns true for a gray failure: the node is running, but only half works.
    pub(super) fn is_gray(self) -> bool {
        matches!(
            self,
            Self::ClosedPort
                | Self::SilentNameServer
                | Self::WrongMtu
                | Self::HungDisk
                | Self::HungDevice
                | Self::SlowSync
                | Self::SlowSnapshot
        )
    }

    /// Returns true for an event that is harmless unless the cluster is large or full.
    pub(super) fn is_lived_in(self) -> bool {
        matches!(self, Self::ReplaceNode | Self::LostIndex | Self::PolicyChange | Self::LongAbsence)
    }

    pub(super) fn needs_racks(self) -> bool {
        self.hits_zone() || matches!(self, Self::SmallJoin | Self::AddDisk)
    }

    pub(super) fn hits_zone(self) -> bool {
        matches!(self, Self::ZonePowerCut | Self::ZonePartition)
    }

    /// Returns true if this makes at most one node faulty.
    pub(super) fn hits_one_node(self) -> bool {
        self.layer() != FaultLayer::Topology
            && !self.hits_zone()
            && !matches!(self, Self::KillTwo | Self::PartialPartition | Self::PowerCutAll)
    }

    /// Returns true if this may overlap a run's main fault. Joins must be rare, because each
    /// enlarges the cluster permanently. The others take effect only if the other nodes work.
    fn can_be_extra(self) -> bool {
        !self.is_lived_in()
            && !self.needs_racks()
            && !matches!(self, Self::Join | Self::SilentNameServer | Self::SlowSnapshot)
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.to_possible_value().expect("no fault is hidden").get_name())
    }
}
