//! Estimates the room that the data needs after a change, and whether repairs may take that much.
//! Total free space is not enough to tell, because a failure domain takes one shard of a chunk.
//!
//! Invariant: when in doubt, the data fits, because an operator cannot override a refusal. So a
//! device without a report counts as large enough, and a silent datasource as empty.

use std::collections::{BTreeMap, BTreeSet};

use skep_metadata::wire::meta::v1::GroupTotals;
use skep_placement::cluster_view::{ClusterView, Device};
use skep_placement::ids::DeviceId;
use skep_placement::profile::{Code, Profile};

use super::size;
use crate::chunk_rpc::wire::FillLimit;
use crate::device_store::Fullness;

/// A datasource before and after a change.
#[derive(Debug)]
pub(super) struct ProfileChange {
    pub(super) old: Profile,
    pub(super) new: Profile,
    /// The counters, or `None` if the datasource does not answer.
    pub(super) totals: Option<GroupTotals>,
}

/// The state of the cluster once all data has followed a change.
#[derive(Debug)]
pub(super) struct Forecast {
    pools: BTreeMap<Profile, PoolDemand>,
    /// The bytes that the devices may hold, if every device and datasource has answered.
    capacity_bytes: Option<u64>,
    lacking_bytes: u64,
    lacking_bytes_before: u64,
}

/// The shards of the datasources with one profile.
#[derive(Clone, Copy, Debug, Default)]
struct PoolDemand {
    /// The erasure code that the failure domains allow, if they allow any.
    code: Option<Code>,
    total_bytes: u64,
    /// The most that one failure domain can take of them.
    domain_bytes_max: u64,
}

impl Forecast {
    pub(super) fn new(
        before: &ClusterView,
        after: &ClusterView,
        changes: &[ProfileChange],
        fullness: &BTreeMap<DeviceId, Fullness>,
    ) -> Self {
        let pools_before = demands(before, changes, |change| change.old);
        let pools = demands(after, changes, |change| change.new);
        let grows = changes.iter().any(|change| change.grows(pools[&change.new]));
        let limit = if grows { FillLimit::FourFifths } else { FillLimit::NearlyFull };
        let capacity = |device: &Device| {
            fullness.get(&device.id).map_or(u64::MAX, |fullness| fullness.capacity(limit))
        };
        let total = serving(after).map(capacity).fold(0, u64::saturating_add);
        let is_known = total < u64::MAX && changes.iter().all(|change| change.totals.is_some());
        Self {
            capacity_bytes: is_known.then_some(total),
            lacking_bytes: shortage(after, &pools, capacity),
            lacking_bytes_before: shortage(before, &pools_before, capacity),
            pools,
        }
    }

    /// Returns true if the change leaves the cluster short of room, or shorter than it is.
    pub(super) fn is_worse(&self) -> bool {
        self.lacking_bytes > self.lacking_bytes_before
    }

    /// Returns true if room is short, or a profile has too few failure domains for any write.
    pub(super) fn has_warning(&self) -> bool {
        self.lacking_bytes > 0 || self.pools.values().any(|pool| pool.code.is_none())
    }

    pub(super) fn refusal(&self) -> String {
        format!(
            "{}; the failure domains that must take it lack {}, so first add a device or delete \
             files",
            self.need(),
            size(self.lacking_bytes)
        )
    }

    pub(super) fn description(&self) -> String {
        let mut text = self.need();
        for (profile, pool) in &self.pools {
            text += &match pool.code {
                Some(code) if code == profile.code => continue,
                Some(code) => {
                    format!("; data of {profile} is stored as {code} until more hardware joins")
                }
                None => format!("; uploads with {profile} fail until more hardware joins"),
            };
        }
        if self.lacking_bytes > 0 {
            text += &format!(
                "; warning: {} do not fit, so some files lack redundancy until you add room",
                size(self.lacking_bytes)
            );
        }
        text
    }

    fn need(&self) -> String {
        let profiles: Vec<_> = self.pools.keys().map(Profile::to_string).collect();
        let profiles = profiles.join(" & ");
        let needed = size(self.pools.values().map(|pool| pool.total_bytes).sum());
        match self.capacity_bytes.map(size) {
            Some(capacity) => format!(
                "with the profile {profiles}, the data needs {needed} of the {capacity} that \
                 repairs may fill"
            ),
            None => format!("with the profile {profiles}, the data needs {needed} or more"),
        }
    }
}

impl ProfileChange {
    /// Returns true if the datasource takes more room in its new pool than with its old profile.
    fn grows(&self, pool: PoolDemand) -> bool {
        pool.code.is_some_and(|code| self.stored_bytes(code) > self.stored_bytes(self.old.code))
    }

    fn stored_bytes(&self, code: Code) -> u64 {
        self.bytes_in(code.total(), code)
    }

    /// Returns the most bytes of shards that a number of failure domains can take.
    fn bytes_in(&self, domains: u8, code: Code) -> u64 {
        let Some(totals) = &self.totals else { return 0 };
        // With k = 1, the counters do not tell large chunks from small ones, which stay copies.
        let coded = if self.old.code.data() == 1 { totals.chunk_bytes } else { totals.coded_bytes };
        let copied = totals.chunk_bytes.saturating_sub(coded);
        coded * u64::from(code.total().min(domains)) / u64::from(code.data())
            + copied * u64::from(code.domains_min().min(domains))
    }
}

/// Describes the data under its whole profiles, once one more node has joined.
pub(super) fn successor_share(after: &ClusterView, changes: &[ProfileChange]) -> String {
    let nodes: BTreeSet<_> = serving(after).map(|device| device.node).collect();
    let total: u64 = changes.iter().map(|change| change.stored_bytes(change.new.code)).sum();
    let share = size(total / (nodes.len() as u64 + 1));
    format!("; with the successor, the data needs {}, or {share} for each node", size(total))
}

fn demands(
    view: &ClusterView,
    changes: &[ProfileChange],
    profile_of: impl Fn(&ProfileChange) -> Profile,
) -> BTreeMap<Profile, PoolDemand> {
    let mut pools = BTreeMap::<Profile, PoolDemand>::new();
    for change in changes {
        let profile = profile_of(change);
        let domains: BTreeSet<_> = serving(view).map(|it| it.domain(profile.domain)).collect();
        let pool = pools.entry(profile).or_default();
        pool.code = profile.code.shrunk_to(domains.len());
        let code = pool.code.unwrap_or(profile.code);
        pool.total_bytes += change.bytes_in(u8::try_from(domains.len()).unwrap_or(u8::MAX), code);
        // One more byte makes up for the rounding.
        pool.domain_bytes_max += change.bytes_in(1, code) + 1;
    }
    pools
}

/// Returns the bytes of shards without room: those of one pool by itself, or of all together.
fn shortage(
    view: &ClusterView,
    pools: &BTreeMap<Profile, PoolDemand>,
    capacity: impl Fn(&Device) -> u64,
) -> u64 {
    let alone = pools.iter().map(|(profile, pool)| {
        let mut domains = BTreeMap::<_, u64>::new();
        for device in serving(view) {
            let bytes = domains.entry(device.domain(profile.domain)).or_default();
            *bytes = bytes.saturating_add(capacity(device)).min(pool.domain_bytes_max);
        }
        pool.total_bytes.saturating_sub(domains.values().sum())
    });
    let needed: u64 = pools.values().map(|pool| pool.total_bytes).sum();
    let together = serving(view).map(&capacity).fold(needed, u64::saturating_sub);
    alone.fold(together, u64::max)
}

fn serving(view: &ClusterView) -> impl Iterator<Item = &Device> {
    view.devices().filter(|device| device.state.keeps_places())
}

#[cfg(test)]
mod tests {
    use skep_placement::cluster_view::DeviceState;
    use skep_placement::testing::ClusterBuilder;

    use super::*;
    use crate::chunk_rpc::wire::DeviceUsage;

    /// Returns the forecast for nodes with disks of these sizes, of which the first one leaves.
    fn without_first(sizes_gib: &[u64], [old, new]: [&str; 2], data_gib: u64) -> Forecast {
        let before = ClusterBuilder::nodes(sizes_gib.len() as u64).view();
        let mut after = before.clone();
        after.set_state(DeviceId(1), DeviceState::Lost);
        let empty = sizes_gib.iter().map(|gib| gib << 30).map(|total_bytes| {
            let usage = DeviceUsage { total_bytes, free_bytes: total_bytes, ..Default::default() };
            Fullness::reported(&usage).unwrap()
        });
        let bytes = data_gib << 30;
        let totals = GroupTotals { chunk_bytes: bytes, coded_bytes: bytes, ..Default::default() };
        let [old, new] = [old, new].map(|text| text.parse::<Profile>().unwrap());
        let change = ProfileChange { old, new, totals: Some(totals) };
        Forecast::new(&before, &after, &[change], &(1..).map(DeviceId).zip(empty).collect())
    }

    #[test]
    fn the_data_must_fit_within_the_limits_of_repairs() {
        for (sizes, profiles, most) in [
            (vec![100, 100, 100], ["2+1", "1+1"], 80),
            (vec![100, 100, 100], ["2+1", "2+1"], 80),
            (vec![100, 100], ["1+1", "1+0"], 94),
            (vec![100; 4], ["2+1", "2+1"], 189),
            (vec![100; 6], ["4+2", "2+1"], 316),
            (vec![999, 60, 999, 999], ["2+1", "2+1"], 113),
            (vec![999, 60, 999, 999, 40], ["2+1", "2+1"], 189),
        ] {
            assert_eq!(without_first(&sizes, profiles, most).lacking_bytes, 0, "{sizes:?}");
            assert!(without_first(&sizes, profiles, most + 1).lacking_bytes > 0, "{sizes:?}");
        }
    }

    #[test]
    fn a_forecast_names_the_profile_and_its_room() {
        let forecast = without_first(&[100; 3], ["2+1", "2+1"], 120);
        assert!(forecast.is_worse());
        assert_eq!(
            forecast.description(),
            "with the profile 2+1/node, the data needs 240.00 GiB of the 160.00 GiB that repairs \
             may fill; data of 2+1/node is stored as 1+1 until more hardware joins; warning: \
             80.00 GiB do not fit, so some files lack redundancy until you add room"
        );
        assert!(without_first(&[100; 2], ["1+1", "1+1"], 1).has_warning());
    }
}
