//! Remembers the paths of restricted entries that were deleted, the *closed names*. Unlike the
//! history, they last as long as their restrictions.
//!
//! Invariant: a closed name is stored under a folder that is in the tree, its *anchor*. It follows
//! that folder's moves, and goes to the parent in the command that deletes the folder.

use skep_placement::ids::EntryId;

use crate::keys::{ClosedNameKey, CurrentKey, TerminatedName};
use crate::state::files::editor_copy;
use crate::state::files::path::{self, Located};
use crate::state::past::bin_role;
use crate::state::past::rule::PastRule;
use crate::state::rejection::{Stop, id, invalid, required};
use crate::state::transaction::Transaction;
use crate::state::{limits, lineage, read};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::{ClosedName, ClosedNameRecord, Done, ForgetClosedNames};

type Row = (ClosedNameKey, ClosedNameRecord);

/// Closes the paths of the restricted entries at or below `top`, which is about to be deleted.
pub(crate) fn leave(transaction: &mut Transaction<'_>, top: &Located) -> Result<(), StateError> {
    let Some((parent, _)) = &top.place else { return Ok(()) };
    if !transaction.follows(PastRule::DELETIONS_CLOSE_NAMES) || !top.is_within(EntryId::ROOT) {
        return Ok(());
    }
    let state = transaction.state();
    let sent = transaction.restrictions();
    let below = sent.leaving.iter().chain(&sent.anchors).filter(|_| top.is_folder());
    let mut closed = Vec::new();
    for named in below.chain([&top.current.entry]) {
        let Ok(entry) = EntryId::try_from(named.as_ref()) else { continue };
        let is_restricted = sent.leaving.binary_search(named).is_ok();
        if !is_restricted && (!top.is_folder() || !has_rows(state, entry, "")?) {
            continue;
        }
        let found = path::locate(state, entry)?.filter(|it| it.is_within(top.entry));
        let Some(found) = found else { continue };
        if bin_role::is_within_bin(state, &found)? {
            continue;
        }
        let names = path::names_of(state, entry)?;
        let way = names.get(top.chain.len().saturating_sub(1)..).unwrap_or_default().join("/");
        for row in read::rows::<ClosedNameKey>(state, &[&entry], Direction::Forward) {
            let (key, record) = row?;
            let inner = format!("{way}/{}", key.path.0);
            closed.push((ClosedNameKey::new(*parent, &inner, &key.lineage.0), record));
        }
        let is_closed = is_restricted && !lies_beside_original(state, &found)?;
        closed.extend(is_closed.then(|| row_for(transaction, &found, *parent, &way)));
    }
    // Moves of an anchor can lengthen a path until no entry can ever have it.
    closed.retain(|(key, _)| key.path.0.matches('/').count() <= limits::FOLDER_DEPTH_MAX as usize);
    closed.into_iter().try_for_each(|row| store(transaction, row))
}

/// Returns true for an editor's copy whose name needs no row, because its original covers it.
fn lies_beside_original(state: &dyn ReadState, copy: &Located) -> Result<bool, StateError> {
    let Some((parent, name)) = &copy.place else { return Ok(false) };
    for original in editor_copy::originals(name, copy.kind) {
        let found = read::get(state, &CurrentKey::new(*parent, original))?;
        if found.is_some_and(|it| lineage::are_related(&it.entry, &copy.entry.0)) {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the row for an entry that this command deletes from a path below `folder`.
pub(crate) fn row_for(
    transaction: &Transaction<'_>,
    entry: &Located,
    folder: EntryId,
    way: &str,
) -> Row {
    let record = ClosedNameRecord {
        was: Some(entry.current.clone()),
        left_at: transaction.stamp(),
        rights_index: transaction.rights_index(),
    };
    (ClosedNameKey::new(folder, way, &entry.entry.0), record)
}

/// Writes a row, unless a later deletion has written it.
pub(crate) fn store(
    transaction: &mut Transaction<'_>,
    (key, record): Row,
) -> Result<(), StateError> {
    if transaction.get(&key)?.is_none_or(|it| it.rights_index <= record.rights_index) {
        transaction.put(&key, &record);
    }
    Ok(())
}

/// Gives a folder a closed name of the one that it continues.
pub(crate) fn adopt(
    transaction: &mut Transaction<'_>,
    folder: EntryId,
    name: &ClosedName,
) -> Result<(), Stop> {
    let (key, record) = row_of(name)?;
    Ok(store(transaction, (ClosedNameKey { folder, ..key }, record))?)
}

/// Drops the rows by which an entry's own path passes on its lineage.
pub(crate) fn reopen(transaction: &mut Transaction<'_>, at: &Located) -> Result<(), StateError> {
    if !transaction.follows(PastRule::DELETIONS_CLOSE_NAMES) {
        return Ok(());
    }
    let names = path::names_of(transaction.state(), at.entry)?;
    for (depth, folder) in at.chain.iter().enumerate() {
        let way = names.get(depth..).unwrap_or_default().join("/");
        transaction.delete(&ClosedNameKey::new(*folder, &way, &at.entry.0));
    }
    Ok(())
}

/// Drops rows that the leader has found to be of no more use.
pub(crate) fn forget(
    transaction: &mut Transaction<'_>,
    command: &ForgetClosedNames,
) -> Result<Done, Stop> {
    for name in command.names.iter().take(limits::PAGE_MAX) {
        let (key, _) = row_of(name)?;
        if transaction.get(&key)?.is_some_and(|it| it.rights_index <= command.as_of) {
            transaction.delete(&key);
        }
    }
    Ok(Done::default())
}

fn row_of(name: &ClosedName) -> Result<Row, Stop> {
    let record = required(name.record.as_ref(), "closed name")?;
    let entry: EntryId = id(&required(record.was.as_ref(), "entry")?.entry, "entry id")?;
    if name.path.contains('\0') {
        return Err(invalid("a path cannot contain NUL"));
    }
    Ok((ClosedNameKey::new(id(&name.folder, "folder id")?, &name.path, &entry.0), record.clone()))
}

/// Converts a row to the form in which it travels.
pub(crate) fn message((key, record): Row) -> ClosedName {
    ClosedName { folder: key.folder.0.to_vec().into(), path: key.path.0, record: Some(record) }
}

/// Returns true if a folder has a closed name whose path begins with `start`.
pub(crate) fn has_rows(
    state: &dyn ReadState,
    folder: EntryId,
    start: &str,
) -> Result<bool, StateError> {
    let from = ClosedNameKey::new(folder, start, &[]);
    let first = read::rows_from(state, &[&folder], &from).next().transpose()?;
    Ok(first.is_some_and(|(key, _)| key.path.0.starts_with(start)))
}

/// Returns the records of one path below a folder.
pub(crate) fn at(
    state: &dyn ReadState,
    folder: EntryId,
    way: String,
) -> Result<Vec<ClosedNameRecord>, StateError> {
    let way = TerminatedName(way);
    let rows = read::rows::<ClosedNameKey>(state, &[&folder, &way], Direction::Forward);
    rows.take(limits::PATH_HOLDERS_MAX).map(|row| row.map(|(_, record)| record)).collect()
}
