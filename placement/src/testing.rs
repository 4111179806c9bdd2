//! Builds cluster views for tests in this and other crates. Production code does not use it.

use crate::cluster_view::{ClusterView, Device, DeviceState};
use crate::ids::{DeviceId, NodeId};

/// Builds a view whose devices are numbered from 1, node by node.
#[derive(Clone, Debug)]
pub struct ClusterBuilder {
    nodes: u64,
    devices_per_node: u64,
    zones: u64,
    weight: u32,
}

impl ClusterBuilder {
    /// Starts with `nodes` nodes in one zone, with one device each.
    pub fn nodes(nodes: u64) -> Self {
        Self { nodes, devices_per_node: 1, zones: 1, weight: 100 }
    }

    /// Sets the number of devices per node.
    #[must_use]
    pub fn devices_per_node(self, devices_per_node: u64) -> Self {
        Self { devices_per_node, ..self }
    }

    /// Assigns the nodes round-robin to `zones` zones, named `z1`, `z2` and so on.
    #[must_use]
    pub fn zones(self, zones: u64) -> Self {
        Self { zones: zones.max(1), ..self }
    }

    /// Sets the weight of each device.
    #[must_use]
    pub fn weight(self, weight: u32) -> Self {
        Self { weight, ..self }
    }

    /// Builds the view.
    pub fn view(&self) -> ClusterView {
        let places = (0..self.nodes).flat_map(|node| (0..self.devices_per_node).map(move |_| node));
        ClusterView::new((1..).zip(places).map(|(id, node)| Device {
            id: DeviceId(id),
            node: NodeId(node + 1),
            zone: format!("z{}", node % self.zones + 1),
            weight: self.weight,
            state: DeviceState::Up,
        }))
    }
}

/// Builds zones named `z1`, `z2` and so on, whose nodes each have one device of these weights.
pub fn zoned(zones: &[&[u32]]) -> ClusterView {
    let nodes =
        (1..).zip(zones).flat_map(|(zone, weights)| weights.iter().map(move |w| (zone, *w)));
    ClusterView::new((1..).zip(nodes).map(|(id, (zone, weight)): (u64, (u64, u32))| Device {
        id: DeviceId(id),
        node: NodeId(id),
        zone: format!("z{zone}"),
        weight,
        state: DeviceState::Up,
    }))
}
