//! Finds the two files of a save in several steps. `command::files::save` has the rules.

use bytes::Bytes;
use skep_placement::ids::EntryId;

use crate::keys::{ByIdKey, Descending, GoneKey, HistoryKey, TerminatedName};
use crate::state::files::path::{self, Lookup};
use crate::state::files::tree;
use crate::state::read;
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{CurrentRecord, EntryKind, EntryPath, FreedName};

/// The entry that last had a name which is now free.
pub(crate) struct LastHolder {
    pub(crate) was: CurrentRecord,
    pub(crate) left_at: u64,
    was_borrowed: bool,
}

fn last_holder(
    state: &dyn ReadState,
    parent: EntryId,
    name: &str,
) -> Result<Option<LastHolder>, StateError> {
    let Some(gone) = read::get(state, &GoneKey::new(parent, name))? else { return Ok(None) };
    let key =
        HistoryKey { parent, name: TerminatedName(name.to_owned()), until: Descending(gone.since) };
    let was = read::get(state, &key)?.and_then(|row| row.was);
    Ok(was.map(|was| LastHolder { was, left_at: gone.since, was_borrowed: gone.was_borrowed }))
}

/// Returns the file that last had a free name as its own, however it left.
pub(crate) fn last_file(
    state: &dyn ReadState,
    parent: EntryId,
    name: &str,
) -> Result<Option<LastHolder>, StateError> {
    let last = last_holder(state, parent, name)?;
    Ok(last.filter(|it| it.was.kind() == EntryKind::File && !it.was_borrowed))
}

/// Returns the id of the [`last_file`] at a path, or an empty id.
pub(crate) fn predecessor(state: &dyn ReadState, path: &EntryPath) -> Result<Bytes, StateError> {
    let Ok((base, names)) = path::checked(Some(path)) else { return Ok(Bytes::new()) };
    let last = match (path::look_up(state, base, names)?, names.last()) {
        (Lookup::Missing { folder, .. }, Some(name)) => {
            last_file(state, folder.entry, &base.spelling(names.len() - 1).of_new(name))?
        }
        _ => None,
    };
    Ok(last.map(|it| it.was.entry).unwrap_or_default())
}

/// Returns the file that last had a free name, if a save may have freed it.
pub(crate) fn former(
    state: &dyn ReadState,
    parent: EntryId,
    name: &str,
) -> Result<Option<(EntryId, FreedName)>, StateError> {
    let Some(last) = last_holder(state, parent, name)? else { return Ok(None) };
    let entry = read::stored_id(&last.was.entry, "an entry id")?;
    Ok(of(state, entry)?.filter(|it| it.freed_at == last.left_at).map(|it| (entry, it)))
}

/// Returns the name that a save may have taken a file from.
pub(crate) fn of(state: &dyn ReadState, entry: EntryId) -> Result<Option<FreedName>, StateError> {
    Ok(read::get(state, &ByIdKey { entry })?.and_then(|record| record.freed))
}

/// Returns the id of the other file that a step at this path may concern, or an empty id.
pub(crate) fn partner(state: &dyn ReadState, path: &EntryPath) -> Result<Bytes, StateError> {
    let Ok((base, names)) = path::checked(Some(path)) else { return Ok(Bytes::new()) };
    let found = match (path::look_up(state, base, names)?, names.last()) {
        (Lookup::Found(file), _) => of(state, file.entry)?.map(|it| it.successor),
        (Lookup::Missing { folder, .. }, Some(name)) => {
            former(state, folder.entry, &base.spelling(names.len() - 1).of_new(name))?
                .map(|(entry, _)| tree::bytes_of(entry))
        }
        _ => None,
    };
    Ok(found.unwrap_or_default())
}
