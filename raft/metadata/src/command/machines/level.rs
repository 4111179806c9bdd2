//! The system group's checks of the cluster's level.
//!
//! Invariant: every member announces at least the level of the cluster.

use crate::command::access::copy_closing;
use crate::command::accounts::circles;
use crate::keys::{ClusterKey, NodeKey};
use crate::level::Level;
use crate::state::read;
use crate::state::rejection::{Stop, refuse};
use crate::state::transaction::Transaction;
use crate::store::Direction;
use crate::wire::meta::v1::{Done, NodeState, RaiseLevel, RejectionCode};

/// Checks that the level may rise. [`crate::apply`] raises it once the command has succeeded.
pub(crate) fn check_raise(
    transaction: &mut Transaction<'_>,
    command: &RaiseLevel,
) -> Result<Done, Stop> {
    let level = Level(command.level);
    if level <= transaction.level() {
        return Ok(Done::default());
    }
    for row in read::rows::<NodeKey>(transaction.state(), &[], Direction::Forward) {
        let (_, node) = row?;
        let is_ready =
            command.prepared_nodes.contains(&node.id) && level.admit(&node.version).is_ok();
        if !is_ready && node.state() != NodeState::Removed {
            let detail = format!(
                "node {} is not ready for level {level}; see `skep upgrade status`",
                node.id
            );
            return Err(refuse(RejectionCode::Unsafe, detail));
        }
    }
    if transaction.level() < Level::FOUR
        && level >= Level::FOUR
        && let Some(mut cluster) = transaction.get(&ClusterKey {})?
    {
        cluster.level_four_at = transaction.stamp();
        transaction.put(&ClusterKey {}, &cluster);
    }
    if transaction.level() < Level::SIX && level >= Level::SIX {
        copy_closing::begin(transaction)?;
        circles::rise_to_six(transaction)?;
    }
    Ok(Done::default())
}

/// Rejects the join or the boot of a node whose release is too old.
pub(crate) fn check_version(transaction: &Transaction<'_>, version: &str) -> Result<(), Stop> {
    let admitted = transaction.level().admit(version);
    admitted.map_err(|too_old| refuse(RejectionCode::Unsafe, too_old.to_string()))
}
