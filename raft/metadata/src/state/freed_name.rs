//! Finds the two files of a save in several steps. `command::save` has the rules.

use bytes::Bytes;
use skep_placement::ids::EntryId;

use crate::keys::{ByIdKey, Descending, GoneKey, HistoryKey, TerminatedName};
use crate::state::path::{self, Lookup};
use crate::state::{name, read, tree};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{EntryPath, FreedName};

/// Returns the file that last had a free name, if a save may have freed it.
pub(crate) fn former(
    state: &dyn ReadState,
    parent: EntryId,
    name: &str,
) -> Result<Option<(EntryId, FreedName)>, StateError> {
    let Some(gone) = read::get(state, &GoneKey::new(parent, name))? else { return Ok(None) };
    let key =
        HistoryKey { parent, name: TerminatedName(name.to_owned()), until: Descending(gone.since) };
    let Some(was) = read::get(state, &key)?.and_then(|row| row.was) else { return Ok(None) };
    let entry = read::stored_id(&was.entry, "an entry id")?;
    Ok(of(state, entry)?.filter(|it| it.freed_at == gone.since).map(|it| (entry, it)))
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
            former(state, folder.entry, &name::composed(name))?
                .map(|(entry, _)| tree::bytes_of(entry))
        }
        _ => None,
    };
    Ok(found.unwrap_or_default())
}
