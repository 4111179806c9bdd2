//! Reports how much still fits, which hardware limits that, and the steps that room has vetoed.

use std::collections::BTreeMap;

use indicatif::HumanBytes;
use skep_chunks::cluster_map::{ClusterMap, PoolMap};
use skep_chunks::measurements::Measurements;
use skep_placement::ids::{DeviceId, NodeId, PoolId};
use skep_placement::pool_layout::{Bottleneck, PoolState, Veto, VetoReason, choose};
use skep_ports::{ClusterStatus, DeviceStatus, RoomStatus, Warning};

use crate::bottlenecks;

/// A weight is named if its device's size suggests more than this many times as much, or as little.
const WEIGHT_FACTOR_MAX: u64 = 2;
/// The number of such devices that the status names.
const WEIGHTS_NAMED_MAX: usize = 3;

/// Sets the figures of room to those of the pool that takes the least, and explains each pool.
pub(super) fn add_to(status: &mut ClusterStatus, map: &ClusterMap, measured: &Measurements) {
    for row in &mut status.devices {
        row.room_bytes = measured.devices.upload_bytes(DeviceId(row.id)).unwrap_or(0);
    }
    let rooms = map.used_pools().filter_map(|(_, pool)| {
        Some((pool.scheme, measured.devices.room(&map.view, pool.scheme)?))
    });
    if let Some((scheme, room)) = rooms.min_by_key(|(_, room)| room.file_bytes) {
        status.usable_bytes = Some(room.file_bytes);
        status.room = RoomStatus {
            capacity_bytes: measured.devices.capacity_bytes(&map.view, scheme),
            with_parity_bytes: scheme.stored_bytes(room.file_bytes),
            limited_by: (!room.bottlenecks.is_empty()).then(|| names(&room.bottlenecks, map)),
            ..RoomStatus::default()
        };
        for bottleneck in room.bottlenecks {
            match bottleneck {
                Bottleneck::Device(id) => status.room.limiting_devices.push(id.0),
                Bottleneck::Node(id) => status.room.limiting_nodes.push(id.0),
                Bottleneck::Zone(name) => status.room.limiting_zones.push(name),
            }
        }
    }
    for (id, pool) in map.used_pools() {
        let is_changing = status.pools.iter().any(|it| it.id == id.0 && it.next_profile.is_some());
        status.warnings.extend(explain(map, id, pool, measured).filter(|_| !is_changing));
    }
    status.advice.extend(odd_weights(&status.devices));
}

/// Says why a pool is weaker than its hardware allows.
fn explain(map: &ClusterMap, id: PoolId, pool: &PoolMap, sizes: &Measurements) -> Option<Warning> {
    let usage = sizes.of_pool(map, id);
    let best = choose(&map.view, PoolState { balanced: true, ..pool.state() }, &usage);
    if !pool.balanced && best.scheme.protects_more_than(pool.scheme, &map.view) {
        let fill = usage.fill(&map.view, best.scheme)?;
        let needed = HumanBytes(fill.needed_bytes);
        return Some(Warning::rebalance_needed(
            id,
            best.scheme,
            needed,
            HumanBytes(fill.capacity_bytes),
        ));
    }
    let Veto { scheme, reason, bottlenecks } = best.veto?;
    if !scheme.protects_more_than(pool.scheme, &map.view) {
        return None;
    }
    let why = match reason {
        VetoReason::Capacity { percent } => format!("only {percent} % of the room would remain"),
        VetoReason::Contents(fill) => format!(
            "the data would take {} of {}",
            HumanBytes(fill.needed_bytes),
            HumanBytes(fill.capacity_bytes)
        ),
        VetoReason::Unmeasured => return None,
    };
    let hardware =
        if bottlenecks.is_empty() { "any node".to_owned() } else { names(&bottlenecks, map) };
    Some(Warning::step_vetoed(id, scheme, why, hardware))
}

fn names(hardware: &[Bottleneck], map: &ClusterMap) -> String {
    let name = |id: NodeId| map.nodes.get(&id).map_or_else(|| id.to_string(), |it| it.name.clone());
    bottlenecks::names(hardware, name)
}

/// Names the devices whose weights do not fit their sizes. Weights have no fixed unit, so each is
/// compared with the median.
fn odd_weights(devices: &[DeviceStatus]) -> Vec<String> {
    let measured = || devices.iter().filter(|device| device.total_bytes > 0 && device.weight > 0);
    let mut units: Vec<u64> = measured().map(|it| it.total_bytes / it.weight).collect();
    units.sort_unstable();
    let Some(unit) = units.get(units.len().saturating_sub(1) / 2).copied() else {
        return Vec::new();
    };
    let odd = measured().filter_map(|DeviceStatus { id, weight, total_bytes, .. }| {
        let fitting = total_bytes.checked_div(unit)?.max(1);
        (fitting.max(*weight) > fitting.min(*weight).saturating_mul(WEIGHT_FACTOR_MAX)).then(|| {
            format!(
                "device {id} has the weight {weight}, but its disk has {}; `skep device set-weight \
                 {id} {fitting}` gives it the share of its size",
                HumanBytes(*total_bytes)
            )
        })
    });
    odd.take(WEIGHTS_NAMED_MAX).collect()
}

/// Returns the devices that share a file system, with the first of each such group first.
pub(super) fn sharing_file_systems(devices: &[DeviceStatus]) -> Vec<Vec<&DeviceStatus>> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for device in devices.iter().filter(|device| device.file_system.is_some()) {
        groups.entry((device.node, device.file_system)).or_default().push(device);
    }
    groups.into_values().filter(|group| group.len() > 1).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_disk_that_has_outgrown_its_weight_is_named() {
        let advice = |disks: &[(u64, u64)]| {
            let devices = (1..).zip(disks).map(|(id, (weight, gib))| DeviceStatus {
                id,
                weight: *weight,
                total_bytes: gib << 30,
                ..DeviceStatus::default()
            });
            odd_weights(&devices.collect::<Vec<_>>()).concat()
        };
        assert!(advice(&[(1, 1), (1, 8), (1, 1)]).contains("`skep device set-weight 2 8`"));
        assert_eq!(advice(&[(4, 4_000), (16, 16_000), (8, 9_000)]), "", "any unit will do");
        assert_eq!(advice(&[]), "");
    }
}
