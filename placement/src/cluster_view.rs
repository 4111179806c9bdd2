//! The devices of a cluster as the system group records them: location, weight and state.
//!
//! Invariant: devices are always iterated in id order, so that all nodes make the same decisions
//! from the same view.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use crate::ids::{DeviceId, NodeId};
use crate::profile::{FailureDomain, Profile};

/// One data directory of a node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Device {
    /// The device's id, which is never reused.
    pub id: DeviceId,
    /// The node it belongs to.
    pub node: NodeId,
    /// The zone of that node.
    pub zone: String,
    /// Its share of the bytes relative to other devices, usually its size in GiB. With 0 it gets
    /// nothing.
    pub weight: u32,
    /// The device's current state.
    pub state: DeviceState,
}

/// The state of a device, as agreed by the cluster.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum DeviceState {
    /// Serves reads and writes.
    #[default]
    Up,
    /// Unresponsive, but within its grace period. It stays in its device sets and is neither read
    /// nor written.
    Down,
    /// Serves reads and deletes. It stays in its device sets but accepts no new shards.
    Full,
    /// Being emptied. It is excluded from new sets. It serves reads, and is written only if a set
    /// still includes it or no other device is available.
    Draining,
    /// Unresponsive beyond its grace period. Its shards are rebuilt elsewhere, but it may return.
    Out,
    /// Declared permanently lost. Its id is retired, and nothing waits for it.
    Lost,
}

impl DeviceState {
    /// Returns true if a newly computed device set may include the device.
    pub const fn keeps_places(self) -> bool {
        match self {
            DeviceState::Up | DeviceState::Down | DeviceState::Full => true,
            DeviceState::Draining | DeviceState::Out | DeviceState::Lost => false,
        }
    }

    /// Returns true if the device's shards count as missing.
    pub const fn is_gone(self) -> bool {
        matches!(self, DeviceState::Out | DeviceState::Lost)
    }

    /// Returns true if the device serves reads.
    pub const fn is_readable(self) -> bool {
        match self {
            DeviceState::Up | DeviceState::Full | DeviceState::Draining => true,
            DeviceState::Down | DeviceState::Out | DeviceState::Lost => false,
        }
    }

    /// Returns true if the device accepts new shards.
    pub const fn is_writable(self) -> bool {
        match self {
            DeviceState::Up | DeviceState::Draining => true,
            DeviceState::Down | DeviceState::Full | DeviceState::Out | DeviceState::Lost => false,
        }
    }
}

impl fmt::Display for DeviceState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            DeviceState::Up => "up",
            DeviceState::Down => "down",
            DeviceState::Full => "full",
            DeviceState::Draining => "draining",
            DeviceState::Out => "out",
            DeviceState::Lost => "lost",
        })
    }
}

/// The failure domain that contains a device.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Domain<'a> {
    /// A device by itself.
    Device(DeviceId),
    /// A node.
    Node(NodeId),
    /// A zone, by its name.
    Zone(&'a str),
}

impl fmt::Display for Domain<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Domain::Device(id) => write!(f, "device {id}"),
            Domain::Node(id) => write!(f, "node {id}"),
            Domain::Zone(name) => write!(f, "zone {name}"),
        }
    }
}

impl Device {
    /// Returns the device's failure domain of the given kind.
    pub fn domain(&self, domain: FailureDomain) -> Domain<'_> {
        match domain {
            FailureDomain::Device => Domain::Device(self.id),
            FailureDomain::Node => Domain::Node(self.node),
            FailureDomain::Zone => Domain::Zone(&self.zone),
        }
    }
}

/// All devices of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClusterView {
    devices: BTreeMap<DeviceId, Device>,
    /// The original device behind each replacement. If C replaced B, which replaced A, C maps to A.
    ancestors: BTreeMap<DeviceId, DeviceId>,
    /// The removed nodes whose successors have not joined yet.
    vacancies: BTreeSet<NodeId>,
}

impl ClusterView {
    /// Creates a view of these devices. If two have the same id, the later one wins.
    pub fn new(devices: impl IntoIterator<Item = Device>) -> Self {
        let devices = devices.into_iter().map(|device| (device.id, device)).collect();
        Self { devices, ..Self::default() }
    }

    /// Adds a device that takes over the positions of `replaced` in all device sets, so that no
    /// other data moves.
    pub fn insert_replacement(&mut self, device: Device, replaced: DeviceId) {
        self.ancestors.insert(device.id, self.ranked_as(replaced));
        self.insert(device);
    }

    /// Returns true if the devices are the same, or if one has taken over the other's positions.
    pub fn have_same_positions(&self, one: DeviceId, other: DeviceId) -> bool {
        self.ranked_as(one) == self.ranked_as(other)
    }

    /// Lets a removed node count for the `auto` profile, because a successor is expected.
    pub fn insert_vacancy(&mut self, node: NodeId) {
        self.vacancies.insert(node);
    }

    /// Returns the id by which a device is ranked in preference lists.
    pub(crate) fn ranked_as(&self, id: DeviceId) -> DeviceId {
        self.ancestors.get(&id).copied().unwrap_or(id)
    }

    /// Adds a device, or replaces the one with its id.
    pub fn insert(&mut self, device: Device) {
        self.devices.insert(device.id, device);
    }

    /// All devices in the order of their ids.
    pub fn devices(&self) -> impl Iterator<Item = &Device> {
        self.devices.values()
    }

    /// Returns the devices that count for a pool's layout. Those that are out or await a successor
    /// count too, because neither an outage nor a replacement may change it.
    pub fn members(&self) -> impl Iterator<Item = &Device> {
        self.devices().filter(|device| {
            let returns = device.state == DeviceState::Out || self.vacancies.contains(&device.node);
            device.weight > 0 && (device.state.keeps_places() || returns)
        })
    }

    /// The device with an id.
    pub fn device(&self, id: DeviceId) -> Option<&Device> {
        self.devices.get(&id)
    }

    /// Changes the state of a device; `false` if there is none with this id.
    pub fn set_state(&mut self, id: DeviceId, state: DeviceState) -> bool {
        match self.devices.get_mut(&id) {
            Some(device) => {
                device.state = state;
                true
            }
            None => false,
        }
    }

    /// Returns the state of a device. An unknown device counts as lost.
    pub fn state(&self, id: DeviceId) -> DeviceState {
        self.device(id).map_or(DeviceState::Lost, |device| device.state)
    }

    /// The failure domain of a device, if the view knows the device.
    pub fn domain_of(&self, id: DeviceId, domain: FailureDomain) -> Option<Domain<'_>> {
        self.device(id).map(|device| device.domain(domain))
    }

    /// Returns the `auto` profile for this cluster, counting only nodes and devices that are
    /// eligible for sets. Devices that are out and vacancies count too: neither an outage nor a
    /// replacement may lower the profile.
    ///
    /// The state machine calls this, so its results never change. It only gives a new pool its
    /// first profile, and [`crate::pool_layout::choose`] takes over from there.
    pub fn auto_profile(&self) -> Profile {
        let counts = |state: DeviceState| state.keeps_places() || state == DeviceState::Out;
        let placed = || self.devices().filter(|device| counts(device.state) && device.weight > 0);
        let nodes: BTreeSet<NodeId> =
            placed().map(|device| device.node).chain(self.vacancies.iter().copied()).collect();
        Profile::auto(nodes.len(), placed().count())
    }
}
