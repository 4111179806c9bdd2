//! Estimates how much the devices of a datasource can still store, from their latest reports.

use std::sync::PoisonError;

use skep_placement::ids::DatasourceId;
use skep_placement::profile::{FailureDomain, Profile};

use crate::cluster_map::ClusterMap;
use crate::device_health::DeviceHealth;
use crate::measurements::DeviceSizes;

/// Returns the bytes that the files which still fit would take with the profile's own erasure
/// code, or `None` if too few devices have reported.
pub(crate) fn of_datasource(
    map: &ClusterMap,
    health: &DeviceHealth,
    datasource: DatasourceId,
) -> Option<u64> {
    // An estimate reads every device, and each sync client asks for one.
    let rooms = health.rooms();
    let mut rooms = rooms.lock().unwrap_or_else(PoisonError::into_inner);
    *rooms.entry((map.index, datasource)).or_insert_with(|| estimate(map, health, datasource))
}

fn estimate(map: &ClusterMap, health: &DeviceHealth, datasource: DatasourceId) -> Option<u64> {
    let datasource = map.datasources.get(&datasource)?;
    let mut scheme = map.pools.get(&datasource.pool)?.scheme;
    let code = scheme.profile.code;
    if datasource.degraded_to_devices {
        scheme = Profile { code, domain: FailureDomain::Device }.into();
    }
    let room = DeviceSizes::new(&map.view, &health.usage()).room(&map.view, scheme)?;
    Some(scheme.stored_bytes(room.file_bytes))
}
