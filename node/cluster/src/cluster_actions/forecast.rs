//! Estimates the room that the data needs after a change, and whether repairs may take that much.
//! Total free space is not enough to tell, because a failure domain takes one shard of a chunk,
//! and a protected zone at most m.
//!
//! Invariant: when in doubt, the data fits, because an operator cannot override a refusal. So a
//! device without a report counts as large enough, and a silent datasource as empty.

use std::collections::{BTreeMap, BTreeSet};

use skep_chunks::chunk_rpc::wire::FillLimit;
use skep_devices::device_store::Fullness;
use skep_metadata::wire::meta::v1::GroupTotals;
use skep_placement::cluster_view::{ClusterView, Device};
use skep_placement::ids::DeviceId;
use skep_placement::pool_layout::{Bottleneck, Scheme, Veto, VetoReason, placeable_bytes, room};
use skep_placement::profile::{Code, Profile};

use super::size;

/// A datasource before and after a change.
#[derive(Debug)]
pub(super) struct SchemeChange {
    pub(super) old: Scheme,
    pub(super) new: Scheme,
    /// A stronger scheme that room rules out after the change.
    pub(super) veto: Option<Veto>,
    /// The counters, or `None` if the datasource does not answer.
    pub(super) totals: Option<GroupTotals>,
}

/// The state of the cluster once all data has followed a change.
#[derive(Debug)]
pub(super) struct Forecast {
    pools: BTreeMap<Scheme, PoolDemand>,
    /// The bytes that the devices may hold, if every device and datasource has answered.
    capacity_bytes: Option<u64>,
    lacking_bytes: u64,
    lacking_bytes_before: u64,
    /// The hardware that must grow for the data to fit.
    bottlenecks: Vec<Bottleneck>,
    zones: ZoneProtection,
    /// The erasure codes that change, before and after.
    recoded: BTreeSet<(Code, Code)>,
    vetoes: BTreeMap<Scheme, Veto>,
}

/// The effect of a change on whether files survive the loss of a zone.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum ZoneProtection {
    Unchanged,
    Begins,
    Ends,
}

/// The shards of the datasources with one scheme.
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
        changes: &[SchemeChange],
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
        let tightest = pools.iter().max_by_key(|(it, pool)| pool.shortage(after, **it, capacity));
        let limited = tightest.filter(|_| total < u64::MAX);
        let codes = changes.iter().map(|it| (it.old.profile.code, it.new.profile.code));
        let vetoes = changes.iter().filter_map(|change| change.veto.clone());
        Self {
            bottlenecks: limited.map_or_else(Vec::new, |(scheme, pool)| {
                room(after, pool.attainable(after, *scheme), capacity).bottlenecks
            }),
            zones: ZoneProtection::of(before, after, changes),
            recoded: codes.filter(|(old, new)| old != new).collect(),
            vetoes: vetoes.map(|veto| (veto.scheme, veto)).collect(),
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

    /// Returns true if room is short, the protection of zones ends, or a profile has too few
    /// failure domains for any write.
    pub(super) fn has_warning(&self) -> bool {
        self.lacking_bytes > 0
            || self.zones == ZoneProtection::Ends
            || self.pools.values().any(|pool| pool.code.is_none())
    }

    pub(super) fn refusal(&self, names: impl Fn(&[Bottleneck]) -> String) -> String {
        format!(
            "{}; the failure domains that must take it lack {}, so first add a device or delete \
             files{}",
            self.need(),
            size(self.lacking_bytes),
            limit_text(&self.bottlenecks, names)
        )
    }

    pub(super) fn description(&self, names: impl Fn(&[Bottleneck]) -> String) -> String {
        let mut text = self.need();
        for (Scheme { profile, .. }, pool) in &self.pools {
            text += &match pool.code {
                Some(code) if code == profile.code => continue,
                Some(code) => {
                    format!("; data of {profile} is stored as {code} until more hardware joins")
                }
                None => format!("; uploads with {profile} fail until more hardware joins"),
            };
        }
        for (old, new) in &self.recoded {
            text += &format!("; all data of {old} is encoded again as {new}");
            if new.parity() < old.parity() {
                text += ", which survives fewer failures";
            }
        }
        text += match self.zones {
            ZoneProtection::Unchanged => "",
            ZoneProtection::Begins => "; the files then survive the loss of a zone",
            ZoneProtection::Ends => "; warning: files no longer survive the loss of a zone",
        };
        for Veto { scheme, reason, bottlenecks } in self.vetoes.values() {
            text += &match reason {
                VetoReason::Unmeasured => format!("; {scheme} may follow once everything answers"),
                VetoReason::Capacity { .. } | VetoReason::Contents(_) => {
                    format!(
                        "; {scheme} would leave too little room{}",
                        limit_text(bottlenecks, &names)
                    )
                }
            };
        }
        if self.lacking_bytes > 0 {
            text += &format!(
                "; warning: {} do not fit, so some files lack redundancy until you add room",
                size(self.lacking_bytes)
            );
            text += &limit_text(&self.bottlenecks, &names);
        }
        text
    }

    fn need(&self) -> String {
        let profiles: Vec<_> = self.pools.keys().map(Scheme::to_string).collect();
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

fn limit_text(bottlenecks: &[Bottleneck], names: impl Fn(&[Bottleneck]) -> String) -> String {
    match bottlenecks {
        [] => String::new(),
        hardware => format!("; the room is limited by {}", names(hardware)),
    }
}

impl ZoneProtection {
    fn of(before: &ClusterView, after: &ClusterView, changes: &[SchemeChange]) -> Self {
        let survives = |scheme: Scheme, view: &ClusterView| {
            let zones: BTreeSet<_> = view.members().map(|device| &device.zone).collect();
            zones.len() > 1 && scheme.survives_zone(view)
        };
        let was = |change: &SchemeChange| survives(change.old, before);
        let is = |change: &SchemeChange| survives(change.new, after);
        if changes.iter().any(|change| was(change) && !is(change)) {
            Self::Ends
        } else if changes.iter().all(is) && !changes.iter().all(was) {
            Self::Begins
        } else {
            Self::Unchanged
        }
    }
}

impl PoolDemand {
    /// Returns the bytes of shards without room, if the pool had the devices to itself.
    fn shortage(
        self,
        view: &ClusterView,
        scheme: Scheme,
        capacity: impl Fn(&Device) -> u64,
    ) -> u64 {
        let scheme = self.attainable(view, scheme);
        self.total_bytes.saturating_sub(placeable_bytes(
            view,
            scheme,
            self.domain_bytes_max,
            capacity,
        ))
    }

    /// Returns the scheme that repairs can reach. They give up a limit per zone that the zones in
    /// service cannot meet.
    fn attainable(self, view: &ClusterView, scheme: Scheme) -> Scheme {
        let code = self.code.unwrap_or(scheme.profile.code);
        let places = placeable_bytes(view, scheme, 1, |_device| 1);
        Scheme {
            profile: Profile { code, ..scheme.profile },
            protects_zones: scheme.protects_zones && places >= u64::from(code.total()),
        }
    }
}

impl SchemeChange {
    /// Returns true if the datasource takes more room in its new pool than with its old profile.
    fn grows(&self, pool: PoolDemand) -> bool {
        pool.code
            .is_some_and(|code| self.stored_bytes(code) > self.stored_bytes(self.old.profile.code))
    }

    fn stored_bytes(&self, code: Code) -> u64 {
        self.bytes_in(code.total(), code)
    }

    /// Returns the most bytes of shards that a number of failure domains can take.
    fn bytes_in(&self, domains: u8, code: Code) -> u64 {
        let Some(totals) = &self.totals else { return 0 };
        // With k = 1, the counters do not tell large chunks from small ones, which stay copies.
        let coded =
            if self.old.profile.code.data() == 1 { totals.chunk_bytes } else { totals.coded_bytes };
        let copied = totals.chunk_bytes.saturating_sub(coded);
        coded * u64::from(code.total().min(domains)) / u64::from(code.data())
            + copied * u64::from(code.domains_min().min(domains))
    }
}

/// Describes the data under its whole profiles, once one more node has joined.
pub(super) fn successor_share(after: &ClusterView, changes: &[SchemeChange]) -> String {
    let nodes: BTreeSet<_> = serving(after).map(|device| device.node).collect();
    let total: u64 =
        changes.iter().map(|change| change.stored_bytes(change.new.profile.code)).sum();
    let share = size(total / (nodes.len() as u64 + 1));
    format!("; with the successor, the data needs {}, or {share} for each node", size(total))
}

fn demands(
    view: &ClusterView,
    changes: &[SchemeChange],
    scheme_of: impl Fn(&SchemeChange) -> Scheme,
) -> BTreeMap<Scheme, PoolDemand> {
    let mut pools = BTreeMap::<Scheme, PoolDemand>::new();
    for change in changes {
        let scheme @ Scheme { profile, .. } = scheme_of(change);
        let domains: BTreeSet<_> = serving(view).map(|it| it.domain(profile.domain)).collect();
        let pool = pools.entry(scheme).or_default();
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
    pools: &BTreeMap<Scheme, PoolDemand>,
    capacity: impl Fn(&Device) -> u64,
) -> u64 {
    let alone = pools.iter().map(|(scheme, pool)| pool.shortage(view, *scheme, &capacity));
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
    use skep_chunks::chunk_rpc::wire::DeviceUsage;

    /// Returns the forecast for nodes with disks of these sizes, of which the first one leaves.
    fn without_first(sizes_gib: &[u64], profiles: [&str; 2], data_gib: u64) -> Forecast {
        let schemes = profiles.map(|text| text.parse::<Profile>().unwrap().into());
        in_zones(1, sizes_gib, schemes, data_gib)
    }

    /// Does the same for nodes that are assigned to the zones in turn.
    fn in_zones(zones: u64, sizes_gib: &[u64], [old, new]: [Scheme; 2], data_gib: u64) -> Forecast {
        let before = ClusterBuilder::nodes(sizes_gib.len() as u64).zones(zones).view();
        let mut after = before.clone();
        after.set_state(DeviceId(1), DeviceState::Lost);
        let empty = sizes_gib.iter().map(|gib| gib << 30).map(|total_bytes| {
            let usage = DeviceUsage { total_bytes, free_bytes: total_bytes, ..Default::default() };
            Fullness::reported(&usage).unwrap()
        });
        let bytes = data_gib << 30;
        let totals = GroupTotals { chunk_bytes: bytes, coded_bytes: bytes, ..Default::default() };
        let change = SchemeChange { old, new, veto: None, totals: Some(totals) };
        Forecast::new(&before, &after, &[change], &(1..).map(DeviceId).zip(empty).collect())
    }

    fn names(hardware: &[Bottleneck]) -> String {
        crate::bottlenecks::names(hardware, |id| format!("n{id}"))
    }

    #[test]
    fn a_forecast_obeys_the_limit_per_zone_and_tells_when_it_changes() {
        let open = Scheme::from("4+2".parse::<Profile>().unwrap());
        let protected = Scheme { protects_zones: true, ..open };
        let forecast = |schemes, data_gib| in_zones(3, &[100; 9], schemes, data_gib);
        assert!(!forecast([protected; 2], 379).has_warning());
        assert!(!forecast([open; 2], 400).has_warning());
        let short = forecast([protected; 2], 400);
        assert!(short.is_worse());
        assert!(short.refusal(names).ends_with("; the room is limited by zone z1"));
        assert!(forecast([open, protected], 1).description(names).contains("then survive"));
        let ended = forecast([protected, open], 1);
        assert!(ended.has_warning() && ended.description(names).contains("no longer survive"));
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
            forecast.description(names),
            "with the profile 2+1/node, the data needs 240.00 GiB of the 160.00 GiB that repairs \
             may fill; data of 2+1/node is stored as 1+1 until more hardware joins; warning: \
             80.00 GiB do not fit, so some files lack redundancy until you add room"
        );
        assert!(without_first(&[100; 2], ["1+1", "1+1"], 1).has_warning());
    }
}
