//! A cluster on paper: the inputs of the layout, and the names of the nodes.

use std::collections::{BTreeMap, BTreeSet};

use skep_devices::device_store::limits::{RESERVE_BYTES, RESERVE_THOUSANDTHS};
use skep_placement::cluster_view::{ClusterView, Device, DeviceState};
use skep_placement::ids::{DeviceId, NodeId, PoolId};
use skep_placement::limits::{DEVICES_MAX, ZONE_LENGTH_BYTES_MAX};
use skep_placement::pool_layout::{Contents, Disk, PoolState, UNNAMED_ZONE, Usage};
use skep_placement::profile::{FailureDomain, Profile};

#[derive(Clone, Debug, Default)]
pub(super) struct ClusterModel {
    pub(super) nodes: BTreeMap<NodeId, NodeModel>,
    pub(super) view: ClusterView,
    pub(super) disks: BTreeMap<DeviceId, Disk>,
    /// The pools that store a datasource.
    pub(super) pools: Vec<PoolModel>,
    /// All pools, of which a new profile may select one.
    pub(super) known_pools: BTreeMap<PoolId, PoolState>,
    /// The size for which a weight of 1 stands, if a running cluster shows that.
    pub(super) weight_unit_bytes: Option<u64>,
}

#[derive(Clone, Debug)]
pub(super) struct NodeModel {
    pub(super) name: String,
    pub(super) zone: String,
    /// False if the node is draining or removed.
    pub(super) serves: bool,
}

#[derive(Clone, Debug)]
pub(super) struct PoolModel {
    pub(super) id: PoolId,
    pub(super) state: PoolState,
    /// The names of its datasources. A described cluster has none.
    pub(super) datasources: Vec<String>,
    /// Its own data, without that of other pools.
    pub(super) contents: Contents,
}

/// Equal nodes that join a cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct NewNodes {
    pub(super) count: usize,
    pub(super) name: Option<String>,
    pub(super) zone: Option<String>,
    /// The size of each disk of one node, in bytes.
    pub(super) disks: Vec<u64>,
}

impl ClusterModel {
    pub(super) fn add_nodes(&mut self, new: &NewNodes) -> Result<(), String> {
        if new.name.is_some() && new.count > 1 {
            return Err("several nodes cannot share a name; leave out the name or count".to_owned());
        }
        if new.disks.is_empty() {
            return Err("a node needs disks, such as 4x16TB".to_owned());
        }
        let zone = new.zone.as_deref().map_or(Ok(UNNAMED_ZONE), checked_name)?;
        for _node in 0..new.count {
            let id = NodeId(self.nodes.keys().last().map_or(1, |last| last.0 + 1));
            let name = match new.name.as_deref().map(checked_name).transpose()? {
                Some(name) if self.named(name).is_some() => {
                    return Err(format!("there is a node {name} already"));
                }
                Some(name) => name.to_owned(),
                None => self.unused_name(id),
            };
            self.nodes.insert(id, NodeModel { name, zone: zone.to_owned(), serves: true });
            self.add_disks(id, &new.disks)?;
        }
        Ok(())
    }

    pub(super) fn weight_unit_bytes(&self) -> u64 {
        self.weight_unit_bytes.unwrap_or(1 << 30)
    }

    /// Adds empty disks, each with a file system of its own and the default reserve.
    pub(super) fn add_disks(&mut self, node: NodeId, sizes: &[u64]) -> Result<(), String> {
        if self.view.devices().count() + sizes.len() > DEVICES_MAX {
            return Err(format!("a cluster can have at most {DEVICES_MAX} disks"));
        }
        let first = self.view.devices().last().map_or(1, |last| last.id.0 + 1);
        for (id, bytes) in (first..).map(DeviceId).zip(sizes) {
            let weight = u32::try_from(bytes / self.weight_unit_bytes()).unwrap_or(u32::MAX).max(1);
            let zone = self.nodes[&node].zone.clone();
            self.view.insert(Device { id, node, zone, weight, state: DeviceState::Up });
            let capacity_bytes = bytes - RESERVE_BYTES.min(bytes / 1_000 * RESERVE_THOUSANDTHS);
            self.disks.insert(id, Disk { capacity_bytes, file_system: Some(u64::MAX - id.0) });
        }
        Ok(())
    }

    /// Looks up a node in service by its name, or else by its id.
    pub(super) fn find(&self, name: &str) -> Result<NodeId, String> {
        let by_id = || self.nodes.keys().copied().find(|id| id.to_string() == name);
        match self.named(name).or_else(by_id) {
            Some(id) if self.nodes[&id].serves => Ok(id),
            Some(_) => Err(format!("node {name} is leaving or draining already")),
            None => {
                let all: Vec<_> = self.nodes.values().map(|node| node.name.as_str()).collect();
                Err(format!("there is no node {name}; the nodes are {}", all.join(", ")))
            }
        }
    }

    pub(super) fn serving_nodes(&self) -> impl Iterator<Item = &NodeModel> {
        self.nodes.values().filter(|node| node.serves)
    }

    /// Counts the failure domains that have a device in service.
    pub(super) fn domains(&self, kind: FailureDomain) -> usize {
        self.view.members().map(|device| device.domain(kind)).collect::<BTreeSet<_>>().len()
    }

    /// Refuses a fixed profile that has more shards than there are failure domains.
    pub(super) fn check_profiles(&self) -> Result<(), String> {
        for pool in self.pools.iter().filter(|pool| !pool.state.automatic) {
            let profile @ Profile { code, domain } = pool.state.scheme.profile;
            let found = self.domains(domain);
            if found < usize::from(code.total()) {
                return Err(format!(
                    "the profile {profile} needs {} {domain}s, but the cluster has {found}; add \
                     {domain}s, or choose `auto` or a profile with fewer shards",
                    code.total()
                ));
            }
        }
        Ok(())
    }

    /// Returns the measurements of the pool at this index of `pools`.
    pub(super) fn usage(&self, index: usize) -> Usage {
        let stored_bytes = |pool: &PoolModel| {
            let alone = Usage { contents: Some(pool.contents), ..Usage::default() };
            alone.fill(&self.view, pool.state.scheme).map_or(0, |fill| fill.needed_bytes)
        };
        let others = self.pools.iter().enumerate().filter(|(other, _)| *other != index);
        let other_stored_bytes =
            others.map(|(_, pool)| stored_bytes(pool)).fold(0, u64::saturating_add);
        let contents = Contents { other_stored_bytes, ..self.pools[index].contents };
        Usage { contents: Some(contents), disks: self.disks.clone() }
    }

    fn named(&self, name: &str) -> Option<NodeId> {
        self.nodes.iter().find(|(_, node)| node.name == name).map(|(id, _)| *id)
    }

    fn unused_name(&self, id: NodeId) -> String {
        let mut names = (id.0..u64::MAX).map(|number| format!("n{number}"));
        names.find(|name| self.named(name).is_none()).expect("the number of nodes is limited")
    }
}

/// Returns the name of a node or zone without the spaces around it.
pub(super) fn checked_name(name: &str) -> Result<&str, String> {
    let name = name.trim();
    if name.is_empty() || name.len() > ZONE_LENGTH_BYTES_MAX || name.contains(char::is_control) {
        return Err(format!("{name:?} cannot be the name of a node or zone"));
    }
    Ok(name)
}
