//! Finds the relatives in or below a folder, without reading the deleted ones that saves leave.
//! A lineage is indexed from its first successor on, so ordinary entries cost no row.
//!
//! Invariant: each row of the index mirrors a current record. Once a lineage's mark is empty, none
//! is missing. Until then, readers go through all relatives.

use bytes::Bytes;
use skep_placement::ids::EntryId;

use super::{Lineage, of, relatives, successor};
use crate::keys::{ByIdKey, LineageKey, RelativeKey, TrailingName};
use crate::state::files::tree::bytes_of;
use crate::state::past::bin_role;
use crate::state::past::rule::PastRule;
use crate::state::transaction::Transaction;
use crate::state::{limits, read};
use crate::store::{Direction, ReadState, StateError};

type Entries<'a> = Box<dyn Iterator<Item = Result<EntryId, StateError>> + 'a>;

/// Iterates over an entry's relatives below the folders that `is_sought` accepts. It may yield
/// other relatives too, also deleted ones.
pub(crate) fn below<'a>(
    state: &'a dyn ReadState,
    entry: EntryId,
    is_sought: impl Fn(EntryId) -> bool,
) -> Result<Entries<'a>, StateError> {
    let Some(lineage) = complete(state, entry)? else {
        return Ok(Box::new(relatives(state, entry).map(|row| Ok(row?.0.entry))));
    };
    let mut parents = Vec::new();
    let mut next = Some(EntryId::ROOT);
    // A recycle bin can hold thousands of relatives, so each folder is judged once and skipped.
    while let Some(start) = next.map(|parent| key_at(lineage, parent, ""))
        && let Some((key, _)) = read::rows_from(state, &[&lineage], &start).next().transpose()?
    {
        let above = bin_role::records_upward(state, key.parent)?;
        let above = above.iter().filter_map(|it| EntryId::try_from(it.parent.as_ref()).ok());
        parents.extend(above.chain([key.parent]).any(&is_sought).then_some(key.parent));
        next = u128::from_be_bytes(key.parent.0).checked_add(1).map(|id| EntryId(id.to_be_bytes()));
    }
    let rows = parents.into_iter().flat_map(move |parent| rows_in(state, lineage, parent));
    Ok(Box::new(rows.map(|row| read::stored_id(&row?.1, "an entry id"))))
}

/// Returns the names of an entry's relatives in a folder. Those of deleted ones may be among them.
pub(crate) fn names_in(
    state: &dyn ReadState,
    entry: EntryId,
    folder: EntryId,
) -> Result<Vec<String>, StateError> {
    if let Some(lineage) = complete(state, entry)? {
        return rows_in(state, lineage, folder).map(|row| Ok(row?.0.name.0)).collect();
    }
    let rows = relatives(state, entry);
    let rows = rows.filter(|row| !row.as_ref().is_ok_and(|(_, it)| it.parent != folder.0[..]));
    rows.map(|row| Ok(row?.1.name)).collect()
}

/// Begins or continues to index an entry's lineage, with a bounded amount of work.
pub(crate) fn extend(transaction: &mut Transaction<'_>, entry: EntryId) -> Result<(), StateError> {
    let Some((lineage, mark)) = mark_of(transaction.state(), &entry.0)? else { return Ok(()) };
    let start = mark.unwrap_or_else(|| bytes_of(EntryId(successor(&entry.0, [0; 16]))));
    let Ok(entry) = EntryId::try_from(start.as_ref()) else { return Ok(()) };
    let rows = read::rows_from(transaction.state(), &[&lineage], &ByIdKey { entry });
    let rows = rows.take(limits::RELATIVES_PER_STEP + 1).collect::<Result<Vec<_>, StateError>>()?;
    let next = rows.get(limits::RELATIVES_PER_STEP).map(|(key, _)| bytes_of(key.entry));
    transaction.put(&LineageKey { lineage }, &next.unwrap_or_default());
    for (key, record) in rows.iter().filter(|(_, record)| record.unlinked_at == 0) {
        if let Ok(parent) = EntryId::try_from(record.parent.as_ref()) {
            transaction.put(&key_at(lineage, parent, &record.name), &bytes_of(key.entry));
        }
    }
    Ok(())
}

/// Returns the key of the row that must follow an entry's current record, if it needs one.
pub(crate) fn key_of(
    transaction: &Transaction<'_>,
    entry: &[u8],
    (parent, name): (EntryId, &str),
) -> Result<Option<RelativeKey>, StateError> {
    let marked = mark_of(transaction.state(), entry)?.filter(|(_, mark)| mark.is_some());
    Ok(marked.map(|(lineage, _)| key_at(lineage, parent, name)))
}

/// Removes a lineage's mark if `entry`, whose record has just been removed, was its last.
pub(crate) fn forget(transaction: &mut Transaction<'_>, entry: EntryId) -> Result<(), StateError> {
    if let Some((lineage, Some(_))) = mark_of(transaction.state(), &entry.0)?
        && relatives(transaction.state(), entry).next().transpose()?.is_none()
    {
        transaction.delete(&LineageKey { lineage });
    }
    Ok(())
}

/// Returns an entry's lineage and its mark, or `None` if it cannot be indexed.
fn mark_of(
    state: &dyn ReadState,
    entry: &[u8],
) -> Result<Option<(Lineage, Option<Bytes>)>, StateError> {
    let is_possible = PastRule::SAVES_COST_ALIKE.holds_in(state)?;
    let lineage = Lineage::try_from(of(entry)).ok().filter(|_| is_possible);
    lineage.map(|lineage| Ok((lineage, read::get(state, &LineageKey { lineage })?))).transpose()
}

fn complete(state: &dyn ReadState, entry: EntryId) -> Result<Option<Lineage>, StateError> {
    let marked = mark_of(state, &entry.0)?;
    Ok(marked.filter(|(_, mark)| mark.as_ref().is_some_and(Bytes::is_empty)).map(|(it, _)| it))
}

fn rows_in(
    state: &dyn ReadState,
    lineage: Lineage,
    parent: EntryId,
) -> impl Iterator<Item = Result<(RelativeKey, Bytes), StateError>> {
    read::rows::<RelativeKey>(state, &[&lineage, &parent], Direction::Forward)
}

fn key_at(lineage: Lineage, parent: EntryId, name: &str) -> RelativeKey {
    RelativeKey { lineage, parent, name: TrailingName(name.to_owned()) }
}
