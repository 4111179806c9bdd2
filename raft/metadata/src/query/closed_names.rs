//! Lists closed names, and finds those that a deletion must leave. The answers ignore all rights.

use std::collections::BTreeSet;

use skep_placement::ids::EntryId;

use crate::keys::ClosedNameKey;
use crate::state::files::tree::bytes_of;
use crate::state::files::{closed_name, path};
use crate::state::{limits, lineage, read};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::{ClosedName, ClosedNamePage, LeavingAnswer, LeavingQuery};

/// Returns the closed names that follow `after`.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn closed_names(
    state: &dyn ReadState,
    after: &ClosedName,
) -> Result<ClosedNamePage, StateError> {
    let folder = EntryId::try_from(after.folder.as_ref()).unwrap_or(EntryId([0; 16]));
    let entry = after.record.as_ref().and_then(|it| it.was.as_ref()).map(|it| it.entry.clone());
    let way = after.path.replace('\0', "");
    let after = ClosedNameKey::new(folder, &way, &entry.unwrap_or_default());
    let mut names = Vec::new();
    let mut bytes = 0;
    for row in read::rows_after(state, &[], &after).take(limits::CLOSED_NAMES_PER_PAGE) {
        let name = closed_name::message(row?);
        bytes += name.path.len();
        names.push(name);
        if bytes > limits::CLOSED_NAME_BYTES_PER_PAGE {
            break;
        }
    }
    Ok(ClosedNamePage { names })
}

/// Starts from the restrictions, so the work does not depend on the size of the folders.
pub(super) fn leaving(
    state: &dyn ReadState,
    query: &LeavingQuery,
) -> Result<LeavingAnswer, StateError> {
    let parsed = |id: &bytes::Bytes| EntryId::try_from(id.as_ref()).ok();
    let folders: BTreeSet<EntryId> = query.folders.iter().filter_map(parsed).collect();
    let is_below = |entry: EntryId| {
        let found = path::locate(state, entry)?;
        Ok::<_, StateError>(found.is_some_and(|it| it.chain.iter().any(|id| folders.contains(id))))
    };
    let mut answer = LeavingAnswer::default();
    for named in query.restricted.iter().filter_map(parsed) {
        for entry in lineage::index::below(state, named, |it| folders.contains(&it))? {
            let entry = entry?;
            answer.leaving.extend(is_below(entry)?.then(|| bytes_of(entry)));
        }
    }
    let mut previous = None;
    for row in read::rows::<ClosedNameKey>(state, &[], Direction::Forward) {
        let folder = row?.0.folder;
        if previous.replace(folder) != Some(folder) && is_below(folder)? {
            answer.anchors.push(bytes_of(folder));
        }
    }
    Ok(answer)
}
