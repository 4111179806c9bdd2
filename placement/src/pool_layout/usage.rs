//! The measured sizes of a pool's contents and of the disks, and how full a scheme would make them.

use std::collections::BTreeMap;

use super::capacity::Capacities;
use super::scheme::Scheme;
use crate::cluster_view::{ClusterView, Device};
use crate::ids::DeviceId;

/// The measurements that the choice of a scheme needs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Usage {
    /// The stored data, or `None` if a datasource does not answer.
    pub contents: Option<Contents>,
    /// The devices that have reported. Any other counts with its weight in GiB.
    pub disks: BTreeMap<DeviceId, Disk>,
}

/// The data that a pool must hold.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Contents {
    /// The plaintext of the pool's large chunks.
    pub coded_bytes: u64,
    /// The plaintext of the pool's small chunks, which are stored as whole copies.
    pub copied_bytes: u64,
    /// The shards of other pools, which share the devices.
    pub other_stored_bytes: u64,
}

/// The report of one device.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Disk {
    /// The bytes of shards that it holds when it is full.
    pub capacity_bytes: u64,
    /// A number that it shares with the devices of its node that are on the same file system.
    pub file_system: Option<u64>,
}

/// The room that the data takes under a scheme, and the room that the scheme can use.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Fill {
    /// The bytes of all shards.
    pub needed_bytes: u64,
    /// The bytes of shards that the devices can hold under the scheme.
    pub capacity_bytes: u64,
}

impl Fill {
    /// Returns the used part of the capacity in thousandths, rounded up.
    pub fn permille(self) -> u128 {
        (u128::from(self.needed_bytes) * 1_000).div_ceil(self.capacity_bytes.max(1).into())
    }
}

impl Usage {
    /// Returns how full the devices are once all data has a scheme, or `None` if that is unknown.
    pub fn fill(&self, view: &ClusterView, scheme: Scheme) -> Option<Fill> {
        let Contents { coded_bytes, copied_bytes, other_stored_bytes } = self.contents?;
        let code = scheme.profile.code;
        let shards = u128::from(code.total());
        let needed = u128::from(coded_bytes) * shards / u128::from(code.data())
            + u128::from(copied_bytes) * u128::from(code.domains_min())
            + u128::from(other_stored_bytes);
        let capacity = self.capacities(view, scheme).depth(scheme) * shards;
        Some(Fill {
            needed_bytes: u64::try_from(needed).unwrap_or(u64::MAX),
            capacity_bytes: u64::try_from(capacity).unwrap_or(u64::MAX),
        })
    }

    /// Returns true if two devices are on one file system, or `None` if that is unknown.
    pub(super) fn share_file_system(&self, view: &ClusterView) -> Option<bool> {
        let of_device = |device: &Device| self.disks.get(&device.id)?.file_system;
        let mut all = view.members().map(of_device).collect::<Option<Vec<_>>>()?;
        all.sort_unstable();
        Some(!all.is_sorted_by(|one, next| one < next))
    }

    pub(super) fn capacities<'a>(&self, view: &'a ClusterView, scheme: Scheme) -> Capacities<'a> {
        Capacities::of(view.members(), scheme, |device| {
            self.disks
                .get(&device.id)
                .map_or_else(|| weight_bytes(device), |disk| disk.capacity_bytes)
        })
    }
}

pub(super) fn weight_bytes(device: &Device) -> u64 {
    u64::from(device.weight) << 30
}
