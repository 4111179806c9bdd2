//! The changes that `skep plan` tries: their flags, and their effect on the model.

use clap::Args;
use skep_placement::cluster_view::{Device, DeviceState};
use skep_placement::ids::{DeviceId, NodeId, PoolId};
use skep_placement::pool_layout::{PoolState, UNNAMED_ZONE};

use super::disk_list;
use super::model::{ClusterModel, NewNodes, checked_name};
use crate::cli::output;
use crate::cli::setup::init;
use crate::cli::setup::init::ProfileChoice;

/// A weight may differ from the size on the disk's label by one in this many parts.
const WEIGHT_DEVIATION_PARTS: u64 = 10;

#[derive(Debug, Args)]
pub(super) struct Changes {
    /// Adds a node with these disks, such as 4x16TB,zone=b. It also takes name=n7, or count=3 for
    /// several nodes.
    #[arg(long, value_name = "DISKS[,zone=ZONE]", value_parser = new_nodes)]
    add_node: Vec<NewNodes>,
    /// Adds disks to a node, such as n1=16TB or n1=2x8TB.
    #[arg(long, value_name = "NODE=DISKS", value_parser = node_disks)]
    add_disk: Vec<NodeDisks>,
    /// Removes the node with this name or id.
    #[arg(long, value_name = "NODE", value_delimiter = ',')]
    remove_node: Vec<String>,
    /// Removes disks of about these sizes from a node, such as n1=4TB.
    #[arg(long, value_name = "NODE=DISKS", value_parser = node_disks)]
    remove_disk: Vec<NodeDisks>,
    /// Moves a node to a zone, such as n1=b.
    #[arg(long, value_name = "NODE=ZONE", value_parser = node_zone, value_delimiter = ',')]
    set_zone: Vec<NodeZone>,
    /// Gives all datasources this profile: auto, K+M or K+M/DOMAIN.
    #[arg(long, value_name = "PROFILE", value_parser = init::profile)]
    profile: Option<ProfileChoice>,
}

#[derive(Clone, Debug)]
struct NodeDisks {
    node: String,
    sizes: Vec<u64>,
}

#[derive(Clone, Debug)]
struct NodeZone {
    node: String,
    zone: String,
}

impl Changes {
    pub(super) fn is_empty(&self) -> bool {
        let Self { add_node, add_disk, remove_node, remove_disk, set_zone, profile } = self;
        let added = add_node.len() + add_disk.len();
        added + remove_node.len() + remove_disk.len() + set_zone.len() == 0 && profile.is_none()
    }

    /// Returns the changed cluster, whose pools have yet to choose their schemes.
    pub(super) fn applied_to(&self, before: &ClusterModel) -> Result<ClusterModel, String> {
        let mut model = before.clone();
        for NodeDisks { node, sizes } in &self.remove_disk {
            let node = model.find(node)?;
            sizes.iter().try_for_each(|bytes| remove_disk(&mut model, node, *bytes))?;
        }
        for node in &self.remove_node {
            let node = model.find(node.trim())?;
            model.nodes.entry(node).and_modify(|node| node.serves = false);
            change_devices(&mut model, node, |device| device.state = DeviceState::Lost);
        }
        for nodes in &self.add_node {
            if nodes.zone.is_none() && before.serving_nodes().all(|it| it.zone != UNNAMED_ZONE) {
                return Err("the cluster has zones, so --add-node needs zone=NAME".to_owned());
            }
            model.add_nodes(nodes)?;
        }
        for NodeDisks { node, sizes } in &self.add_disk {
            model.add_disks(model.find(node)?, sizes)?;
        }
        for NodeZone { node, zone } in &self.set_zone {
            let node = model.find(node)?;
            model.nodes.entry(node).and_modify(|node| node.zone.clone_from(zone));
            change_devices(&mut model, node, |device| device.zone.clone_from(zone));
        }
        if model.view.members().next().is_none() {
            return Err("no disk would be left".to_owned());
        }
        if let Some(choice) = self.profile {
            set_profile(&mut model, choice);
        }
        if skep_metadata::command::balances_pools(&before.view, &model.view) {
            model.pools.iter_mut().for_each(|pool| pool.state.balanced = true);
        }
        model.check_profiles()?;
        Ok(model)
    }
}

fn change_devices(model: &mut ClusterModel, node: NodeId, change: impl Fn(&mut Device)) {
    let devices: Vec<_> = model.view.devices().filter(|it| it.node == node).cloned().collect();
    for mut device in devices {
        change(&mut device);
        model.view.insert(device);
    }
}

fn remove_disk(model: &mut ClusterModel, node: NodeId, bytes: u64) -> Result<(), String> {
    let own = model.view.members().filter(|device| device.node == node);
    let sizes: Vec<(DeviceId, u64)> = own.map(|it| (it.id, u64::from(it.weight) << 30)).collect();
    let nearest = sizes.iter().min_by_key(|(_, size)| size.abs_diff(bytes));
    // Weights are whole GiB.
    let deviation_max = (bytes / WEIGHT_DEVIATION_PARTS).max(1 << 30);
    let Some((id, _)) = nearest.filter(|(_, size)| size.abs_diff(bytes) <= deviation_max) else {
        let left: Vec<_> = sizes.iter().map(|(_, size)| output::bytes(*size)).collect();
        let left = if left.is_empty() { "none".to_owned() } else { left.join(", ") };
        let name = &model.nodes[&node].name;
        return Err(format!("node {name} has no disk of {}; it has {left}", output::bytes(bytes)));
    };
    model.view.set_state(*id, DeviceState::Lost);
    Ok(())
}

/// Moves all data into the pool of a profile, which is created as the system group would.
fn set_profile(model: &mut ClusterModel, choice: ProfileChoice) {
    let automatic = choice == ProfileChoice::Auto;
    let profile = match choice {
        ProfileChoice::Auto => model.view.auto_profile(),
        ProfileChoice::Fixed(profile) => profile,
    };
    let known = model.known_pools.iter().map(|(id, state)| (*id, *state)).find(|(_, state)| {
        state.automatic == automatic && (automatic || state.scheme.profile == profile)
    });
    let (id, state) = known.unwrap_or_else(|| {
        let id = PoolId(model.known_pools.keys().last().map_or(1, |last| last.0 + 1));
        (id, PoolState { scheme: profile.into(), automatic, balanced: true })
    });
    for pool in &mut model.pools {
        pool.id = id;
        pool.state = state;
    }
}

fn new_nodes(text: &str) -> Result<NewNodes, String> {
    let mut nodes = NewNodes { count: 1, name: None, zone: None, disks: Vec::new() };
    for item in text.split(',') {
        let (key, value) = item.split_once('=').unwrap_or(("disks", item));
        let is_repeated = match key.trim() {
            "disks" => {
                nodes.disks.extend(disk_list::parse(value)?);
                false
            }
            "count" => std::mem::replace(&mut nodes.count, disk_list::count(value)?) != 1,
            "name" => nodes.name.replace(checked_name(value)?.to_owned()).is_some(),
            "zone" => nodes.zone.replace(checked_name(value)?.to_owned()).is_some(),
            key => return Err(format!("`{key}` is unknown; use disks, zone, name or count")),
        };
        if is_repeated {
            return Err(format!("`{key}` is given twice; repeat --add-node for other nodes"));
        }
    }
    Ok(nodes)
}

fn node_disks(text: &str) -> Result<NodeDisks, String> {
    let (node, disks) = text.split_once(['=', ':']).ok_or("expected NODE=DISKS, like n1=2x8TB")?;
    Ok(NodeDisks { node: checked_name(node)?.to_owned(), sizes: disk_list::parse(disks)? })
}

fn node_zone(text: &str) -> Result<NodeZone, String> {
    let (node, zone) = text.split_once(['=', ':']).ok_or("expected NODE=ZONE, like n1=b")?;
    Ok(NodeZone { node: checked_name(node)?.to_owned(), zone: checked_name(zone)?.to_owned() })
}
