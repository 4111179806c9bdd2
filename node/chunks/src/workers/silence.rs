//! Measures for how long each device has not answered this node.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use skep_placement::cluster_view::DeviceState;
use skep_placement::ids::DeviceId;
use tokio::time::Instant;

use crate::cluster_map::ClusterMap;
use crate::device_health::DeviceHealth;

/// The time since which each device has been down, unless it was declared lost.
#[derive(Debug, Default)]
pub(super) struct SilentDevices(BTreeMap<DeviceId, Instant>);

impl SilentDevices {
    pub(super) fn observe(&mut self, map: &ClusterMap, health: &DeviceHealth) {
        let known = map.view.devices().filter(|device| device.state != DeviceState::Lost);
        let down = known.map(|device| device.id).filter(|device| !health.answers(*device));
        let since = |device| self.0.get(&device).copied().unwrap_or_else(Instant::now);
        self.0 = down.map(|device| (device, since(device))).collect();
    }

    /// Restarts the time of the devices that are being opened. Their shards are still there.
    pub(super) fn excuse_openings(&mut self, health: &DeviceHealth) {
        self.0.retain(|device, _| !health.is_opening(*device));
    }

    /// Returns the devices that have been down at every observation for this long.
    pub(super) fn for_at_least(&self, time: Duration) -> BTreeSet<DeviceId> {
        let silent = self.0.iter().filter(|(_, since)| since.elapsed() >= time);
        silent.map(|(device, _)| *device).collect()
    }
}
