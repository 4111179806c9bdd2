//! Maps placement groups to devices: preference lists and device sets.
//!
//! Weighted rendezvous hashing ranks the devices, and each failure domain is ranked by its best
//! device. A preference list takes the best device of each domain, then the second best, and so on,
//! with draining devices last. Its first k+m devices are therefore in different domains, if enough
//! domains exist.
//!
//! The state machine creates pools with [`initial_map`], so old logs replay only while it and
//! [`ideal_set`] stay as they are. [`crate::pool_layout`] levels those sets afterwards.
//!
//! Invariants: a device that stays in a set keeps its position. When one device is added, removed
//! or reweighted, positions in sets move only to or from that device, which is the least possible
//! movement.

use std::collections::{BTreeMap, BTreeSet};

use crate::chunk::PgCount;
use crate::cluster_view::{ClusterView, Device, Domain};
use crate::ids::{DeviceId, Epoch, PgId, PoolId};
use crate::profile::{Code, FailureDomain, Profile};
use crate::rendezvous::{Score, hash_numbers, score};

/// Returns all devices that have a weight and are not gone, best first for this placement group.
pub fn preference_list(view: &ClusterView, group: PgId, domain: FailureDomain) -> Vec<DeviceId> {
    let candidates = || view.devices().filter(|device| device.weight > 0);
    let placed = candidates().filter(|device| device.state.keeps_places());
    let drained =
        candidates().filter(|device| !device.state.keeps_places() && device.state.is_readable());
    let mut list = ranked(view, placed, group, domain);
    list.extend(ranked(view, drained, group, domain));
    list
}

fn ranked<'a>(
    view: &ClusterView,
    devices: impl Iterator<Item = &'a Device>,
    group: PgId,
    domain: FailureDomain,
) -> Vec<DeviceId> {
    let mut domains: BTreeMap<Domain<'a>, Vec<(Score, DeviceId)>> = BTreeMap::new();
    for device in devices {
        let name = [group.pool.0, u64::from(group.index), SALT, view.ranked_as(device.id).0];
        let score = score(hash_numbers(&name), u64::from(device.weight));
        domains.entry(device.domain(domain)).or_default().push((score, device.id));
    }
    let mut order: Vec<_> = domains.into_values().collect();
    order.iter_mut().for_each(|members| members.sort_unstable());
    order.sort_unstable();
    let rounds = order.iter().map(Vec::len).max().unwrap_or(0);
    (0..rounds)
        .flat_map(|round| order.iter().filter_map(move |members| members.get(round)))
        .map(|(_, id)| *id)
        .collect()
}

/// An arbitrary input of every hash. Changing it would move nearly all data.
const SALT: u64 = 3;

/// Returns the ideal set of a placement group: the best device of each of the first k+m domains.
/// The set is shorter if there are fewer domains.
pub fn ideal_set(view: &ClusterView, group: PgId, profile: Profile) -> Vec<DeviceId> {
    let mut used = BTreeSet::new();
    preference_list(view, group, profile.domain)
        .into_iter()
        .filter(|id| view.state(*id).keeps_places())
        .filter(|id| view.domain_of(*id, profile.domain).is_some_and(|domain| used.insert(domain)))
        .take(usize::from(profile.code.total()))
        .collect()
}

/// Returns the ideal set, ordered so that devices from `current` keep their positions.
///
/// New devices replace departing ones, preferably in the same domain. A departing device without a
/// replacement stays, so that no other device has to shift.
pub fn next_set(
    view: &ClusterView,
    group: PgId,
    profile: Profile,
    current: &[DeviceId],
) -> Vec<DeviceId> {
    let ideal = ideal_set(view, group, profile);
    let mut newcomers: Vec<DeviceId> =
        ideal.iter().copied().filter(|id| !current.contains(id)).collect();
    let mut set = current.to_vec();
    let leaves = |id: &DeviceId| current.contains(id) && !ideal.contains(id);
    for place in set.iter_mut().filter(|id| leaves(id)) {
        let domain = view.domain_of(*place, profile.domain);
        let same = newcomers
            .iter()
            .position(|id| domain.is_some() && view.domain_of(*id, profile.domain) == domain);
        if let Some(found) = same {
            *place = newcomers.remove(found);
        }
    }
    let mut newcomers = newcomers.into_iter();
    for place in set.iter_mut().filter(|id| leaves(id)) {
        *place = newcomers.next().unwrap_or(*place);
    }
    let room = usize::from(profile.code.total()).saturating_sub(set.len());
    set.extend(newcomers.take(room));
    set
}

/// The device set of one placement group, as the system group records it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlacementGroup {
    /// The version of the set, incremented by every change.
    pub epoch: Epoch,
    /// The devices on which the group's chunks belong.
    pub acting: Vec<DeviceId>,
    /// The set once the devices that are out or draining serve again. It is empty if that is the
    /// acting set.
    pub intended: Vec<DeviceId>,
}

impl PlacementGroup {
    /// Creates a group at its first epoch.
    pub fn new(acting: Vec<DeviceId>) -> Self {
        Self { epoch: Epoch(1), acting, intended: Vec::new() }
    }

    /// Returns the devices on which the shards of an erasure code belong, in any order. There are
    /// too few of them if the cluster has too few failure domains.
    pub fn home(&self, code: Code) -> &[DeviceId] {
        self.acting.get(..usize::from(code.total())).unwrap_or(&self.acting)
    }
}

/// The groups of a new pool, in the order of their indexes.
pub fn initial_map(view: &ClusterView, pool: PoolId, profile: Profile) -> Vec<PlacementGroup> {
    (0..PgCount::NEW_POOL.get())
        .map(|index| PlacementGroup::new(ideal_set(view, PgId { pool, index }, profile)))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::testing::ClusterBuilder;

    fn profile(text: &str) -> Profile {
        text.parse().unwrap()
    }

    #[test]
    fn preference_lists_are_frozen() {
        let view = ClusterBuilder::nodes(6).devices_per_node(2).zones(3).view();
        let list = |domain: FailureDomain| {
            let group = PgId { pool: PoolId(3), index: 77 };
            preference_list(&view, group, domain)
                .iter()
                .map(ToString::to_string)
                .collect::<Vec<_>>()
                .join(" ")
        };
        assert_eq!(list(FailureDomain::Device), "11 5 8 1 9 12 7 4 3 2 6 10");
        assert_eq!(list(FailureDomain::Node), "11 5 8 1 9 4 12 6 7 2 10 3");
        assert_eq!(list(FailureDomain::Zone), "11 8 9 5 1 4 12 7 3 6 2 10");
    }

    #[test]
    fn placement_is_balanced_and_a_new_device_takes_only_its_share() {
        let mut view = ClusterBuilder::nodes(12).view();
        let wanted = profile("4+2/node");
        let before = initial_map(&view, PoolId(1), wanted);
        let count = |map: &[PlacementGroup], id| {
            map.iter().filter(|group| group.acting.contains(&DeviceId(id))).count()
        };
        for id in 1..=12 {
            // 1,024 groups × 6 shards over 12 devices.
            assert!(count(&before, id).abs_diff(512) < 60, "device {id}: {}", count(&before, id));
        }
        let mut newcomer = view.device(DeviceId(1)).unwrap().clone();
        (newcomer.id, newcomer.node) = (DeviceId(13), crate::ids::NodeId(13));
        view.insert(newcomer);
        let mut moved = 0;
        for (index, group) in (0..).zip(&before) {
            let next = next_set(&view, PgId { pool: PoolId(1), index }, wanted, &group.acting);
            assert_eq!(next.len(), 6);
            for (old, new) in group.acting.iter().zip(&next).filter(|(old, new)| old != new) {
                assert_eq!(
                    *new,
                    DeviceId(13),
                    "group {index}: {old} was not replaced by the new device"
                );
                moved += 1;
            }
        }
        assert!(473_usize.abs_diff(moved) < 60, "{moved} of 6,144 places moved, its share is 473");
    }

    /// Returns the old and the new device of each place that differs between two views.
    fn moves(was: &ClusterView, is: &ClusterView, profile: Profile) -> Vec<(u64, u64)> {
        let mut moves = Vec::new();
        for (index, group) in (0..).zip(initial_map(was, PoolId(1), profile)) {
            let next = next_set(is, PgId { pool: PoolId(1), index }, profile, &group.acting);
            moves.extend(group.acting.iter().zip(next).map(|(old, new)| (old.0, new.0)));
        }
        moves.retain(|(old, new)| old != new);
        assert!(!moves.is_empty(), "the change has no effect");
        moves
    }

    #[test]
    fn shards_move_only_to_or_from_the_device_that_changed() {
        use crate::cluster_view::DeviceState::{Draining, Lost};
        let was = ClusterBuilder::nodes(8).devices_per_node(2).zones(4).view();
        let first = || was.device(DeviceId(1)).unwrap().clone();
        for profile in ["2+1/device", "2+1/node", "2+1/zone"].map(profile) {
            let with = |device| {
                let mut is = was.clone();
                is.insert(device);
                moves(&was, &is, profile).into_iter()
            };
            assert!(with(Device { id: DeviceId(99), ..first() }).all(|(_, new)| new == 99));
            assert!(with(Device { weight: 300, ..first() }).all(|(_, new)| new == 1));
            assert!(with(Device { weight: 30, ..first() }).all(|(old, _)| old == 1));
            assert!(with(Device { state: Draining, ..first() }).all(|(old, _)| old == 1));
            let mut is = was.clone();
            is.set_state(DeviceId(1), Lost);
            is.insert_replacement(Device { id: DeviceId(99), ..first() }, DeviceId(1));
            assert!(moves(&was, &is, profile).iter().all(|moved| *moved == (1, 99)));
        }
    }
}
