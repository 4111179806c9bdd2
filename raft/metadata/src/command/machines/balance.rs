//! Marks pools as balanced, which lets the placement worker level their sets and protect zones.
//!
//! Invariant: a pool of an earlier release becomes balanced only when hardware is added, a zone
//! changes, or somebody asks, and only while no device is out. So neither an upgrade nor the first
//! outage after it starts such a move.

use skep_placement::cluster_view::{ClusterView, Device, DeviceState};

use crate::keys::{ClusterKey, PoolKey};
use crate::state::machines::topology;
use crate::state::read;
use crate::state::rejection::{Stop, refuse};
use crate::state::transaction::Transaction;
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{Done, PoolRecord, Rebalance, RejectionCode};

/// Runs a command, and balances all pools if it has added a device or changed a zone.
pub(crate) fn after_growth(
    transaction: &mut Transaction<'_>,
    command: impl FnOnce(&mut Transaction<'_>) -> Result<Done, Stop>,
) -> Result<Done, Stop> {
    let before = topology::view(transaction.state())?;
    let done = command(transaction)?;
    if balances_pools(&before, &topology::view(transaction.state())?) {
        mark(transaction, |_pool| true)?;
    }
    Ok(done)
}

/// Returns true if this change of the devices balances all pools, from level 5 on.
#[must_use]
pub fn balances_pools(before: &ClusterView, after: &ClusterView) -> bool {
    let is_new = |device: &Device| match before.device(device.id) {
        Some(was) => was.zone != device.zone,
        None => before.devices().all(|old| !after.have_same_positions(old.id, device.id)),
    };
    after.devices().any(is_new) && first_out(after).is_none()
}

/// Balances one pool or all, and has the placement worker lay them out again.
pub(crate) fn rebalance(transaction: &mut Transaction<'_>, command: Rebalance) -> Result<(), Stop> {
    if let Some(device) = first_out(&topology::view(transaction.state())?) {
        let detail = format!(
            "device {} is out of service; first bring it back, or run `skep device remove {0}`",
            device.id
        );
        return Err(refuse(RejectionCode::Unsafe, detail));
    }
    mark(transaction, |pool| command.pool.is_none_or(|id| id == pool.id))?;
    let mut cluster = read::expect(transaction.state(), &ClusterKey {})?;
    cluster.topology = transaction.position().index;
    transaction.put(&ClusterKey {}, &cluster);
    Ok(())
}

fn first_out(view: &ClusterView) -> Option<&Device> {
    view.devices().find(|device| device.state == DeviceState::Out)
}

fn mark(
    transaction: &mut Transaction<'_>,
    is_chosen: impl Fn(&PoolRecord) -> bool,
) -> Result<(), StateError> {
    let rows = read::rows::<PoolKey>(transaction.state(), &[], Direction::Forward);
    for (key, pool) in rows.collect::<Result<Vec<_>, _>>()? {
        if !pool.balanced && is_chosen(&pool) {
            transaction.put(&key, &PoolRecord { balanced: true, ..pool });
        }
    }
    Ok(())
}
