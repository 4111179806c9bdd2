//! Keeps the place of a replaced node until its successor has joined, or the node is forgotten.
//!
//! Invariant: a replacement never changes the `auto` profile. The old node stops counting in the
//! command with which the new one begins to count, which is the one that adds its first device.

use skep_placement::cluster_view::DeviceState;
use skep_placement::ids::NodeId;

use crate::command::machines::node;
use crate::keys::NodeKey;
use crate::level::Level;
use crate::state::machines::topology;
use crate::state::read;
use crate::state::rejection::{Stop, invalid, refuse};
use crate::state::transaction::Transaction;
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{NodeRecord, RejectionCode, Removal, RemovalStep};

/// Marks a node that is about to be declared lost.
pub(super) fn begin(transaction: &mut Transaction<'_>, removal: &Removal) -> Result<(), Stop> {
    if removal.step() != RemovalStep::Abandon {
        return Err(invalid("only a dead node can be replaced"));
    }
    let id = NodeId(removal.id);
    let view = topology::view(transaction.state())?;
    let mut own = view.devices().filter(|device| device.node == id && device.weight > 0);
    if !own.any(|device| matches!(device.state, DeviceState::Up | DeviceState::Out)) {
        let why = "this node is drained or has no device, so it has no place to keep; use \
                   `skep node remove`";
        return Err(refuse(RejectionCode::Unsafe, why));
    }
    let record = node::existing(transaction, id)?;
    transaction.put(&NodeKey { node: id }, &NodeRecord { replaced: true, ..record });
    Ok(())
}

/// Makes a node that is about to get its first device the successor of a waiting node. It prefers
/// one with the same name, then one in the same zone, and then the oldest.
pub(crate) fn finish(transaction: &mut Transaction<'_>, new: &NodeRecord) -> Result<(), Stop> {
    if transaction.level() < Level::FOUR {
        return Ok(());
    }
    let nodes = read::rows::<NodeKey>(transaction.state(), &[], Direction::Forward)
        .collect::<Result<Vec<_>, StateError>>()?;
    let waiting = nodes.into_iter().filter(|(_, old)| old.awaits_successor());
    let chosen = waiting.min_by_key(|(_, old)| (old.name != new.name, old.zone != new.zone));
    let Some((key, old)) = chosen else { return Ok(()) };
    let view = topology::view(transaction.state())?;
    if view.devices().all(|device| device.node.0 != new.id) {
        transaction.put(&key, &NodeRecord { successor: new.id, ..old });
    }
    Ok(())
}
