//! Recognises a node whose devices have outlived its data folder.
//!
//! Invariant: such a node is never told to create a cluster, and `skep init` refuses it.

use std::path::PathBuf;

use skep_cluster::config::Config;
use skep_cluster::identity::{IdentityError, MembershipStage, StoredIdentity, require_member};
use skep_devices::device_store::{DeviceIdentity, GROWTH_MARK_FILE, identity_of};
use skep_placement::ids::{BootNumber, Generation, RaftId};

/// A data folder without a usable identity, beside devices that have one.
pub(crate) struct LostDataFolder {
    device: PathBuf,
    owner: DeviceIdentity,
    /// True if the node was not the only one in its cluster.
    pub(super) has_peers: bool,
}

impl LostDataFolder {
    /// Returns `None` if the node is intact or new.
    pub(crate) fn find(config: &Config) -> Option<Self> {
        let Err(
            IdentityError::Vacant { .. }
            | IdentityError::Forming { .. }
            | IdentityError::Damaged { .. },
        ) = require_member(&config.node.data_dir)
        else {
            return None;
        };
        let paths = || config.devices.iter().map(|device| &device.path);
        let (device, owner) = paths().find_map(|path| Some((path, identity_of(path).ok()??)))?;
        let has_peers = paths().any(|path| path.join(GROWTH_MARK_FILE).exists());
        Some(Self { device: device.clone(), owner, has_peers })
    }

    /// Fails with instructions for the operator if the data folder is lost.
    pub(crate) fn check(config: &Config) -> Result<(), String> {
        Self::find(config).map_or(Ok(()), |lost| Err(lost.advice(config)))
    }

    /// Returns an identity with which the node's folders can be read. No node may run with it.
    pub(super) fn identity(&self) -> StoredIdentity {
        StoredIdentity {
            cluster: self.owner.cluster,
            node: self.owner.node,
            system_raft_id: RaftId(0),
            system_generation: Generation(0),
            membership: MembershipStage::Member,
            boot: BootNumber(0),
        }
    }

    fn advice(&self, config: &Config) -> String {
        let remedy = if self.has_peers {
            format!(
                "run `skep node replace {} --yes` on another node. Once that has succeeded, empty \
                 this node's devices or delete their volumes, and let it join again. If no node \
                 has its data folder, keep all devices, and see `skep restore-cluster --help`",
                config.node.name
            )
        } else {
            format!(
                "keep the devices and the master key, and run `skep backup DIR --offline --config \
                 {}`. It saves the spare copies of the metadata from the devices into the new \
                 folder DIR, and says how to restore them. The last changes may be lost. Empty the \
                 devices only to give up all files",
                config.file.display()
            )
        };
        format!(
            "the data folder {} is empty or damaged, but {} holds {}. Is the folder's disk \
             mounted? If the folder is lost, {remedy}",
            config.node.data_dir.display(),
            self.device.display(),
            self.owner
        )
    }
}
