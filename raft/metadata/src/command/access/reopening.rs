//! Records the times in which a cell was open, so that it shows them again after a reopening.
//!
//! Invariant: a time is recorded only if the members had access throughout it, under an owner who
//! was judged to pass on no more than the present one. In case of doubt, the past begins again.

use bytes::Bytes;

use crate::level::Level;
use crate::state::limits;
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::{StampRange, WorkspaceRecord};

/// Gives the roots of `cell` the open times of `was`, and the one that has ended, if any.
pub(super) fn carry_past(
    transaction: &Transaction<'_>,
    was: &WorkspaceRecord,
    cell: &mut WorkspaceRecord,
    resumed: &[Bytes],
) {
    if transaction.level() < Level::FIVE || cell.link.is_some() {
        return;
    }
    let has_ended = |end: u64| (1..=transaction.stamp()).contains(&end);
    // An end in the past takes effect only now.
    let end = if has_ended(was.access_end) {
        Some(was.access_end)
    } else {
        has_ended(cell.access_end).then(|| transaction.clock())
    };
    // A hand-over writes an ended cell without coming here, and has not vouched for its past.
    let is_certain = !has_ended(was.access_end) || was.changed_at < was.access_end;
    for root in &mut cell.roots {
        let mut known = was.roots.iter().filter(|known| !resumed.contains(&known.entry));
        let known = known.find(|it| it.datasource == root.datasource && it.entry == root.entry);
        root.open_before = known.map(|known| known.open_before.clone()).unwrap_or_default();
        let Some((known, until)) = known.zip(end) else { continue };
        root.shared_at = root.shared_at.max(transaction.clock());
        if known.shared_at < until {
            root.open_before.push(StampRange { from: known.shared_at, until });
            if !is_certain || root.open_before.len() > limits::CLOSED_PERIODS_MAX {
                root.open_before.clear();
            }
        }
    }
}
