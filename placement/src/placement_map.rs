//! Maps placement groups to devices: preference lists, device sets, epochs and moves between sets.
//!
//! A preference list contains every device that is not lost. Weighted rendezvous hashing ranks the
//! domains (by the total weight of their devices) and the devices within each domain. The list
//! takes the best device of each domain, then the second best, and so on, with draining devices
//! last. Its first k+m devices are therefore in different domains, if enough domains exist.
//!
//! Invariants: no two devices of a set share a domain; a device that stays in a set keeps its
//! position; epochs only increase.

use std::collections::{BTreeMap, BTreeSet};

use crate::chunk::PgCount;
use crate::cluster_view::{ClusterView, Device, Domain};
use crate::ids::{DeviceId, Epoch, PgId, PoolId};
use crate::limits::PAST_SETS_MAX;
use crate::profile::{FailureDomain, Profile};
use crate::rendezvous::{Score, hash_numbers, number_of_name, score};

/// Returns all devices that have a weight and are not lost, best first for this placement group.
pub fn preference_list(view: &ClusterView, group: PgId, domain: FailureDomain) -> Vec<DeviceId> {
    let candidates = || view.devices().filter(|device| device.weight > 0);
    let placed = candidates().filter(|device| device.state.keeps_places());
    let drained =
        candidates().filter(|device| !device.state.keeps_places() && device.state.is_readable());
    let mut list = ranked(placed, group, domain);
    list.extend(ranked(drained, group, domain));
    list
}

fn ranked<'a>(
    devices: impl Iterator<Item = &'a Device>,
    group: PgId,
    domain: FailureDomain,
) -> Vec<DeviceId> {
    let mut domains: BTreeMap<Domain<'a>, (u64, Vec<(Score, DeviceId)>)> = BTreeMap::new();
    for device in devices {
        let weight = u64::from(device.weight);
        let (total, members) = domains.entry(device.domain(domain)).or_default();
        *total += weight;
        members.push((score(candidate_hash(group, DEVICE, device.id.0), weight), device.id));
    }
    let mut order: Vec<(Score, Vec<(Score, DeviceId)>)> = Vec::with_capacity(domains.len());
    for (name, (weight, mut members)) in domains {
        members.sort_unstable();
        order.push((score(domain_hash(group, name), weight), members));
    }
    order.sort_unstable();
    let rounds = order.iter().map(|(_, members)| members.len()).max().unwrap_or(0);
    (0..rounds)
        .flat_map(|round| order.iter().filter_map(move |(_, members)| members.get(round)))
        .map(|(_, id)| *id)
        .collect()
}

const DEVICE: u64 = 1;
const DOMAIN_DEVICE: u64 = 2;
const DOMAIN_NODE: u64 = 3;
const DOMAIN_ZONE: u64 = 4;

fn candidate_hash(group: PgId, kind: u64, number: u64) -> u64 {
    hash_numbers(&[group.pool.0, u64::from(group.index), kind, number])
}

fn domain_hash(group: PgId, domain: Domain<'_>) -> u64 {
    match domain {
        Domain::Device(id) => candidate_hash(group, DOMAIN_DEVICE, id.0),
        Domain::Node(id) => candidate_hash(group, DOMAIN_NODE, id.0),
        Domain::Zone(name) => candidate_hash(group, DOMAIN_ZONE, number_of_name(name)),
    }
}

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

/// The device sets of one placement group, as the system group records them. The position in a set
/// is the shard index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PlacementGroup {
    /// The version of the sets, incremented by every change.
    pub epoch: Epoch,
    /// The last clean set.
    pub acting: Vec<DeviceId>,
    /// The set that the group is moving to. New writes go only there.
    pub target: Option<Vec<DeviceId>>,
    /// The targets of moves that were superseded before they finished, oldest first.
    pub past: Vec<Vec<DeviceId>>,
}

impl PlacementGroup {
    /// Creates a group at its first epoch.
    pub fn new(acting: Vec<DeviceId>) -> Self {
        Self { epoch: Epoch(1), acting, target: None, past: Vec::new() }
    }

    /// The set that new writes go to.
    pub fn write_set(&self) -> &[DeviceId] {
        self.target.as_deref().unwrap_or(&self.acting)
    }

    /// Returns true if the group has a single set and is not moving.
    pub fn is_clean(&self) -> bool {
        self.target.is_none() && self.past.is_empty()
    }

    /// Returns the last clean set and all later ones. A move must fence and list each of them.
    pub fn sets(&self) -> impl Iterator<Item = &[DeviceId]> {
        let first = std::iter::once(self.acting.as_slice());
        first.chain(self.past.iter().map(Vec::as_slice)).chain(self.target.as_deref())
    }

    /// Starts a move to `target`. A move in progress is superseded, and its target becomes a past
    /// set.
    ///
    /// # Errors
    /// [`MoveRefused`] if `target` is empty or already the write set, or if too many moves have
    /// been superseded.
    pub fn begin_move(&self, target: Vec<DeviceId>) -> Result<Self, MoveRefused> {
        if target.is_empty() {
            return Err(MoveRefused::Empty);
        }
        if target == self.write_set() {
            return Err(MoveRefused::AlreadyThere);
        }
        if self.past.len() >= PAST_SETS_MAX {
            return Err(MoveRefused::TooManyPastSets);
        }
        let mut past = self.past.clone();
        past.extend(self.target.clone());
        Ok(Self {
            epoch: Epoch(self.epoch.0 + 1),
            acting: self.acting.clone(),
            target: Some(target),
            past,
        })
    }

    /// Completes the move: the target becomes the acting set, and past sets are dropped. Call this
    /// only when every past set is done (see [`set_is_done`]) and copied.
    #[must_use]
    pub fn finish_move(&self) -> Self {
        let acting = self.write_set().to_vec();
        Self { epoch: Epoch(self.epoch.0 + 1), acting, target: None, past: Vec::new() }
    }
}

/// The progress of one device of a set during a move.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FenceState {
    /// The device has not responded.
    #[default]
    Silent,
    /// The device has durably recorded that it rejects older epochs.
    Fenced,
    /// The mover has listed the device's shards after fencing it.
    Listed,
    /// The device was declared lost and is not waited for.
    Lost,
}

/// Returns true if no write from an older epoch can still be acknowledged at home on this set.
///
/// `devices` is in set order. For each code that the pool uses, n−w+1 of that code's n devices must
/// be fenced.
pub fn set_is_closed(profile: Profile, devices: &[FenceState]) -> bool {
    enough(profile, devices, |state| match state {
        FenceState::Fenced | FenceState::Listed => true,
        FenceState::Silent | FenceState::Lost => false,
    })
}

/// Returns true if the mover has seen every instance that was acknowledged at home on this set.
/// This is like [`set_is_closed`], but counts only devices that were listed *after* their fence.
///
/// Lost devices are not waited for if all other devices have been listed.
pub fn set_is_done(profile: Profile, devices: &[FenceState]) -> bool {
    enough(profile, devices, |state| state == FenceState::Listed)
}

fn enough(profile: Profile, devices: &[FenceState], counts: impl Fn(FenceState) -> bool) -> bool {
    let every_other = devices.iter().all(|state| *state == FenceState::Lost || counts(*state));
    // Whole copies use only the first 1+m devices, so fencing the others does not stop them.
    every_other
        || [profile.code, profile.code.whole_copies()].into_iter().all(|code| {
            let counted = devices
                .iter()
                .take(usize::from(code.total()))
                .filter(|state| counts(**state))
                .count();
            counted >= usize::from(code.fence_quorum())
        })
}

/// The groups of a new pool, in the order of their indexes.
pub fn initial_map(view: &ClusterView, pool: PoolId, profile: Profile) -> Vec<PlacementGroup> {
    (0..PgCount::NEW_POOL.get())
        .map(|index| PlacementGroup::new(ideal_set(view, PgId { pool, index }, profile)))
        .collect()
}

/// The groups of a pool that is doubled: group i becomes 2i and 2i+1, on the same devices and at
/// the same epoch.
pub fn doubled(map: &[PlacementGroup]) -> Vec<PlacementGroup> {
    map.iter().flat_map(|group| [group.clone(), group.clone()]).collect()
}

/// The reason why a move cannot start.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum MoveRefused {
    /// The target set is empty.
    #[error("a placement group cannot move to an empty set")]
    Empty,
    /// The target is already the write set.
    #[error("the placement group is already on this set or moving to it")]
    AlreadyThere,
    /// Too many moves were superseded. Wait for the current one to finish.
    #[error(
        "more than {PAST_SETS_MAX} moves of this placement group were superseded; the current \
         move must finish first"
    )]
    TooManyPastSets,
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
        assert_eq!(list(FailureDomain::Device), "3 11 9 1 2 10 8 12 6 7 5 4");
        assert_eq!(list(FailureDomain::Node), "10 1 7 6 3 11 9 2 8 5 4 12");
        assert_eq!(list(FailureDomain::Zone), "1 11 3 2 6 10 7 12 4 8 5 9");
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

    #[test]
    fn fences_count_by_position_for_each_code() {
        use FenceState::{Fenced, Listed, Lost, Silent};
        let wanted = profile("4+2/node");
        // Any two fences close 4+2, but whole copies need two among the first three devices.
        assert!(!set_is_closed(wanted, &[Silent, Silent, Silent, Silent, Fenced, Fenced]));
        assert!(!set_is_closed(wanted, &[Fenced, Silent, Silent, Silent, Fenced, Fenced]));
        assert!(set_is_closed(wanted, &[Fenced, Silent, Fenced, Silent, Silent, Silent]));
        // A fenced device does not count until it is listed.
        assert!(!set_is_done(wanted, &[Fenced, Silent, Listed, Silent, Silent, Silent]));
        assert!(set_is_done(wanted, &[Listed, Silent, Listed, Silent, Silent, Silent]));
        // A silent device does not count. Lost devices are skipped once all others are listed.
        assert!(!set_is_done(wanted, &[Lost, Lost, Listed, Listed, Silent, Listed]));
        assert!(set_is_done(wanted, &[Lost, Lost, Listed, Listed, Listed, Listed]));
        // At m = 1 a single fence stops every write at home.
        assert!(set_is_closed(profile("2+1/node"), &[Silent, Fenced, Silent]));
        assert!(!set_is_closed(profile("2+1/node"), &[Silent, Silent, Fenced]));
    }

    #[test]
    fn superseded_moves_are_limited() {
        let mut group = PlacementGroup::new(vec![DeviceId(1)]);
        assert_eq!(group.begin_move(Vec::new()), Err(MoveRefused::Empty));
        for device in 2..20 {
            match group.begin_move(vec![DeviceId(device)]) {
                Ok(moved) => group = moved,
                Err(fault) => {
                    assert_eq!(fault, MoveRefused::TooManyPastSets);
                    assert_eq!(group.sets().count(), PAST_SETS_MAX + 2);
                    return;
                }
            }
        }
        panic!("no limit");
    }
}
