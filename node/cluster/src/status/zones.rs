//! Works out whether people keep reading and writing while any one zone is down.
//!
//! Invariant: a zone can fail now only if the scan is complete, no queued chunk may depend on one
//! zone, and the working voters of every group survive it.

use std::collections::BTreeSet;

use skep_chunks::cluster_map::{ClusterMap, PoolMap};
use skep_chunks::measurements::Measurements;
use skep_metadata::wire::meta::v1::GroupTotals;
use skep_placement::cluster_view::{Device, DeviceState};
use skep_placement::ids::PoolId;
use skep_placement::pool_layout::{Scheme, ZONES_MIN, named_zones};
use skep_ports::tolerance::ZoneMargin;
use skep_ports::{ClusterStatus, Warning};
use skep_raft::wire::raft::v1::ReplicaStatus;

use super::margin::spare_domains;
use super::stop_check::reliable_voters;

/// Sets `zone_can_fail` in a cluster with several named zones.
pub(super) fn add_to(status: &mut ClusterStatus, map: &ClusterMap, replicas: &[ReplicaStatus]) {
    let zones = named_zones(&map.view).len();
    if zones < 2 {
        return;
    }
    let is_active =
        |it: &Device| status.devices.iter().any(|row| row.id == it.id.0 && row.state == "active");
    let mut healthy = zones >= ZONES_MIN;
    let mut now = status.full_redundancy && status.repair_queue == status.harmless_chunks;
    let mut too_wide = Vec::new();
    for (id, pool) in map.used_pools() {
        let survives = pool.scheme.survives_zone(&map.view);
        healthy &= survives && takes_uploads(map, pool.scheme, |_device| true);
        now &= takes_uploads(map, pool.scheme, is_active);
        if zones >= ZONES_MIN
            && !survives
            && !pool.automatic
            && pool.scheme.protected(&map.view).is_none()
        {
            too_wide.push(Warning::profile_needs_zone(id, pool.scheme));
        }
    }
    for group in &status.groups {
        let reliable = reliable_voters(group.id, replicas);
        healthy &= spare_domains(status, group, "zone", |_node| true) > Some(0);
        now &= spare_domains(status, group, "zone", |node| reliable.contains(&node)) > Some(0);
    }
    status.warnings.extend(too_wide);
    status.zone_can_fail = Some(ZoneMargin { now: now && healthy, healthy });
}

/// Returns true unless a chunk of a pool may still have to move in order to survive a zone. Once a
/// device is out, repairs exceed the limit on purpose, and unreadable chunks are counted exactly.
pub(super) fn has_safe_chunks(
    map: &ClusterMap,
    id: PoolId,
    pool: &PoolMap,
    measured: &Measurements,
) -> bool {
    let is_safe = |totals: &GroupTotals| {
        map.is_scanned(totals)
            && totals.repair_queue == totals.damaged_chunks + totals.harmless_chunks
    };
    let mut own = map.datasources.iter().filter(|(_, datasource)| datasource.pool == id);
    pool.scheme.survives_zone(&map.view)
        && (map.view.devices().any(|device| device.state == DeviceState::Out)
            || own.all(|(id, _)| measured.totals.get(id).is_some_and(is_safe)))
}

/// Returns true if enough failure domains take uploads, whichever zone is down.
fn takes_uploads(map: &ClusterMap, scheme: Scheme, works: impl Fn(&Device) -> bool) -> bool {
    let working = map.view.members().filter(|device| works(device));
    let domains: BTreeSet<_> =
        working.map(|device| (&device.zone, device.domain(scheme.profile.domain))).collect();
    let outside = |zone: &String| domains.iter().filter(|(other, _)| *other != zone).count();
    let least = domains.iter().map(|(zone, _)| outside(zone)).min();
    least >= Some(scheme.profile.code.domains_min().into())
}
