//! Finds the rules of a bucket, and single versions of its keys.

use super::{Found, absent};
use crate::state::access::reach::Sight;
use crate::state::buckets::object::{FoundVersion, ObjectName};
use crate::state::buckets::{hold, root_rules};
use crate::state::files::entry;
use crate::state::implicit::KEY_NOTE;
use crate::state::read;
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{Absence, ContentAnswer, Entry, ObjectAnswer, ObjectQuery};

pub(super) fn rules(state: &dyn ReadState, root: &[u8]) -> Result<Found, StateError> {
    let Ok(root) = root.try_into() else { return Ok(absent(0)) };
    root_rules::of(state, root).map(Found::RootRules)
}

pub(super) fn version(sight: &Sight<'_>, query: &ObjectQuery) -> Result<ObjectAnswer, StateError> {
    let name = ObjectName::of(sight, query.path.as_ref(), query.is_folder)?;
    let mut answer = ObjectAnswer { is_versioned: name.is_some(), ..ObjectAnswer::default() };
    if let Some(name) = name
        && let Some(mut found) = find(sight, &name, query.id)?
    {
        answer.version = Some(found.kept.shown(found.id));
        answer.hold = read::get(sight.state, &hold::key_of(&name, found.id))?;
        answer.record = Some(name.record_of(found.id, &found.kept));
        answer.note_json = found.kept.notes.remove(KEY_NOTE).unwrap_or_default();
    }
    Ok(answer)
}

/// Begins the answer to a content query for a version of a key, with its entry and its record.
pub(super) fn open(
    sight: &Sight<'_>,
    name: &ObjectName,
    id: u64,
) -> Result<Result<ContentAnswer, Absence>, StateError> {
    let missing = Absence { unavailable_version: true, ..Absence::default() };
    let Some(found) = find(sight, name, Some(id))? else { return Ok(Err(missing)) };
    let id = found.id;
    if found.kept.is_marker() {
        return Ok(Err(Absence { marker: id, is_null_marker: found.kept.is_null, ..missing }));
    }
    if !found.trail.allows(sight.content_needs()) {
        return Ok(Err(Absence { forbidden: true, ..Absence::default() }));
    }
    let entry = Entry {
        name: name.names().last().unwrap_or_default().to_owned(),
        object_id: Some(id),
        ..entry::show_record(sight.state, None, &name.record_of(id, &found.kept), false)?
    };
    let version = found.kept.version;
    Ok(Ok(ContentAnswer { entry: Some(entry), version, ..ContentAnswer::default() }))
}

/// Names the marker on top of a key, if there is one.
pub(super) fn add_marker(
    sight: &Sight<'_>,
    name: &ObjectName,
    absence: &mut Absence,
) -> Result<(), StateError> {
    if let Some(found) = name.find(sight, None)?.filter(|found| found.kept.is_marker()) {
        absence.marker = found.id;
        absence.is_null_marker = found.kept.is_null;
    }
    Ok(())
}

fn find(
    sight: &Sight<'_>,
    name: &ObjectName,
    id: Option<u64>,
) -> Result<Option<FoundVersion>, StateError> {
    name.find(sight, id.map(|id| name.stored_id(sight.state, id)).transpose()?)
}
