//! At level 1, an overwrite adds a version only to a file that is restricted or shared.

use skep_placement::ids::EntryId;

use crate::command::access::replacement::{Replacement, is_shared};
use crate::state::files::path::Located;
use crate::state::rejection::Stop;
use crate::state::rights::bits;
use crate::state::transaction::Transaction;

/// Returns true if `existing` is a shared file that can take `source` as its next version. That is
/// not allowed if `source` has a restriction that `existing` lacks, because the share would then
/// expose restricted content.
pub(in crate::command) fn can_keep_share(
    transaction: &Transaction<'_>,
    source: &Located,
    existing: &Located,
) -> Result<bool, Stop> {
    Ok(is_shared(transaction, existing)
        && !source.is_folder()
        && source.is_within(EntryId::ROOT)
        && transaction.source_sight().trail(source)?.allows(bits::DOWNLOAD)
        && transaction.sight().trail(existing)?.allows(bits::CHANGE)
        && !Replacement::Successor(existing.entry).lifts_restriction(transaction, source)?)
}
