//! Removes and replaces nodes and devices.
//!
//! The system group cannot tell whether a removal would lose data, because the chunk records are in
//! other groups. The proposer checks that beforehand.
//!
//! Invariant: **an id is retired only if nothing has happened that would invalidate the proposer's
//! check**. For a node or device that was drained, the removal must not have been cancelled since
//! the check, and the topology must be unchanged. For a dead one, no other device may have been
//! lost since the check.

use skep_placement::ids::NodeId;

use super::capacity::{self, Redundancy};
use super::succession;
use crate::command::machines::{device, node};
use crate::keys::{DeviceKey, NodeKey};
use crate::state::machines::cluster;
use crate::state::read;
use crate::state::rejection::{Stop, invalid, refuse, required};
use crate::state::transaction::Transaction;
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{
    AddDevice, DeclareNodeLost, DeviceRecord, DeviceState, Done, NodeState, RejectionCode, Removal,
    RemovalStep, ReplaceDevice,
};

pub(super) fn remove_node(
    transaction: &mut Transaction<'_>,
    removal: &Removal,
) -> Result<(), Stop> {
    let key = NodeKey { node: NodeId(removal.id) };
    if transaction.get(&key)?.is_some_and(|record| record.state() == NodeState::Removed) {
        return Ok(());
    }
    let mut record = node::existing(transaction, key.node)?;
    record.set_state(NodeState::Draining);
    let redundancy = check(transaction, removal, &mut record.leaving_since)?;
    if removal.awaits_successor {
        // The successor brings the failure domain back, so even a fixed profile may lack it.
        succession::begin(transaction, removal)?;
    } else if let Some(redundancy) = redundancy {
        capacity::put(transaction, &key, &record, redundancy)?;
    }
    if removal.step() != RemovalStep::Begin {
        node::declare_lost(transaction, &DeclareNodeLost { node: removal.id })?;
    }
    Ok(())
}

/// Hides a removed node. The record is kept, because the cluster needs it to refuse the node's
/// certificate.
pub(super) fn forget_node(transaction: &mut Transaction<'_>, node: NodeId) -> Result<(), Stop> {
    let key = NodeKey { node };
    let removed = transaction.get(&key)?.filter(|record| record.state() == NodeState::Removed);
    let mut record = removed.ok_or_else(|| invalid("only a removed node can be forgotten"))?;
    record.forgotten = true;
    transaction.put(&key, &record);
    Ok(())
}

pub(super) fn remove_device(
    transaction: &mut Transaction<'_>,
    removal: &Removal,
) -> Result<(), Stop> {
    let (key, mut record) = device::find(transaction, removal.id)?;
    if record.state() == DeviceState::Lost {
        return Ok(());
    }
    let is_begun = removal.step() == RemovalStep::Begin;
    record.set_state(if is_begun { DeviceState::Draining } else { DeviceState::Lost });
    match check(transaction, removal, &mut record.leaving_since)? {
        Some(redundancy) => capacity::put(transaction, &key, &record, redundancy)?,
        None => transaction.put(&key, &record),
    }
    Ok(())
}

/// Adds a device in place of another. The outcome contains the new id, also after a retry.
pub(super) fn replace_device(
    transaction: &mut Transaction<'_>,
    command: &ReplaceDevice,
) -> Result<Done, Stop> {
    let removal = required(command.old.as_ref(), "old device")?;
    let (_key, old) = device::find(transaction, removal.id)?;
    let successor = devices(transaction)?
        .into_iter()
        .find(|device| device.replaces == old.id && device.state() != DeviceState::Lost);
    let new = required(command.device.as_ref(), "new device")?.clone();
    let new = DeviceRecord { node: old.node, replaces: old.id, ..new };
    let add = AddDevice { device: Some(new), nonce: command.nonce.clone() };
    let added = device::add(transaction, &add)?;
    match successor {
        Some(successor) if successor.id == added.number => Ok(added),
        Some(successor) => Err(refuse(
            RejectionCode::AlreadyExists,
            format!("device {} has already been replaced by device {}", old.id, successor.id),
        )),
        None if added.created => remove_device(transaction, removal).map(|()| added),
        None => Err(refuse(RejectionCode::Stale, "the new folder is a device already")),
    }
}

/// Validates a step of a removal, and sets `leaving_since` if it is the first. Returns the rule for
/// the failure domains that remain, or `None` if they need no check.
fn check(
    transaction: &Transaction<'_>,
    removal: &Removal,
    leaving_since: &mut u64,
) -> Result<Option<Redundancy>, Stop> {
    match removal.step() {
        RemovalStep::Unspecified => Err(invalid("the step of the removal is not specified")),
        RemovalStep::Begin => {
            if *leaving_since == 0 {
                *leaving_since = transaction.stamp();
            }
            Ok(Some(if removal.force { Redundancy::MayEnd } else { Redundancy::Keep }))
        }
        RemovalStep::Finish => {
            if *leaving_since == 0 || *leaving_since != removal.leaving_since_was {
                return Err(refuse(RejectionCode::Stale, "the removal was cancelled"));
            }
            let topology = cluster::require(transaction)?.topology;
            if removal.topology_was.is_some_and(|was| was != topology) {
                return Err(refuse(RejectionCode::Stale, "the cluster has changed meanwhile"));
            }
            Ok(None)
        }
        RemovalStep::Abandon if removal.force => Ok(None),
        RemovalStep::Abandon => {
            let devices = devices(transaction)?;
            let lost = devices.iter().filter(|device| device.state() == DeviceState::Lost);
            if lost.count() as u64 != removal.lost_devices_was {
                return Err(refuse(RejectionCode::Stale, "another device was removed meanwhile"));
            }
            // Allow the redundancy to drop. The hardware is already dead, so refusing to remove it
            // would not protect any data.
            Ok(Some(Redundancy::MayEnd))
        }
    }
}

fn devices(transaction: &Transaction<'_>) -> Result<Vec<DeviceRecord>, StateError> {
    let rows = read::rows::<DeviceKey>(transaction.state(), &[], Direction::Forward);
    rows.map(|row| row.map(|(_key, record)| record)).collect()
}
