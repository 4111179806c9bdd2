//! Records requests for a scrub, comparisons of the replicas, and the progress of a pass.
//!
//! Invariant: a pass advances only from the position that its proposer saw, so a former leader can
//! neither move it back nor count a shard twice.

use crate::keys::ScrubKey;
use crate::state::rejection::{Stop, refuse, required};
use crate::state::transaction::Transaction;
use crate::wire::meta::v1::scrub_command::What;
use crate::wire::meta::v1::{Done, RejectionCode, RequestScrub, ScrubCommand, ScrubPass};

/// Records a request, which the leaders of all groups then find in the system group.
pub(crate) fn request(
    transaction: &mut Transaction<'_>,
    command: RequestScrub,
) -> Result<(), Stop> {
    let mut record = transaction.get(&ScrubKey {})?.unwrap_or_default();
    record.requested_at = transaction.stamp();
    if command.after_loss {
        record.loss_at = record.requested_at;
    }
    transaction.put(&ScrubKey {}, &record);
    Ok(())
}

pub(crate) fn apply(
    transaction: &mut Transaction<'_>,
    command: &ScrubCommand,
) -> Result<Done, Stop> {
    let mut record = transaction.get(&ScrubKey {})?.unwrap_or_default();
    match required(command.what.as_ref(), "operation")? {
        What::CompareReplicas(compare) => {
            record.compared_at = compare.clock;
            record.compared_index = transaction.position().index;
            record.compared_request = record.compared_request.max(compare.request);
        }
        What::Advance(advance)
            if advance.was.unwrap_or_default() == record.pass.unwrap_or_default() =>
        {
            let was = advance.was.unwrap_or_default();
            record.pass = advance.is.map(|is| {
                let is_new = is.number != was.number;
                let start_stamp = if is_new { transaction.stamp() } else { was.start_stamp };
                ScrubPass { start_stamp, ..is }
            });
        }
        What::Advance(_) => {
            return Err(refuse(RejectionCode::Stale, "another node has advanced the scrub"));
        }
    }
    transaction.put(&ScrubKey {}, &record);
    Ok(Done::default())
}
