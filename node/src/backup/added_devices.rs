//! Finds the disks that commands have added to a node. Its configuration need not name them, and
//! their list was lost with its data folder, but the backup has their paths.

use skep_cluster::config::{Config, DeviceConfig};
use skep_devices::device_store::identity_of;
use skep_metadata::store::StateError;
use skep_metadata::system_view::SystemView;
use skep_metadata::wire::meta::v1::{DeviceState, NodeState};

/// Returns the folders outside the configuration that still hold the device which the backup
/// records there for this node.
pub(super) fn find(config: &Config, view: &SystemView) -> Result<Vec<DeviceConfig>, StateError> {
    let identity_in = |device: &DeviceConfig| identity_of(&device.path).ok().flatten();
    let configured: Vec<_> = config.devices.iter().filter_map(identity_in).collect();
    let mut members = view.nodes()?.into_iter().filter(|it| it.state() != NodeState::Removed);
    let by_name = members.find(|node| node.name == config.node.name).map(|node| node.id);
    let own = configured.first().map(|found| found.node.0).or(by_name);
    let mut added = Vec::new();
    for record in view.devices()? {
        let device = DeviceConfig { path: record.label.clone().into(), weight: None };
        if Some(record.node) == own
            && record.state() != DeviceState::Lost
            && identity_in(&device)
                .is_some_and(|it| it.device.0 == record.id && !configured.contains(&it))
        {
            added.push(device);
        }
    }
    Ok(added)
}
