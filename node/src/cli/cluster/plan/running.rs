//! Builds the model of a running cluster from its status.
//!
//! A device that does not answer counts with its last known size, or else by its weight, because a
//! plan is about the cluster once it is whole again.

use serde::Deserialize;
use skep_placement::cluster_view::{Device, DeviceState};
use skep_placement::ids::{DeviceId, NodeId, PoolId};
use skep_placement::pool_layout::{Contents, Disk, PoolState, Scheme};

use super::model::{ClusterModel, NodeModel, PoolModel};

#[derive(Debug, Deserialize)]
struct StatusRows {
    nodes: Vec<NodeRow>,
    devices: Vec<DeviceRow>,
    pools: Vec<PoolRow>,
    datasources: Vec<DatasourceRow>,
}

#[derive(Debug, Deserialize)]
struct NodeRow {
    id: u64,
    name: String,
    zone: String,
    state: String,
}

#[derive(Debug, Deserialize)]
struct DeviceRow {
    id: u64,
    node: u64,
    weight: u32,
    state: String,
    total_bytes: u64,
    free_bytes: u64,
    live_bytes: u64,
    room_bytes: Option<u64>,
    file_system: Option<u64>,
}

#[derive(Debug, Deserialize)]
struct PoolRow {
    id: u64,
    code: String,
    domain: String,
    automatic: bool,
    #[serde(default)]
    balanced: bool,
    #[serde(default)]
    protects_zones: bool,
}

#[derive(Debug, Deserialize)]
struct DatasourceRow {
    name: String,
    pool: u64,
    available: bool,
    copies: ClassRow,
    coded: ClassRow,
}

#[derive(Debug, Deserialize)]
struct ClassRow {
    logical_bytes: u64,
}

pub(super) fn model(status_json: &str) -> Result<ClusterModel, String> {
    let rows: StatusRows = serde_json::from_str(status_json)
        .map_err(|error| format!("cannot read the node's status: {error}"))?;
    if let Some(silent) = rows.datasources.iter().find(|datasource| !datasource.available) {
        return Err(format!(
            "datasource {} does not answer, so the size of its files is unknown; try again once \
             `skep status` shows a leader for it",
            silent.name
        ));
    }
    let mut model = ClusterModel::default();
    for NodeRow { id, name, zone, state } in rows.nodes {
        model.nodes.insert(NodeId(id), NodeModel { name, zone, serves: state == "active" });
    }
    // Weights have no fixed unit. The median device shows which one this cluster uses.
    let measured = rows.devices.iter().filter(|row| row.total_bytes > 0);
    let mut units: Vec<_> =
        measured.map(|it| it.total_bytes / u64::from(it.weight.max(1))).collect();
    units.sort_unstable();
    model.weight_unit_bytes = units.get(units.len() / 2).copied().filter(|bytes| *bytes > 0);
    for device in &rows.devices {
        add_device(&mut model, device);
    }
    for pool in &rows.pools {
        add_pool(&mut model, pool, &rows.datasources)?;
    }
    Ok(model)
}

fn add_device(model: &mut ClusterModel, row: &DeviceRow) {
    let id = DeviceId(row.id);
    let Some(node) = model.nodes.get(&NodeId(row.node)) else { return };
    let serves = node.serves && !matches!(row.state.as_str(), "draining" | "leaving");
    model.view.insert(Device {
        id,
        node: NodeId(row.node),
        zone: node.zone.clone(),
        weight: row.weight,
        state: if serves { DeviceState::Up } else { DeviceState::Draining },
    });
    let capacity_bytes = if row.total_bytes > 0 && row.state != "failed" {
        row.live_bytes.saturating_add(row.room_bytes.unwrap_or(row.free_bytes))
    } else {
        model.weight_unit_bytes().saturating_mul(row.weight.into())
    };
    model.disks.insert(id, Disk { capacity_bytes, file_system: row.file_system });
}

fn add_pool(
    model: &mut ClusterModel,
    row: &PoolRow,
    datasources: &[DatasourceRow],
) -> Result<(), String> {
    let id = PoolId(row.id);
    let profile = format!("{}/{}", row.code, row.domain).parse();
    let profile =
        profile.map_err(|error| format!("cannot read the profile of pool {id}: {error}"))?;
    let scheme = Scheme { profile, protects_zones: row.protects_zones };
    let state = PoolState { scheme, automatic: row.automatic, balanced: row.balanced };
    model.known_pools.insert(id, state);
    let mut pool = PoolModel { id, state, datasources: Vec::new(), contents: Contents::default() };
    for datasource in datasources.iter().filter(|datasource| datasource.pool == row.id) {
        pool.datasources.push(datasource.name.clone());
        pool.contents.coded_bytes += datasource.coded.logical_bytes;
        pool.contents.copied_bytes += datasource.copies.logical_bytes;
    }
    // With k = 1, the counters do not tell large chunks from small ones.
    if scheme.profile.code.data() == 1 {
        pool.contents.coded_bytes += std::mem::take(&mut pool.contents.copied_bytes);
    }
    if !pool.datasources.is_empty() {
        model.pools.push(pool);
    }
    Ok(())
}
