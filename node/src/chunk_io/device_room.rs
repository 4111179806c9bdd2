//! Estimates how much the devices of a datasource can still store, from their latest reports.

use std::collections::BTreeMap;

use skep_placement::cluster_view::DeviceState;
use skep_placement::ids::DatasourceId;
use skep_placement::profile::FailureDomain;

use crate::cluster_map::ClusterMap;
use crate::device_health::DeviceHealth;

/// Returns the room in bytes, or `None` if too few devices have reported.
pub(super) fn of_datasource(
    map: &ClusterMap,
    health: &DeviceHealth,
    datasource: DatasourceId,
) -> Option<u64> {
    let datasource = map.datasources.get(&datasource)?;
    let profile = map.pools.get(&datasource.pool)?.profile;
    let domain =
        if datasource.degraded_to_devices { FailureDomain::Device } else { profile.domain };
    let (usage, mut of_domains) = (health.usage(), BTreeMap::new());
    for device in map.view.devices().filter(|device| device.state != DeviceState::Lost) {
        if let Some(room) = usage.get(&device.id).and_then(|usage| usage.room_bytes) {
            *of_domains.entry(device.domain(domain)).or_default() += room;
        }
    }
    usable(of_domains.into_values().collect(), profile.code.domains_min().into())
}

/// Sums up the room of failure domains. A write needs several of them, so the few largest cannot
/// use more room than the next one has.
fn usable(mut rooms: Vec<u64>, domains_needed: usize) -> Option<u64> {
    rooms.sort_unstable();
    let most = *rooms.get(rooms.len().checked_sub(domains_needed)?)?;
    Some(rooms.into_iter().map(|room| room.min(most)).sum())
}

#[cfg(test)]
mod tests {
    use super::usable;

    #[test]
    fn one_large_failure_domain_does_not_hide_that_the_others_are_full() {
        assert_eq!(usable(vec![10, 10, 10], 2), Some(30));
        assert_eq!(usable(vec![1_000, 0, 10], 2), Some(20));
        assert_eq!(usable(vec![1_000, 0, 0], 2), Some(0));
        assert_eq!(usable(vec![1_000], 2), None);
    }
}
