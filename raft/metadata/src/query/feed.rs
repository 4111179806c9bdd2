//! Reads pages of the change feed and the audit log.

use std::collections::BTreeMap;

use skep_placement::ids::EntryId;

use super::{Found, look_up_folder, page};
use crate::keys::{AppliedIndexKey, AuditKey, ByIdKey, ChangeKey, FeedBeginKey, FolderNameKey};
use crate::state::read;
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{
    AuditLine, AuditPage, AuditQuery, ChangeRecord, ChangesPage, ChangesQuery, EntryPlace,
    FeedChange,
};

pub(super) fn changes(state: &dyn ReadState, query: &ChangesQuery) -> Result<Found, StateError> {
    let within = match &query.within {
        None => None,
        Some(path) => match look_up_folder(state, Some(path))? {
            Ok(folder) => Some(folder.entry),
            Err(absence) => return Ok(Found::Absence(absence)),
        },
    };
    let mut answer = ChangesPage {
        last_index: query.after_index,
        last_sub: query.after_sub,
        end_index: read::get(state, &AppliedIndexKey {})?.unwrap_or(0),
        ..ChangesPage::default()
    };
    let begin = read::get(state, &FeedBeginKey {})?.unwrap_or_default();
    if (query.after_index, query.after_sub) < (begin.index, begin.sub) {
        answer.too_old = true;
        (answer.last_index, answer.last_sub) = (begin.index, begin.sub);
        return Ok(Found::Changes(answer));
    }
    let limit = page(query.limit);
    let after = ChangeKey { index: query.after_index, sub: query.after_sub };
    let mut names = FolderNames { state, known: BTreeMap::new() };
    for (looked_at, row) in read::rows_after::<ChangeKey>(state, &[], &after).enumerate() {
        if looked_at == limit {
            answer.more = true;
            break;
        }
        let (key, change): (ChangeKey, ChangeRecord) = row?;
        (answer.last_index, answer.last_sub) = (key.index, key.sub);
        if let Some(shown) = show(&mut names, within, key, change)? {
            answer.changes.push(shown);
        }
    }
    Ok(Found::Changes(answer))
}

/// Presents a change relative to the folder `within`, or to the whole tree. Returns `None` if the
/// change is outside that folder.
fn show(
    names: &mut FolderNames<'_>,
    within: Option<EntryId>,
    key: ChangeKey,
    change: ChangeRecord,
) -> Result<Option<FeedChange>, StateError> {
    let to = relative_path(names, within, &key, change.to.as_ref())?;
    let from = relative_path(names, within, &key, change.from.as_ref())?;
    let is_self = within.is_none_or(|within| change.entry.as_ref() == within.0.as_slice());
    if to.is_none() && from.is_none() && !is_self {
        return Ok(None);
    }
    Ok(Some(FeedChange {
        index: key.index,
        sub: key.sub,
        to_inside: to.is_some(),
        from_inside: from.is_some(),
        is_within: within.is_some() && is_self,
        path: to.unwrap_or_default(),
        path_was: from.unwrap_or_default(),
        change: Some(change),
    }))
}

/// Returns the path of `place` relative to `within` (by default, the root of its tree), or `None`
/// if it is outside. Ancestors have the names that they had at the time of the change.
fn relative_path(
    names: &mut FolderNames<'_>,
    within: Option<EntryId>,
    key: &ChangeKey,
    place: Option<&EntryPlace>,
) -> Result<Option<Vec<String>>, StateError> {
    let Some(place) = place else { return Ok(None) };
    let at = match within {
        None => Some(0),
        Some(within) => {
            place.chain.iter().position(|folder| folder.as_ref() == within.0.as_slice())
        }
    };
    let Some(at) = at else { return Ok(None) };
    let mut path = Vec::with_capacity(place.chain.len() - at);
    for folder in place.chain.iter().skip(at + 1) {
        path.push(names.at(read::stored_id(folder, "an entry id")?, key)?);
    }
    path.push(place.name.clone());
    Ok(Some(path))
}

/// A cache of the names that folders had at each change. Changes must be visited in order.
struct FolderNames<'a> {
    state: &'a dyn ReadState,
    /// The last name looked up for each folder, and the position of the rename that replaced it
    /// (`None` for the current name).
    known: BTreeMap<EntryId, (String, Option<(u64, u32)>)>,
}

impl FolderNames<'_> {
    fn at(&mut self, folder: EntryId, change: &ChangeKey) -> Result<String, StateError> {
        if let Some((name, ended)) = self.known.get(&folder)
            && ended.is_none_or(|ended| (change.index, change.sub) < ended)
        {
            return Ok(name.clone());
        }
        let after = FolderNameKey { folder, index: change.index, sub: change.sub };
        let found = match read::rows_after::<FolderNameKey>(self.state, &[&folder], &after)
            .next()
            .transpose()?
        {
            Some((key, name)) => (name, Some((key.index, key.sub))),
            None => (
                read::get(self.state, &ByIdKey { entry: folder })?
                    .map(|record| record.name)
                    .unwrap_or_default(),
                None,
            ),
        };
        let name = found.0.clone();
        self.known.insert(folder, found);
        Ok(name)
    }
}

pub(super) fn audit(state: &dyn ReadState, query: &AuditQuery) -> Result<Found, StateError> {
    let limit = page(query.limit);
    let after = AuditKey { index: query.after_index, sub: query.after_sub };
    let rows = read::rows_after::<AuditKey>(state, &[], &after).take(limit + 1);
    let mut lines = rows
        .map(|row| {
            row.map(|(key, record)| AuditLine {
                index: key.index,
                sub: key.sub,
                record: Some(record),
            })
        })
        .collect::<Result<Vec<_>, StateError>>()?;
    let more = lines.len() > limit;
    lines.truncate(limit);
    Ok(Found::Audit(AuditPage { lines, more }))
}
