//! The topology is everything that decides where data belongs: the devices with their states,
//! weights and zones, and the pool of each datasource.
//!
//! Invariant: every change of the topology raises its version, `ClusterRecord::topology`.
//! Placement, the scan for misplaced chunks and the shard moves then follow that version. The
//! topology is compared before and after a command, so no command can forget to raise the version.

use skep_placement::cluster_view::{ClusterView, Device, DeviceState};
use skep_placement::ids::{DeviceId, NodeId};

use crate::keys::{ClusterKey, DatasourceKey, DeviceKey, NodeKey};
use crate::state::read;
use crate::state::rejection::Stop;
use crate::state::transaction::Transaction;
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::{self, DeviceRecord, Done, NodeRecord, NodeState};

/// Runs a command, and raises the topology's version if the command has changed it.
pub(crate) fn tracked(
    transaction: &mut Transaction<'_>,
    command: impl FnOnce(&mut Transaction<'_>) -> Result<Done, Stop>,
) -> Result<Done, Stop> {
    let (view_was, pools_were) = (view(transaction.state())?, pools(transaction.state())?);
    let done = command(transaction)?;
    let state = transaction.state();
    // Ignore pools appended to the list: they belong to new datasources, which have no data to
    // move.
    if view(state)? != view_was || !pools(state)?.starts_with(&pools_were) {
        let mut cluster = read::expect(state, &ClusterKey {})?;
        cluster.topology = transaction.position().index;
        transaction.put(&ClusterKey {}, &cluster);
    }
    Ok(done)
}

/// Builds the cluster view from the committed device records.
pub(crate) fn view(state: &dyn ReadState) -> Result<ClusterView, StateError> {
    let mut view = ClusterView::default();
    for row in read::rows::<DeviceKey>(state, &[], Direction::Forward) {
        let (_, record) = row?;
        let node = read::expect(state, &NodeKey { node: NodeId(record.node) })?;
        if node.awaits_successor() {
            view.insert_vacancy(NodeId(node.id));
        }
        let device = device(&record, node);
        match record.replaces {
            0 => view.insert(device),
            replaced => view.insert_replacement(device, DeviceId(replaced)),
        }
    }
    Ok(view)
}

/// Converts a record. A device on a draining or removed node inherits that state.
fn device(record: &DeviceRecord, node: NodeRecord) -> Device {
    use v1::DeviceState::{Active, Draining, Lost, Unspecified};
    let weight = u32::try_from(record.weight).unwrap_or(u32::MAX);
    let (state, weight) = match (record.state(), node.state(), record.out) {
        (Lost | Unspecified, ..) | (_, NodeState::Removed | NodeState::Unspecified, _) => {
            (DeviceState::Lost, weight)
        }
        (Active, NodeState::Active, false) => (DeviceState::Up, weight),
        (Active, NodeState::Active, true) => (DeviceState::Out, weight),
        (Active | Draining, _, false) => (DeviceState::Draining, weight),
        // The device is both unresponsive and draining. It will take no data even if it returns, so
        // give it weight 0 to keep it from counting towards the `auto` profile.
        (Active | Draining, _, true) => (DeviceState::Out, 0),
    };
    Device { id: DeviceId(record.id), node: NodeId(record.node), zone: node.zone, weight, state }
}

fn pools(state: &dyn ReadState) -> Result<Vec<u64>, StateError> {
    let rows = read::rows::<DatasourceKey>(state, &[], Direction::Forward);
    rows.map(|row| row.map(|(_, datasource)| datasource.pool)).collect()
}
