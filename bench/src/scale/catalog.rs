//! The clusters and loads of the scaling study, in the order in which they run, and its aims.

use crate::rivals::Rival;

/// A cluster that is compared with three nodes of the same store.
#[derive(Clone, Copy, Debug)]
pub(super) struct ClusterShape {
    pub(super) name: &'static str,
    pub(super) nodes: u16,
    pub(super) store: ScaledStore,
    pub(super) loads: &'static [ScaleLoad],
}

#[derive(Clone, Copy, Debug)]
pub(super) enum ScaledStore {
    /// Skep, with these flags of `skep dev`.
    Skep(&'static [&'static str]),
    /// Spread Skep, whose users first write while it has three nodes.
    GrownSkep,
    /// The same, but it is spread only after it has grown, and its homes are then moved.
    MovedSkep,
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

pub(super) const GET: ScaleLoad =
    ScaleLoad { mix: RequestMix::Gets, file_bytes: 2 << 10, connections: 64 };
pub(super) const MIXED: ScaleLoad = ScaleLoad { mix: RequestMix::Mixed, ..GET };
const MIXED_16K: ScaleLoad = ScaleLoad { file_bytes: 16 << 10, ..MIXED };
pub(super) const INDEXED: ScaleLoad = ScaleLoad { mix: RequestMix::MixedIndexed, ..GET };
const FEW_GET: ScaleLoad = ScaleLoad { connections: 8, ..GET };
const FEW_MIXED: ScaleLoad = ScaleLoad { connections: 8, ..MIXED };
const LARGE_GET: ScaleLoad = ScaleLoad { file_bytes: 4 << 20, connections: 4, ..GET };
const LARGE_PUT: ScaleLoad = ScaleLoad { mix: RequestMix::Puts, connections: 2, ..LARGE_GET };

/// First downloads displace the remembered ones, and an index never stops, so they come last.
pub(super) const LOADS: [ScaleLoad; 10] = [
    GET,
    MIXED,
    MIXED_16K,
    FEW_GET,
    FEW_MIXED,
    ScaleLoad { mix: RequestMix::CommonPuts, ..GET },
    LARGE_GET,
    LARGE_PUT,
    ScaleLoad { mix: RequestMix::FirstGets, ..GET },
    INDEXED,
];

const TWELVE: ClusterShape = ClusterShape {
    name: "12n",
    nodes: 12,
    store: ScaledStore::Skep(&["--spread"]),
    loads: &[GET, MIXED, INDEXED],
};

/// The plot shows the first four.
pub(super) const SHAPES: [ClusterShape; 10] = [
    ClusterShape {
        name: "12n-2+1",
        store: ScaledStore::Skep(&["--spread", "--profile", "2+1"]),
        loads: &[GET, MIXED, MIXED_16K],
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
        loads: &[MIXED],
        ..TWELVE
    },
    ClusterShape {
        name: "12n-unspread",
        store: ScaledStore::Skep(&[]),
        loads: &[GET, MIXED],
        ..TWELVE
    },
    ClusterShape { name: "3n", nodes: 3, ..TWELVE },
    ClusterShape { name: "6n", nodes: 6, ..TWELVE },
    ClusterShape { name: "3n-to-12n", store: ScaledStore::GrownSkep, ..TWELVE },
    ClusterShape { name: "12n-moved", store: ScaledStore::MovedSkep, loads: &[MIXED], ..TWELVE },
];

/// The least multiples of three nodes' rate.
pub(super) const RATE_AIMS: [(&str, f64); 7] = [
    ("12n/get/2k/c64", 3.0),
    ("12n/mixed/2k/c64", 2.5),
    ("12n-4+2/mixed/2k/c64", 2.8),
    ("12n-2+1/mixed/2k/c64", 3.2),
    ("12n/mixed/16k/c64", 2.1),
    ("3n/get/2k/c64", 0.85),
    ("3n/mixed/2k/c64", 0.85),
];
/// The least part that a cluster with moved homes reaches of one that was spread from the start.
pub(super) const MOVED_AIM: RowShareAim =
    RowShareAim { row: "12n-moved/mixed/2k/c64", base: "12n/mixed/2k/c64", share: 0.9 };
/// The most sends per request.
pub(super) const SEND_AIMS: [(&str, f64); 2] =
    [("12n/get/2k/c64", 0.5), ("12n/mixed/16k/c64", 6.0)];
/// The largest percentage of the search index on one node. In `12n`, `common-put` would skew it.
pub(super) const INDEX_AIM: (&str, f64) = ("3n-to-12n/indexed-mixed/2k/c64", 30.0);

/// An aim for one row's gain as a part of another's.
pub(super) struct RowShareAim {
    pub(super) row: &'static str,
    pub(super) base: &'static str,
    pub(super) share: f64,
}

impl ClusterShape {
    pub(super) fn row(&self, load: &ScaleLoad) -> String {
        format!("{}/{}", self.name, load.name())
    }

    pub(super) fn rows(&self) -> impl Iterator<Item = String> {
        self.loads.iter().map(|load| self.row(load))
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
    #[test]
    fn every_aim_has_a_row() {
        let rows = crate::scale::row_names(false);
        for (name, _aim) in
            super::RATE_AIMS.into_iter().chain(super::SEND_AIMS).chain([super::INDEX_AIM])
        {
            assert!(rows.iter().any(|row| row == name), "{name}");
        }
        assert!(rows.iter().any(|row| row == super::MOVED_AIM.row));
    }
}
