//! The best that any layout can do. It shares no code or method with the crate: it uses floating
//! point, bisection and progressive filling.

use std::collections::BTreeMap;

use skep_placement::cluster_view::{ClusterView, Device};
use skep_placement::ids::{DeviceId, NodeId};
use skep_placement::pool_layout::Scheme;

pub(crate) fn serving(view: &ClusterView) -> impl Iterator<Item = &Device> {
    view.devices().filter(|device| device.state.keeps_places())
}

fn zone_max(scheme: Scheme) -> f64 {
    let code = scheme.profile.code;
    f64::from(if scheme.protects_zones { code.parity() } else { code.total() })
}

/// Returns the most chunks that fit, if a device takes this many shards.
pub(crate) fn chunks(view: &ClusterView, scheme: Scheme, shards: impl Fn(&Device) -> f64) -> f64 {
    let mut zones = BTreeMap::<&str, BTreeMap<NodeId, f64>>::new();
    for device in serving(view) {
        *zones.entry(&device.zone).or_default().entry(device.node).or_default() += shards(device);
    }
    let (mut fit, mut too_many) = (0.0, serving(view).map(shards).sum::<f64>());
    for _ in 0..100 {
        let chunks = f64::midpoint(fit, too_many);
        let of_zone = |nodes: &BTreeMap<NodeId, f64>| {
            nodes.values().map(|room| room.min(chunks)).sum::<f64>().min(zone_max(scheme) * chunks)
        };
        let needed = chunks * f64::from(scheme.profile.code.total());
        if zones.values().map(of_zone).sum::<f64>() >= needed * (1.0 - 1e-12) {
            fit = chunks;
        } else {
            too_many = chunks;
        }
    }
    fit
}

/// Returns each device's fair number of places. All devices fill at the rate of their weights, and
/// a node or a zone stops when it is in every set as often as it may be.
pub(crate) fn shares(view: &ClusterView, scheme: Scheme, sets: f64) -> BTreeMap<DeviceId, f64> {
    let mut shares: BTreeMap<_, _> = serving(view).map(|device| (device.id, 0.0)).collect();
    let mut filling: Vec<_> = serving(view).collect();
    while !filling.is_empty() {
        let time_until = |most: f64, belongs: &dyn Fn(&Device) -> bool| {
            let had: f64 = serving(view).filter(|it| belongs(it)).map(|it| shares[&it.id]).sum();
            let rate: f64 =
                filling.iter().filter(|it| belongs(it)).map(|it| f64::from(it.weight)).sum();
            (most - had) / rate
        };
        let all = time_until(sets * f64::from(scheme.profile.code.total()), &|_| true);
        let mut stops = BTreeMap::new();
        for device in &filling {
            stops.entry(device.node).or_insert_with(|| {
                let node = time_until(sets, &|it| it.node == device.node);
                all.min(node).min(time_until(sets * zone_max(scheme), &|it| it.zone == device.zone))
            });
        }
        let time = stops.values().copied().fold(f64::MAX, f64::min);
        for device in &filling {
            *shares.get_mut(&device.id).unwrap() += time * f64::from(device.weight);
        }
        filling.retain(|device| stops[&device.node] > time + 1e-9);
    }
    shares
}
