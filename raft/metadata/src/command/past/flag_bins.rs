//! Flags the folders of level 1 that are named like a recycle bin, as bins or as ordinary folders.
//! The same scan indexes the lineages that old logs have left.
//!
//! Invariant: a folder that protects a deleted entry, now or in its history, is flagged as a bin.
//! A flag never changes, so the scan can be repeated.

use skep_placement::ids::{EntryId, Stamp};

use crate::keys::{ByIdKey, CurrentKey, HistoryKey, LimitsKey, RecycledKey};
use crate::state::access::reach::{BIN, origin};
use crate::state::files::tree;
use crate::state::past::rule::PastRule;
use crate::state::rejection::Stop;
use crate::state::transaction::Transaction;
use crate::state::{limits, lineage, read};
use crate::store::{Direction, StateError};
use crate::wire::meta::v1::{BinRole, ByIdRecord, CurrentRecord, Done, FlagBins};

/// Handles the next entries. The outcome's cursor resumes the scan, and is empty at the end.
pub(crate) fn step(transaction: &mut Transaction<'_>, command: &FlagBins) -> Result<Done, Stop> {
    let mut last = EntryId::try_from(command.after.as_ref()).unwrap_or(EntryId::ROOT);
    let rows = read::rows_after(transaction.state(), &[], &ByIdKey { entry: last })
        .take(limits::PAGE_MAX)
        .collect::<Result<Vec<(ByIdKey, ByIdRecord)>, _>>()?;
    let is_indexing = transaction.follows(PastRule::SAVES_COST_ALIKE);
    if rows.is_empty() {
        let mut known = transaction.get(&LimitsKey {})?.unwrap_or_default();
        known.are_bins_flagged = true;
        known.are_lineages_indexed = is_indexing;
        transaction.put(&LimitsKey {}, &known);
        return Ok(Done::default());
    }
    let is_flagging =
        !is_indexing || !transaction.get(&LimitsKey {})?.is_some_and(|it| it.are_bins_flagged);
    for (key, record) in rows {
        if lineage::are_related(&last.0, &key.entry.0) {
            lineage::index::extend(transaction, key.entry)?;
        }
        last = key.entry;
        if is_flagging && origin::is_bin_name(&record.name) {
            settle(transaction, key.entry)?;
        }
        if is_flagging
            && (record.recycled_at, record.unlinked_at) == (0, 0)
            && let Ok(parent) = EntryId::try_from(record.parent.as_ref())
            && settle(transaction, parent)? == BinRole::Bin
        {
            let (recycled_at, (_, record)) = (transaction.stamp(), tree::by_id(transaction, last)?);
            transaction.put(&RecycledKey { since: Stamp(recycled_at), entry: last }, &());
            transaction.put(&key, &ByIdRecord { recycled_at, ..record });
        }
        if transaction.reads() > limits::UPKEEP_READS {
            break;
        }
    }
    Ok(Done { cursor: tree::bytes_of(last), ..Done::default() })
}

/// Returns an entry's flag, which is set first if the entry needs one.
pub(crate) fn settle(
    transaction: &mut Transaction<'_>,
    entry: EntryId,
) -> Result<BinRole, StateError> {
    let mut record = transaction.get(&ByIdKey { entry })?.unwrap_or_default();
    if record.bin_role() == BinRole::Bin
        || !record.can_be_bin()
        || !origin::is_bin_name(&record.name)
    {
        return Ok(record.bin_role());
    }
    let had_name = record.name == BIN || record.places().name_before_bin() == Some(BIN);
    let is_bin = had_name && has_served_as_bin(transaction, entry)?;
    record.set_bin_role(if is_bin { BinRole::Bin } else { BinRole::Ordinary });
    transaction.put(&ByIdKey { entry }, &record);
    if record.unlinked_at == 0 {
        let key = CurrentKey::new(read::stored_id(&record.parent, "a parent id")?, &record.name);
        let current = read::expect(transaction.state(), &key)?;
        transaction.put(&key, &CurrentRecord { bin_role: record.bin_role, ..current });
    }
    Ok(record.bin_role())
}

/// Returns true if a present or former member of a folder has an origin, or if it was emptied.
fn has_served_as_bin(transaction: &Transaction<'_>, folder: EntryId) -> Result<bool, StateError> {
    let (state, sums) = (transaction.state(), transaction.sums(folder)?.unwrap_or_default());
    if sums.may_hold_recycled || (sums.files + sums.folders == 0 && !sums.no_name_gone) {
        return Ok(true);
    }
    for row in
        read::rows::<CurrentKey>(state, &[&folder], Direction::Forward).take(limits::PAGE_MAX)
    {
        let (_, member) = tree::by_id(transaction, read::stored_id(&row?.1.entry, "an entry id")?)?;
        if member.deleted_at != 0 || member.recycled_at != 0 {
            return Ok(true);
        }
    }
    for row in
        read::rows::<HistoryKey>(state, &[&folder], Direction::Forward).take(limits::PAGE_MAX)
    {
        if row?.1.deleted_at != 0 {
            return Ok(true);
        }
    }
    Ok(false)
}
