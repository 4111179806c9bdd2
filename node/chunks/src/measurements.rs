//! Turns the devices' reports and the datasources' counters into the inputs of the
//! [layout](skep_placement::pool_layout), so that every user of it measures in the same way.

use std::collections::BTreeMap;
use std::time::Duration;

use futures_util::future::join_all;
use skep_devices::device_store::Fullness;
use skep_metadata::wire::meta::v1::GroupTotals;
use skep_placement::cluster_view::{ClusterView, Device};
use skep_placement::ids::{DatasourceId, DeviceId, PoolId};
use skep_placement::pool_layout::{Contents, Disk, Room, Scheme, Usage, room};
use skep_raft::handle::Metadata;
use tokio::time::timeout;

use crate::chunk_rpc::wire::DeviceUsage;
use crate::cluster_map::ClusterMap;
use crate::workers::calls::GroupCalls;

/// How long a datasource may take to report its counters.
const TOTALS_TIMEOUT: Duration = Duration::from_secs(2);

/// The sizes of the devices that have reported.
#[derive(Clone, Debug, Default)]
pub struct DeviceSizes {
    sizes: BTreeMap<DeviceId, DeviceSize>,
    /// True if a device in service has not reported yet. A failed one reports, but has no size.
    awaits_report: bool,
}

#[derive(Clone, Copy, Debug)]
struct DeviceSize {
    disk: Disk,
    /// The bytes that uploads can still write, or `None` if the device has failed.
    upload_bytes: Option<u64>,
}

impl DeviceSizes {
    /// Reads the reports. Devices on one file system each get a part of its free space.
    pub fn new(view: &ClusterView, reports: &BTreeMap<DeviceId, DeviceUsage>) -> Self {
        let reported = |device: &Device| Some((device.node, reports.get(&device.id)?));
        let mut sharers = BTreeMap::<_, u64>::new();
        let serving = view.devices().filter(|device| device.state.keeps_places());
        for (node, report) in serving.filter_map(reported) {
            *sharers.entry((node, report.file_system)).or_default() += 1;
        }
        let size = |(node, report): (_, &DeviceUsage)| {
            let upload_room = Fullness::reported(report)?.upload_room();
            let shared = report.file_system.and_then(|_| sharers.get(&(node, report.file_system)));
            let upload_bytes = upload_room / shared.copied().unwrap_or(1);
            let disk = Disk {
                capacity_bytes: report.live_bytes.saturating_add(upload_bytes),
                file_system: report.file_system,
            };
            let size = DeviceSize { disk, upload_bytes: report.room_bytes.map(|_| upload_bytes) };
            Some((DeviceId(report.device), size))
        };
        let mut serving = view.devices().filter(|device| device.state.keeps_places());
        Self {
            sizes: view.devices().filter_map(reported).filter_map(size).collect(),
            awaits_report: serving.any(|device| !reports.contains_key(&device.id)),
        }
    }

    /// Returns the bytes that uploads can still write to a device, if it works and has reported.
    pub fn upload_bytes(&self, device: DeviceId) -> Option<u64> {
        self.sizes.get(&device)?.upload_bytes
    }

    /// Returns the bytes of files that would fit if the devices held no shards.
    pub fn capacity_bytes(&self, view: &ClusterView, scheme: Scheme) -> u64 {
        let capacity =
            |it: &Device| self.sizes.get(&it.id).map_or(0, |size| size.disk.capacity_bytes);
        room(view, scheme, capacity).file_bytes
    }

    /// Returns the room for uploads, or `None` if too few devices have reported to take one.
    pub fn room(&self, view: &ClusterView, scheme: Scheme) -> Option<Room> {
        let upload_bytes = |device: &Device| self.upload_bytes(device.id);
        let if_all_were_empty = |device: &Device| upload_bytes(device).map_or(0, |_| u64::MAX);
        (room(view, scheme, if_all_were_empty).file_bytes > 0)
            .then(|| room(view, scheme, |device| upload_bytes(device).unwrap_or(0)))
    }
}

/// The sizes of the devices, and the counters of the datasources that have answered.
#[derive(Clone, Debug, Default)]
pub struct Measurements {
    /// The sizes of the devices.
    pub devices: DeviceSizes,
    /// The totals of each datasource.
    pub totals: BTreeMap<DatasourceId, GroupTotals>,
}

impl Measurements {
    /// Asks every datasource for its counters.
    pub async fn gather(metadata: &Metadata, map: &ClusterMap, devices: DeviceSizes) -> Self {
        let mut asked = Vec::new();
        for id in map.datasources.keys() {
            asked.push(timeout(TOTALS_TIMEOUT, GroupCalls::new(metadata, *id).totals()));
        }
        let answers = map.datasources.keys().zip(join_all(asked).await);
        let totals = answers.filter_map(|(id, totals)| Some((*id, totals.ok()?.ok()?))).collect();
        Self { devices, totals }
    }

    /// Returns the measurements as they would be if no datasource held anything.
    pub fn without_contents(map: &ClusterMap, devices: DeviceSizes) -> Self {
        let totals = map.datasources.keys().map(|id| (*id, GroupTotals::default())).collect();
        Self { devices, totals }
    }

    /// Returns the usage of a pool. Its contents are unknown until everything has reported.
    pub fn of_pool(&self, map: &ClusterMap, pool: PoolId) -> Usage {
        Usage {
            contents: self.contents(map, pool).filter(|_| !self.devices.awaits_report),
            disks: self.devices.sizes.iter().map(|(id, size)| (*id, size.disk)).collect(),
        }
    }

    fn contents(&self, map: &ClusterMap, pool: PoolId) -> Option<Contents> {
        let is_copied = map.pools.get(&pool)?.scheme.profile.code.data() == 1;
        let mut contents = Contents::default();
        for (id, datasource) in &map.datasources {
            let totals = self.totals.get(id)?;
            if datasource.pool != pool {
                contents.other_stored_bytes +=
                    totals.stored_bytes.saturating_sub(totals.inline_bytes);
                continue;
            }
            // With k = 1, the counters do not tell large chunks from small ones.
            let coded_bytes = if is_copied { totals.chunk_bytes } else { totals.coded_bytes };
            contents.coded_bytes += coded_bytes;
            contents.copied_bytes += totals.chunk_bytes.saturating_sub(coded_bytes);
        }
        Some(contents)
    }
}

/// The room below which a device is nearly full.
const ROOM_PERCENT_MIN: u64 = 5;
/// The threshold for small disks, up to a quarter of their size.
const ROOM_BYTES_MIN: u64 = 256 << 20;

/// Returns true if a device has little or no room left.
pub fn is_nearly_full(usage: &DeviceUsage) -> bool {
    let total_bytes = usage.total_bytes;
    let least = ROOM_BYTES_MIN.clamp(total_bytes / 100 * ROOM_PERCENT_MIN, total_bytes / 4);
    usage.room_bytes.is_some_and(|room| room < least)
}

#[cfg(test)]
mod tests {
    use skep_placement::profile::Profile;
    use skep_placement::testing::ClusterBuilder;

    use super::*;

    const GIB: u64 = 1 << 30;

    #[test]
    fn a_failed_disk_holds_up_no_step_but_a_new_one_does() {
        let view = ClusterBuilder::nodes(2).view();
        let failed = |device| (DeviceId(device), DeviceUsage { device, ..DeviceUsage::default() });
        assert!(!DeviceSizes::new(&view, &[failed(1), failed(2)].into()).awaits_report);
        assert!(DeviceSizes::new(&view, &[failed(1)].into()).awaits_report);
    }

    #[test]
    fn folders_on_one_file_system_count_its_room_once() {
        let view = ClusterBuilder::nodes(1).devices_per_node(3).view();
        let room_gib = |file_systems: &[u64], profile: &str| {
            let reports = (1..).zip(file_systems).map(|(device, file_system)| {
                let report = DeviceUsage {
                    device,
                    total_bytes: 40 * GIB,
                    room_bytes: Some(30 * GIB),
                    file_system: Some(*file_system),
                    ..DeviceUsage::default()
                };
                (DeviceId(device), report)
            });
            let scheme = profile.parse::<Profile>().unwrap().into();
            let room = DeviceSizes::new(&view, &reports.collect()).room(&view, scheme);
            room.map(|room| room.file_bytes.div_ceil(GIB))
        };
        assert_eq!(room_gib(&[1, 2, 3], "2+1/device"), Some(60));
        assert_eq!(room_gib(&[1, 1, 1], "2+1/device"), Some(20));
        assert_eq!(room_gib(&[1, 1, 2], "1+0/device"), Some(60));
        assert_eq!(room_gib(&[1], "2+1/device"), None, "too few have reported");
    }
}
