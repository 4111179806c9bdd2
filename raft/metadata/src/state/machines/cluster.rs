//! Access to the cluster record, and allocation of ids from its counters.

use crate::keys::ClusterKey;
use crate::state::rejection::{Stop, refuse};
use crate::state::transaction::Transaction;
use crate::store::StateError;
use crate::wire::meta::v1::{ClusterRecord, RejectionCode};

/// Allocates the next id from one of the cluster's counters.
pub(crate) fn next(
    transaction: &mut Transaction<'_>,
    counter: impl FnOnce(&mut ClusterRecord) -> &mut u64,
) -> Result<u64, Stop> {
    let mut cluster = require(transaction)?;
    let counter = counter(&mut cluster);
    let number = *counter;
    *counter = number
        .checked_add(1)
        .ok_or_else(|| StateError::corrupt("a cluster id counter has overflowed"))?;
    transaction.put(&ClusterKey {}, &cluster);
    Ok(number)
}

/// Returns the cluster record. Rejects the command if the cluster is not initialized.
pub(crate) fn require(transaction: &Transaction<'_>) -> Result<ClusterRecord, Stop> {
    transaction
        .get(&ClusterKey {})?
        .ok_or_else(|| refuse(RejectionCode::NotFound, "there is no cluster yet"))
}
