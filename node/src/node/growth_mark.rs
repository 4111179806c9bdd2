//! Refuses a data folder that was copied while its node was the only one, if the cluster has grown
//! since. The node would elect itself under its old Raft ids, and acknowledge writes alone.
//!
//! Invariant: a device has the *mark* only while the data folder lists other nodes.

use std::io;
use std::path::{Path, PathBuf};

use skep_cluster::config::DeviceConfig;
use skep_cluster::identity::StoredIdentity;
use skep_cluster::known_nodes;
use skep_cluster::node_errors::NodeStartError;
use skep_devices::device_store::{GROWTH_MARK_FILE, original_identity};
use skep_devices::durable_file;
use skep_devices::durable_file::FileError;
use skep_placement::ids::NodeId;

/// Returns the folders that hold devices of this node. No other folder may be written or believed.
pub(super) fn own_devices(devices: &[DeviceConfig], own: StoredIdentity) -> Vec<PathBuf> {
    let is_own = |folder: &PathBuf| {
        original_identity(folder).is_some_and(|it| (it.cluster, it.node) == (own.cluster, own.node))
    };
    devices.iter().map(|device| device.path.clone()).filter(is_own).collect()
}

/// Stores the cluster's nodes in the data folder, and marks the devices if there are several.
pub(super) fn store(
    data_folder: &Path,
    devices: &[PathBuf],
    nodes: &[(NodeId, String)],
) -> Result<(), FileError> {
    let devices = devices.iter();
    if nodes.len() == 1 {
        for device in devices.filter(|device| device.join(GROWTH_MARK_FILE).exists()) {
            let removed = std::fs::remove_file(device.join(GROWTH_MARK_FILE));
            let synced = removed.and_then(|()| durable_file::sync_folder(device));
            synced.map_err(FileError::at("unmark", device))?;
        }
        return known_nodes::store(data_folder, nodes);
    }
    known_nodes::store(data_folder, nodes)?;
    let mark = |device: &Path| -> io::Result<()> {
        std::fs::File::create(device.join(GROWTH_MARK_FILE))?;
        durable_file::sync_folder(device)
    };
    // One marked device is enough, so a failed one must not keep the others from being tried.
    let results = devices.map(|device| mark(device).map_err(FileError::at("mark", device)));
    results.filter_map(Result::err).reduce(|first, _later| first).map_or(Ok(()), Err)
}

/// Fails if the data folder knows only this node, but a device has seen more.
pub(super) fn check(
    devices: &[PathBuf],
    own: NodeId,
    known: &[(NodeId, String)],
) -> Result<(), NodeStartError> {
    let is_alone = matches!(known, [(node, _)] if *node == own);
    let mut marks = devices.iter().map(|device| device.join(GROWTH_MARK_FILE));
    match marks.find(|mark| is_alone && mark.exists()) {
        None => Ok(()),
        Some(mark) => Err(NodeStartError::Refused(format!(
            "the data folder is an old copy, from before other nodes joined ({} shows that). \
             Remove this node from the cluster and let it join again. Only if all other nodes are \
             gone for good, delete that file on each device",
            mark.display()
        ))),
    }
}

#[cfg(test)]
mod tests {
    use super::{NodeId, check, store};

    #[test]
    fn a_list_of_one_node_is_refused_only_while_the_cluster_has_more() {
        let (data, device) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
        let devices = [device.path().to_owned()];
        let nodes = [1, 2].map(|node| (NodeId(node), String::new()));
        for count in [1, 2, 1] {
            store(data.path(), &devices, &nodes[..count]).unwrap();
            assert_eq!(check(&devices, NodeId(1), &nodes[..1]).is_ok(), count == 1);
            assert!(
                check(&devices, NodeId(1), &nodes).is_ok()
                    && check(&devices, NodeId(1), &[]).is_ok()
            );
        }
    }
}
