//! The clusters and loads of the scaling study, in the order in which they run, and its aims.

use crate::rivals::Rival;

/// A cluster that is compared with three nodes of the same store, or with its twin.
#[derive(Clone, Copy, Debug)]
pub(super) struct ClusterShape {
    pub(super) name: &'static str,
    pub(super) nodes: u16,
    pub(super) store: ScaledStore,
    pub(super) loads: &'static [ScaleLoad],
    /// True if it has the row `costs`.
    pub(super) has_costs: bool,
    /// True if it is compared with an equal cluster of the same binary, which shows the noise.
    pub(super) is_twin: bool,
}

#[derive(Clone, Copy, Debug)]
pub(super) enum ScaledStore {
    /// Skep, with these flags of `skep dev`.
    Skep(&'static [&'static str]),
    /// Spread Skep, whose users first write while it has three nodes.
    GrownSkep,
    /// Unspread Skep, whose three busy groups are led by different nodes.
    BaseSkep,
    Rival(Rival),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ScaleLoad {
    pub(super) mix: RequestMix,
    pub(super) file_bytes: u64,
    /// The connections to each node.
    pub(super) connections: usize,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RequestMix {
    Gets,
    /// Downloads of which each gets an audit line.
    FirstGets,
    Puts,
    /// Uploads into the common workspace only.
    CommonPuts,
    /// Every other request writes a new file.
    Mixed,
    /// The same while the search index follows the writes.
    MixedIndexed,
}

const GET: ScaleLoad = ScaleLoad { mix: RequestMix::Gets, file_bytes: 2 << 10, connections: 64 };
const MIXED: ScaleLoad = ScaleLoad { mix: RequestMix::Mixed, ..GET };
const MIXED_16K: ScaleLoad = ScaleLoad { file_bytes: 16 << 10, ..MIXED };
const INDEXED: ScaleLoad = ScaleLoad { mix: RequestMix::MixedIndexed, ..GET };
const MANY_MIXED: ScaleLoad = ScaleLoad { connections: 256, ..MIXED };
const FEW_GET: ScaleLoad = ScaleLoad { connections: 8, ..GET };
const FEW_MIXED: ScaleLoad = ScaleLoad { connections: 8, ..MIXED };
const LARGE_GET: ScaleLoad = ScaleLoad { file_bytes: 4 << 20, connections: 4, ..GET };
const LARGE_PUT: ScaleLoad = ScaleLoad { mix: RequestMix::Puts, connections: 2, ..LARGE_GET };

/// The requests that the row `costs` sends one at a time.
pub(super) const SINGLE_LOADS: [ScaleLoad; 3] = [
    ScaleLoad { connections: 1, ..GET },
    ScaleLoad { mix: RequestMix::Puts, connections: 1, ..GET },
    ScaleLoad { mix: RequestMix::Puts, connections: 1, ..MIXED_16K },
];

/// First downloads displace the remembered ones, so they come last.
pub(super) const LOADS: [ScaleLoad; 10] = [
    GET,
    MIXED,
    MANY_MIXED,
    MIXED_16K,
    FEW_GET,
    FEW_MIXED,
    ScaleLoad { mix: RequestMix::CommonPuts, ..GET },
    LARGE_GET,
    LARGE_PUT,
    ScaleLoad { mix: RequestMix::FirstGets, ..GET },
];

const TWELVE: ClusterShape = ClusterShape {
    name: "12n",
    nodes: 12,
    store: ScaledStore::Skep(&["--spread"]),
    loads: &[MIXED],
    has_costs: false,
    is_twin: false,
};
const GROWN: ClusterShape = ClusterShape { store: ScaledStore::GrownSkep, ..TWELVE };

/// The plot shows the first four.
pub(super) const SHAPES: [ClusterShape; 12] = [
    ClusterShape {
        name: "12n-2+1",
        store: ScaledStore::Skep(&["--spread", "--profile", "2+1"]),
        loads: &[GET, MIXED],
        ..TWELVE
    },
    ClusterShape { loads: &LOADS, ..TWELVE },
    ClusterShape {
        name: "minio",
        store: ScaledStore::Rival(Rival::Minio),
        loads: &[FEW_GET, FEW_MIXED, LARGE_GET, LARGE_PUT],
        ..TWELVE
    },
    ClusterShape {
        name: "garage",
        store: ScaledStore::Rival(Rival::Garage),
        loads: &[GET, MIXED, LARGE_GET, LARGE_PUT],
        ..TWELVE
    },
    ClusterShape {
        name: "12n-4+2",
        store: ScaledStore::Skep(&["--spread", "--profile", "4+2"]),
        ..TWELVE
    },
    ClusterShape { name: "12n-unspread", store: ScaledStore::Skep(&[]), ..TWELVE },
    ClusterShape {
        name: "3n",
        nodes: 3,
        loads: &[GET, MIXED, MANY_MIXED],
        has_costs: true,
        ..TWELVE
    },
    ClusterShape { name: "6n", nodes: 6, ..TWELVE },
    ClusterShape { name: "24n", nodes: 24, ..TWELVE },
    // An index never stops following the writes, so its load comes last.
    ClusterShape { name: "3n-to-12n", loads: &[MIXED, INDEXED], has_costs: true, ..GROWN },
    ClusterShape {
        name: "3n-to-24n",
        nodes: 24,
        loads: &[MIXED, MANY_MIXED],
        has_costs: true,
        ..GROWN
    },
    ClusterShape { name: "twins", is_twin: true, ..GROWN },
];

/// The least multiples of three nodes' rate.
pub(super) const RATE_AIMS: [(&str, f64); 10] = [
    ("3n-to-12n/mixed/2k/c64", 2.1),
    ("3n-to-24n/mixed/2k/c64", 3.3),
    ("12n/get/2k/c64", 3.0),
    ("12n/mixed/2k/c64", 2.1),
    ("12n-4+2/mixed/2k/c64", 2.8),
    ("12n-2+1/mixed/2k/c64", 3.2),
    ("12n/mixed/16k/c64", 2.1),
    ("3n/get/2k/c64", 0.85),
    ("3n/mixed/2k/c64", 0.85),
    ("3n/mixed/2k/c256", 0.95),
];
/// The largest percentage by which equal clusters differ.
pub(super) const TWINS_AIM: (&str, f64) = ("twins/mixed/2k/c64", 5.0);
/// The largest difference between two nodes' numbers of busy replicas.
pub(super) const SPREAD_AIMS: [(&str, f64); 2] =
    [("3n-to-12n/mixed/2k/c64", 2.0), ("3n-to-24n/mixed/2k/c64", 2.0)];
/// The highest counts per request.
pub(super) const COUNT_AIMS: [(&str, &str, f64); 2] =
    [("12n/get/2k/c64", "sends", 0.5), ("24n/mixed/2k/c64", "applied", 0.25)];
/// The largest percentage of the search index on one node. In `12n`, `common-put` would skew it.
pub(super) const INDEX_AIM: (&str, f64) = ("3n-to-12n/indexed-mixed/2k/c64", 30.0);

impl ClusterShape {
    pub(super) fn row(&self, load: &ScaleLoad) -> String {
        format!("{}/{}", self.name, load.name())
    }

    pub(super) fn costs_row(&self) -> String {
        format!("{}/costs", self.name)
    }

    pub(super) fn rows(&self) -> impl Iterator<Item = String> {
        let costs = self.has_costs.then(|| self.costs_row());
        costs.into_iter().chain(self.loads.iter().map(|load| self.row(load)))
    }
}

impl ScaleLoad {
    pub(super) fn name(&self) -> String {
        let mix = match self.mix {
            RequestMix::Gets => "get",
            RequestMix::FirstGets => "first-get",
            RequestMix::Puts => "put",
            RequestMix::CommonPuts => "common-put",
            RequestMix::Mixed => "mixed",
            RequestMix::MixedIndexed => "indexed-mixed",
        };
        match self.file_bytes >> 20 {
            0 => format!("{mix}/{}k/c{}", self.file_bytes >> 10, self.connections),
            mebibytes => format!("{mix}/{mebibytes}m/c{}", self.connections),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{COUNT_AIMS, INDEX_AIM, RATE_AIMS, SPREAD_AIMS, TWINS_AIM};

    #[test]
    fn every_aim_has_a_row() {
        let rows = crate::scale::row_names(false);
        let counts = COUNT_AIMS.map(|(row, _count, aim)| (row, aim));
        for (name, _aim) in
            [&RATE_AIMS[..], &SPREAD_AIMS, &counts, &[INDEX_AIM, TWINS_AIM]].concat()
        {
            assert!(rows.iter().any(|row| row == name), "{name}");
        }
    }
}
