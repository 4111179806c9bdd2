//! Adds nodes, registers their restarts and declares them lost.

use skep_placement::ids::NodeId;

use super::{join_token, level};
use crate::keys::{DeviceKey, NodeKey};
use crate::state::machines::cluster;
use crate::state::rejection::{Stop, id, invalid, refuse, refuse_with, required, text};
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{
    AddNode, DeclareNodeLost, DeviceRecord, DeviceState, Done, NodeRecord, NodeState, RegisterBoot,
    RejectionCode,
};

/// Adds a node and consumes its join token. The outcome contains the node id.
pub(crate) fn add(transaction: &mut Transaction<'_>, command: &AddNode) -> Result<Done, Stop> {
    let given = required(command.node.as_ref(), "node")?;
    for (value, what) in [
        (&given.name, "name"),
        (&given.zone, "zone"),
        (&given.api_address, "API address"),
        (&given.rpc_address, "RPC address"),
        (&given.version, "version"),
        (&given.api_scheme, "API scheme"),
    ] {
        text(value, what, limits::NAME_BYTES_MAX)?;
    }
    if given.rpc_address.is_empty() {
        return Err(invalid("a node without an RPC address cannot be reached"));
    }
    level::check_version(transaction, &given.version)?;
    let hash = id(&command.join_token_hash, "hash of the join token")?;
    join_token::check_usable(transaction, hash)?;
    let node = NodeId(cluster::next(transaction, |cluster| &mut cluster.next_node)?);
    join_token::mark_used(transaction, hash, node)?;
    let record = NodeRecord {
        id: node.0,
        state: NodeState::Active.into(),
        joined_at: transaction.stamp(),
        ..given.clone()
    };
    transaction.put(&NodeKey { node }, &record);
    Ok(Done { number: node.0, created: true, ..Done::default() })
}

/// Assigns a boot number to a node's process, and records the node's addresses.
///
/// Instance ids contain the boot number. Invariant: **no two processes get the same boot number**,
/// even if one of them runs on a copy of the node's data folder. A rejection carries the current
/// boot number in `value`, so that the caller can retry with the next one.
pub(crate) fn register_boot(
    transaction: &mut Transaction<'_>,
    command: &RegisterBoot,
) -> Result<Done, Stop> {
    let mut record = existing(transaction, NodeId(command.node))?;
    level::check_version(transaction, &command.version)?;
    if command.process.len() != 16 {
        return Err(invalid(format!(
            "the token of a process has {} bytes, not 16",
            command.process.len()
        )));
    }
    // A process that joined or initialized the cluster already has its boot number, and only
    // registers its token here. So the current number counts as taken only if a different process
    // has registered a token for it.
    let is_taken = command.boot == record.boot
        && !record.boot_process.is_empty()
        && record.boot_process != command.process;
    if command.boot < record.boot || is_taken {
        let detail =
            format!("another process of node {} has registered boot {}", command.node, record.boot);
        return Err(refuse_with(RejectionCode::Stale, detail, record.boot));
    }
    if command.rpc_address.is_empty() {
        return Err(invalid("a node without an RPC address cannot be reached"));
    }
    record.boot = command.boot;
    record.boot_process.clone_from(&command.process);
    record.api_address.clone_from(&command.api_address);
    record.rpc_address.clone_from(&command.rpc_address);
    record.version.clone_from(&command.version);
    record.api_scheme.clone_from(&command.api_scheme);
    transaction.put(&NodeKey { node: NodeId(command.node) }, &record);
    Ok(Done { number: record.boot, ..Done::default() })
}

/// Permanently retires the ids of a node and its devices. The outcome counts the devices.
pub(crate) fn declare_lost(
    transaction: &mut Transaction<'_>,
    command: &DeclareNodeLost,
) -> Result<Done, Stop> {
    let key = NodeKey { node: NodeId(command.node) };
    let record = transaction.get(&key)?.ok_or_else(|| {
        refuse(RejectionCode::NotFound, format!("there is no node {}", command.node))
    })?;
    let nodes = read::rows::<NodeKey>(transaction.state(), &[], Direction::Forward)
        .collect::<Result<Vec<_>, StateError>>()?;
    if !nodes
        .iter()
        .any(|(other, record)| *other != key && record.state != i32::from(NodeState::Removed))
    {
        return Err(invalid("the last node of a cluster cannot be declared lost"));
    }
    transaction.put(&key, &NodeRecord { state: NodeState::Removed.into(), ..record });
    let devices = read::rows::<DeviceKey>(transaction.state(), &[], Direction::Forward)
        .collect::<Result<Vec<_>, StateError>>()?;
    let mut count = 0;
    for (key, device) in devices.into_iter().filter(|(_, device)| device.node == command.node) {
        transaction.put(&key, &DeviceRecord { state: DeviceState::Lost.into(), ..device });
        count += 1;
    }
    Ok(Done { number: command.node, count, ..Done::default() })
}

/// Returns a node's record. Rejects the command if the node is unknown or was removed.
pub(crate) fn existing(transaction: &Transaction<'_>, node: NodeId) -> Result<NodeRecord, Stop> {
    let record = transaction.get(&NodeKey { node })?;
    let record = record
        .ok_or_else(|| refuse(RejectionCode::NotFound, format!("there is no node {node}")))?;
    if record.state == i32::from(NodeState::Removed) {
        return Err(refuse(
            RejectionCode::Forbidden,
            format!("node {node} was removed from the cluster"),
        ));
    }
    Ok(record)
}
