//! The number of Raft groups that a cluster may have.

use crate::keys::NodeKey;
use crate::level::Level;
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::NodeState;

/// Returns the limit for the cluster's level and size.
pub(crate) fn groups_max(transaction: &Transaction<'_>) -> Result<u64, StateError> {
    if transaction.level() < Level::TWO {
        return Ok(limits::LEVEL_1_GROUPS_MAX);
    }
    let mut nodes = 0_u64;
    for row in read::rows::<NodeKey>(transaction.state(), &[], Direction::Forward) {
        nodes += u64::from(row?.1.state() == NodeState::Active);
    }
    Ok((nodes.max(1) * limits::GROUPS_PER_NODE_MAX).min(limits::GROUPS_MAX))
}
