//! Records how far the upgrade to level 6 has closed the copies beside restricted files. A gateway
//! does that work, because the rules and the files are in different groups.
//!
//! Invariant: the step runs once, so a rule that an administrator lifts afterwards stays lifted.

use crate::keys::ClusterKey;
use crate::state::limits;
use crate::state::rejection::{Stop, invalid, refuse};
use crate::state::transaction::Transaction;
use crate::store::StateError;
use crate::wire::meta::v1::{CopyClosing, Done, RejectionCode};

/// Makes the step due.
pub(crate) fn begin(transaction: &mut Transaction<'_>) -> Result<(), StateError> {
    if let Some(mut cluster) = transaction.get(&ClusterKey {})? {
        cluster.copy_closing = Some(Box::default());
        transaction.put(&ClusterKey {}, &cluster);
    }
    Ok(())
}

/// Stores the progress, unless another gateway is further.
pub(crate) fn advance(
    transaction: &mut Transaction<'_>,
    progress: &CopyClosing,
) -> Result<Done, Stop> {
    if progress.left_open.len() > limits::PAGE_MAX {
        return Err(invalid("the progress names too many files"));
    }
    let mut cluster = transaction.get(&ClusterKey {})?.unwrap_or_default();
    let stored = cluster.copy_closing.as_ref();
    if stored.is_none_or(|it| it.is_done || it.after > progress.after) {
        return Err(refuse(RejectionCode::Stale, "these copies have been examined already"));
    }
    cluster.copy_closing = Some(Box::new(progress.clone()));
    transaction.put(&ClusterKey {}, &cluster);
    Ok(Done::default())
}
