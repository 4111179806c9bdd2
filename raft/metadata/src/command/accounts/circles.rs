//! Keeps the facts about circles that no role or user group holds. They are in the cluster record.
//!
//! Invariants:
//! - From level 6, `has_circles` is true exactly if a role or user group is kept apart.
//! - The rise to level 6 changes nobody's sight.

use crate::command::access::rights_revision;
use crate::keys::ClusterKey;
use crate::level::Level;
use crate::state::machines::cluster;
use crate::state::people::any_keeps_apart;
use crate::state::rejection::{Stop, invalid};
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::{Done, UserGroupRecord};

/// The reason for refusing a role or user group with both flags, of which only one would count.
pub(super) const BOTH_FLAGS: &str =
    "people who are kept apart never see everybody; turn one of the two off";

/// Notes whether a circle exists, after one was made or has ended.
pub(super) fn recount(transaction: &mut Transaction<'_>) -> Result<(), Stop> {
    if transaction.level() >= Level::SIX {
        let mut cluster = cluster::require(transaction)?;
        cluster.has_circles = any_keeps_apart(transaction.state())?;
        transaction.put(&ClusterKey {}, &cluster);
        rights_revision::raise(transaction);
    }
    Ok(())
}

/// Lets the people outside all circles go on seeing everybody, as they did below level 6.
pub(crate) fn rise_to_six(transaction: &mut Transaction<'_>) -> Result<(), Stop> {
    if any_keeps_apart(transaction.state())? {
        let mut cluster = cluster::require(transaction)?;
        cluster.has_circles = true;
        cluster.root_sees_everybody = true;
        transaction.put(&ClusterKey {}, &cluster);
    }
    Ok(())
}

/// Stores the only field of the root group that can change.
pub(super) fn put_root(
    transaction: &mut Transaction<'_>,
    root: &UserGroupRecord,
) -> Result<Done, Stop> {
    if root.keep_apart {
        return Err(invalid("the root group contains everybody, so it cannot be kept apart"));
    }
    let mut cluster = cluster::require(transaction)?;
    cluster.root_sees_everybody = root.sees_everybody;
    transaction.put(&ClusterKey {}, &cluster);
    rights_revision::raise(transaction);
    Ok(Done::default())
}
