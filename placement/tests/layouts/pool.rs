//! A pool on simulated hardware, and the measurements of its layout.

use std::collections::{BTreeMap, BTreeSet};

use skep_placement::choose::{DeviceFailure, PlacementRequest, WritePlan};
use skep_placement::cluster_view::{ClusterView, Device};
use skep_placement::ids::{DeviceId, InstanceId, PgId, PoolId};
use skep_placement::invariants::{check_domains, survives_zone};
use skep_placement::placement_map::{PlacementGroup, initial_map, preference_list};
use skep_placement::pool_layout::{Contents, PoolState, Usage, choose, next_sets, room};

use super::optimum::{self, serving};

pub(crate) const POOL: PoolId = PoolId(1);
const SETS: f64 = 1_024.0;
/// The chunks of each placement group in a full cluster.
const CHUNKS_PER_SET: f64 = 60.0;

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Pool {
    pub(crate) view: ClusterView,
    pub(crate) state: PoolState,
    pub(crate) groups: Vec<PlacementGroup>,
}

impl Pool {
    /// Creates a pool as the state machine does, and lays it out.
    pub(crate) fn new(view: ClusterView, balanced: bool) -> Self {
        let profile = view.auto_profile();
        let state = PoolState { scheme: profile.into(), automatic: true, balanced };
        Self { groups: initial_map(&view, POOL, profile), view, state }.after(|_| {})
    }

    /// Returns the pool once it has followed a change of the hardware.
    pub(crate) fn after(&self, change: impl FnOnce(&mut ClusterView)) -> Self {
        let mut view = self.view.clone();
        change(&mut view);
        let usage = Usage { contents: Some(Contents::default()), ..Usage::default() };
        let scheme = choose(&view, self.state, &usage).scheme;
        let groups = next_sets(&view, POOL, self.state, scheme, &self.groups);
        Self { view, state: PoolState { scheme, ..self.state }, groups }
    }

    pub(crate) fn assert_valid_and_at_rest(&self) {
        let scheme = self.state.scheme;
        for PlacementGroup { acting, .. } in &self.groups {
            assert_eq!(acting.len(), usize::from(scheme.profile.code.total()), "a set is short");
            check_domains(&self.view, scheme.profile.domain, acting).unwrap();
        }
        assert!(!scheme.protects_zones || self.survives_zone(), "a set needs one zone");
        assert!(self.after(|_| {}) == *self, "the layout changes without a cause");
    }

    /// Returns true if shards and whole copies survive the loss of any zone.
    pub(crate) fn survives_zone(&self) -> bool {
        let code = self.state.scheme.profile.code;
        self.groups.iter().all(|group| {
            [code, code.whole_copies()]
                .iter()
                .all(|it| survives_zone(&self.view, *it, group.home(*it)))
        })
    }

    /// Returns the largest ratio of a device's places to its share, among shares of 64 or more.
    pub(crate) fn fullest(&self) -> f64 {
        let mut places = BTreeMap::<DeviceId, f64>::new();
        for device in self.groups.iter().flat_map(|group| &group.acting) {
            *places.entry(*device).or_default() += 1.0;
        }
        let large = self.shares().into_iter().filter(|(_, share)| *share >= 64.0);
        large.map(|(id, share)| places.get(&id).unwrap_or(&0.0) / share).fold(0.0, f64::max)
    }

    /// Returns the devices that each set has gained since `before`.
    pub(crate) fn gains(&self, before: &Self) -> Vec<DeviceId> {
        let pairs = self.groups.iter().zip(&before.groups);
        let gained =
            pairs.flat_map(|(is, was)| is.acting.iter().filter(|id| !was.acting.contains(id)));
        gained.copied().collect()
    }

    /// Returns the places for whole copies that have another device than `before`, divided by
    /// the least that gives every device as many of them as it has now.
    pub(crate) fn moved_copies(&self, before: &Self) -> f64 {
        let code = self.state.scheme.profile.code.whole_copies();
        let mut changes = BTreeMap::<DeviceId, f64>::new();
        let mut moved = 0.0;
        for (is, was) in self.groups.iter().zip(&before.groups) {
            let (is, was) = (is.home(code), was.home(code));
            moved += is.iter().filter(|id| !was.contains(id)).count() as f64;
            is.iter().for_each(|id| *changes.entry(*id).or_default() += 1.0);
            was.iter().for_each(|id| *changes.entry(*id).or_default() -= 1.0);
        }
        moved / changes.values().map(|change| change.max(0.0)).sum::<f64>().max(1.0)
    }

    /// Returns the places that must move for every device to get its new share.
    pub(crate) fn least_gains(&self, before: &Self) -> f64 {
        let had = before.shares();
        let gain = |(id, share): (DeviceId, f64)| (share - had.get(&id).unwrap_or(&0.0)).max(0.0);
        self.shares().into_iter().map(gain).sum()
    }

    /// Uploads chunks until one no longer gets the whole scheme. Returns their number, divided by
    /// the optimum.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "small counts")]
    pub(crate) fn usable_room(&self) -> f64 {
        let Self { view, state: PoolState { scheme, .. }, groups } = self;
        let by_weight = optimum::chunks(view, *scheme, |device| device.weight.into());
        let size = |it: &Device| (f64::from(it.weight) * SETS * CHUNKS_PER_SET / by_weight).ceil();
        let best = optimum::chunks(view, *scheme, size);
        let predicted = room(view, *scheme, |device| size(device) as u64).scheme_file_bytes;
        let predicted = predicted as f64 / f64::from(scheme.profile.code.data());
        assert!((predicted - best).abs() <= 1.001, "{predicted} are predicted, {best} is best");
        let mut left: BTreeMap<_, _> = serving(view).map(|it| (it.id, size(it) as u64)).collect();
        let mut failures = BTreeMap::new();
        let mut preferences = BTreeMap::new();
        let mut stored = 0.0;
        for (index, group) in (0..).zip(groups).cycle() {
            let mut devices = group.acting.clone();
            if devices.iter().any(|device| failures.contains_key(device)) {
                let preference = preferences.entry(index).or_insert_with(|| {
                    preference_list(view, PgId { pool: POOL, index }, scheme.profile.domain)
                });
                let request = PlacementRequest {
                    scheme: *scheme,
                    length: 1 << 20,
                    degraded_to_devices: false,
                    group,
                    preference,
                    view,
                    failures: &failures,
                };
                devices = WritePlan::begin(&request, InstanceId::default()).0.placed().devices;
            }
            let code = scheme.profile.code;
            let is_safe = !scheme.protects_zones || survives_zone(view, code, &devices);
            if devices.iter().collect::<BTreeSet<_>>().len() < code.total().into() || !is_safe {
                break;
            }
            for device in devices {
                let shards = left.get_mut(&device).unwrap();
                *shards -= 1;
                failures.extend((*shards == 0).then_some((device, DeviceFailure::Full)));
            }
            stored += 1.0;
        }
        stored / best
    }

    fn shares(&self) -> BTreeMap<DeviceId, f64> {
        optimum::shares(&self.view, self.state.scheme, SETS)
    }
}
