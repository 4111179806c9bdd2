//! Computes how much fits onto devices of unequal sizes.
//!
//! A failure domain takes one shard of a chunk, and a zone at most m. So if each shard position
//! holds x bytes in all, a domain can use at most x of its room, and a zone at most m times x. The
//! largest x for which those amounts add up to k+m times x is the *depth* of the cluster.

use std::collections::BTreeMap;

use super::scheme::Scheme;
use crate::cluster_view::{ClusterView, Device, Domain};
use crate::ids::{DeviceId, NodeId};

/// Room is called unusable only if it is more than one in this many bytes.
const UNUSABLE_PARTS: u128 = 20;

/// The bytes of files that still fit.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Room {
    /// All that uploads can store. Once some domains are full, they go on with a smaller k, and
    /// in the end without the limit per zone.
    pub file_bytes: u64,
    /// The part of that which gets the whole scheme.
    pub scheme_file_bytes: u64,
    /// The hardware that fills up first, while other hardware has room left. It is empty if the
    /// scheme can use nearly all room.
    pub bottlenecks: Vec<Bottleneck>,
}

/// Hardware that must grow for a pool to gain room.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Bottleneck {
    /// A device, if the pool spreads over devices.
    Device(DeviceId),
    /// Any disk of this node would help.
    Node(NodeId),
    /// Any node of this zone would help.
    Zone(String),
}

/// Returns the room of a pool, given the bytes that each device can still take.
pub fn room(view: &ClusterView, scheme: Scheme, free_bytes: impl Fn(&Device) -> u64) -> Room {
    let serving = view.devices().filter(|device| device.state.keeps_places());
    let mut left = Capacities::of(serving, scheme, free_bytes);
    let bottlenecks = left.bottlenecks(scheme);
    let scheme_file_bytes = left.fill(scheme);
    let unlimited = Scheme::from(scheme.profile).with_each_k().filter(|_| scheme.protects_zones);
    let fallbacks = scheme.with_each_k().skip(1).chain(unlimited);
    let more: u128 = fallbacks.map(|fallback| left.fill(fallback)).sum();
    Room {
        file_bytes: saturated(scheme_file_bytes + more),
        scheme_file_bytes: saturated(scheme_file_bytes),
        bottlenecks,
    }
}

/// Returns the bytes of shards that the devices in service can hold, if one failure domain may
/// take at most `domain_bytes_max` of them.
pub fn placeable_bytes(
    view: &ClusterView,
    scheme: Scheme,
    domain_bytes_max: u64,
    capacity_bytes: impl Fn(&Device) -> u64,
) -> u64 {
    let serving = view.devices().filter(|device| device.state.keeps_places());
    let depth = u128::from(domain_bytes_max);
    saturated(Capacities::of(serving, scheme, capacity_bytes).usable(scheme, depth).at(depth))
}

fn saturated(bytes: u128) -> u64 {
    u64::try_from(bytes).unwrap_or(u64::MAX)
}

/// The room of each failure domain, by zone.
#[derive(Clone, Debug)]
pub(super) struct Capacities<'a>(BTreeMap<&'a str, BTreeMap<Domain<'a>, u128>>);

/// The usable room near one depth, as a linear function of the depth.
#[derive(Clone, Copy, Debug, Default)]
struct UsableRoom {
    /// The room of the domains that are used up.
    fixed: u128,
    /// The number of shard positions that the other domains fill.
    positions: u128,
}

impl UsableRoom {
    fn at(self, depth: u128) -> u128 {
        self.fixed + self.positions * depth
    }
}

impl<'a> Capacities<'a> {
    pub(super) fn of(
        devices: impl Iterator<Item = &'a Device>,
        scheme: Scheme,
        size: impl Fn(&Device) -> u64,
    ) -> Self {
        let mut zones = BTreeMap::<&str, BTreeMap<_, u128>>::new();
        for device in devices {
            let zone = zones.entry(&device.zone).or_default();
            *zone.entry(device.domain(scheme.profile.domain)).or_default() +=
                u128::from(size(device));
        }
        Self(zones)
    }

    /// Returns the most that each shard position can hold. The usable room is a concave function
    /// of the depth, so Newton's method reaches it from above in a few steps.
    pub(super) fn depth(&self, scheme: Scheme) -> u128 {
        let shards = u128::from(scheme.profile.code.total());
        let mut depth = self.total() / shards;
        loop {
            let usable = self.usable(scheme, depth);
            if usable.at(depth) >= shards * depth {
                return depth;
            }
            depth = usable.fixed / (shards - usable.positions);
        }
    }

    pub(super) fn bottlenecks(&self, scheme: Scheme) -> Vec<Bottleneck> {
        let mut left = self.clone();
        left.fill(scheme);
        if left.total() * UNUSABLE_PARTS <= self.total() {
            return Vec::new();
        }
        let most = left.0.values().flat_map(BTreeMap::values).copied().max().unwrap_or(0);
        // A zone that could hold its m shards at a greater depth needs no disk, not even in a node
        // that is full.
        let deeper = self.depth(scheme) * (UNUSABLE_PARTS + 1) / UNUSABLE_PARTS + 1;
        let is_short = |zone: &str| {
            let rooms = self.0.get(zone).into_iter().flat_map(BTreeMap::values);
            let usable: u128 = rooms.map(|room| deeper.min(*room)).sum();
            scheme.zone_shards_max().is_none_or(|shards| usable < u128::from(shards) * deeper)
        };
        let mut bottlenecks = Vec::new();
        for (zone, domains) in left.0.iter().filter(|(zone, _)| is_short(zone)) {
            let used_up = domains.iter().filter(|(_, room)| **room * UNUSABLE_PARTS < most);
            if scheme.protects_zones && used_up.clone().count() == domains.len() {
                bottlenecks.push(Bottleneck::Zone((*zone).to_owned()));
                continue;
            }
            bottlenecks.extend(used_up.map(|(domain, _)| match *domain {
                Domain::Device(id) => Bottleneck::Device(id),
                Domain::Node(id) => Bottleneck::Node(id),
                Domain::Zone(name) => Bottleneck::Zone(name.to_owned()),
            }));
        }
        bottlenecks.sort_unstable();
        bottlenecks
    }

    /// Takes all the room that a scheme can use, and returns the bytes of files in it.
    fn fill(&mut self, scheme: Scheme) -> u128 {
        let depth = self.depth(scheme);
        for domains in self.0.values_mut().filter(|_| depth > 0) {
            let usable: u128 = domains.values().map(|room| depth.min(*room)).sum();
            let allowed = scheme.zone_shards_max().map(|shards| u128::from(shards) * depth);
            let part =
                allowed.map_or(WHOLE, |allowed| (allowed * WHOLE / usable.max(1)).min(WHOLE));
            for room in domains.values_mut() {
                *room -= (depth.min(*room) * part).div_ceil(WHOLE);
            }
        }
        depth * u128::from(scheme.profile.code.data())
    }

    fn usable(&self, scheme: Scheme, depth: u128) -> UsableRoom {
        let mut sum = UsableRoom::default();
        for domains in self.0.values() {
            let mut zone = UsableRoom {
                fixed: domains.values().filter(|room| **room < depth).sum(),
                positions: domains.values().filter(|room| **room >= depth).count() as u128,
            };
            if let Some(positions) = scheme.zone_shards_max().map(u128::from)
                && zone.at(depth) >= positions * depth
            {
                zone = UsableRoom { fixed: 0, positions };
            }
            sum.fixed += zone.fixed;
            sum.positions += zone.positions;
        }
        sum
    }

    fn total(&self) -> u128 {
        self.0.values().flat_map(BTreeMap::values).sum()
    }
}

/// The fixed-point value of 1 in a fraction.
const WHOLE: u128 = 1 << 32;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::zoned;

    /// Returns the room in GiB, to the nearest.
    fn room_of(zones: &[&[u32]], profile: &str, protects_zones: bool) -> Room {
        let scheme = Scheme { profile: profile.parse().unwrap(), protects_zones };
        let room = room(&zoned(zones), scheme, |device| u64::from(device.weight) << 30);
        let gib = |bytes: u64| (bytes + (1 << 29)) >> 30;
        Room {
            file_bytes: gib(room.file_bytes),
            scheme_file_bytes: gib(room.scheme_file_bytes),
            ..room
        }
    }

    #[test]
    fn a_large_node_does_not_hide_that_the_others_fill_up() {
        let small = |nodes: u64| (1..=nodes).map(NodeId).map(Bottleneck::Node).collect::<Vec<_>>();
        for (sizes, profile, file_bytes, scheme_file_bytes, bottlenecks) in [
            (&[60, 60, 60][..], "2+1", 120, 120, small(0)),
            (&[64, 64, 64, 640], "2+1", 192, 192, small(3)),
            (&[64, 64, 64, 320, 320, 320], "4+2", 512, 256, small(3)),
            (&[0, 0, 1_000], "2+1", 0, 0, small(2)),
            (&[10, 1_000], "1+0", 1_010, 1_010, small(0)),
        ] {
            let expected = Room { file_bytes, scheme_file_bytes, bottlenecks };
            assert_eq!(room_of(&[sizes], profile, false), expected, "{sizes:?}");
        }
    }

    #[test]
    fn the_smallest_of_three_zones_limits_a_protected_pool() {
        let zones: [&[u32]; 3] = [&[200, 200, 200], &[200, 200, 200], &[100, 100, 100]];
        let protected = room_of(&zones, "4+2", true);
        assert_eq!((protected.scheme_file_bytes, protected.file_bytes), (600, 900));
        assert_eq!(protected.bottlenecks, [Bottleneck::Zone("z3".to_owned())]);
        assert_eq!(room_of(&zones, "4+2", false).file_bytes, 1_000);
        let beside_large = room_of(&[&[400], &[10, 3_200], &[400]], "2+1", true).bottlenecks;
        assert_eq!(beside_large, ["z1", "z3"].map(|zone| Bottleneck::Zone(zone.to_owned())));
    }
}
