//! Reads pages of the change feed and the audit log.

use std::collections::BTreeMap;

use bytes::Bytes;
use skep_placement::ids::EntryId;

use super::{Found, look_up_within, page, path_bytes};
use crate::keys::{
    AppliedIndexKey, AuditKey, ByIdKey, ChangeKey, Descending, FeedBeginKey, FolderNameKey,
    VersionKey,
};
use crate::state::access::reach::{Sight, Trail};
use crate::state::rights::bits;
use crate::state::{limits, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{
    AuditLine, AuditPage, AuditQuery, ChangeKind, ChangeRecord, ChangesPage, ChangesQuery,
    CurrentRecord, EntryPlace, FeedChange,
};

pub(super) fn changes(sight: &Sight<'_>, query: &ChangesQuery) -> Result<Found, StateError> {
    let state = sight.state;
    let within = match &query.within {
        None => None,
        Some(path) => match look_up_within(sight, path)? {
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
    let (mut bytes, mut last_folder) = (0, None);
    let mut rows = read::rows_after::<ChangeKey>(state, &[], &after).enumerate().peekable();
    while let Some((looked_at, row)) = rows.next() {
        if looked_at == limit || bytes > limit * limits::CHANGE_PATHS_BYTES {
            answer.more = true;
            break;
        }
        let (key, change): (ChangeKey, ChangeRecord) = row?;
        (answer.last_index, answer.last_sub) = (key.index, key.sub);
        let goes_on = matches!(rows.peek(), Some((_, Ok((at, next))))
            if at.index == key.index && next.entry == change.entry);
        // Rights take many reads to check, so first skip what happened elsewhere.
        if concerns(&change, within)
            && let Some(change) = if goes_on { without_draft(state, change)? } else { Some(change) }
            && let Some(change) = visible_part(sight, change, &mut last_folder)?
            && let Some(shown) = show(&mut names, within, key, change)?
        {
            bytes += path_bytes(&shown.path) + path_bytes(&shown.path_was);
            answer.changes.push(shown);
        }
    }
    Ok(Found::Changes(answer))
}

/// Leaves out a draft that a save has brought along. It was never current, and may be private.
fn without_draft(
    state: &dyn ReadState,
    change: ChangeRecord,
) -> Result<Option<ChangeRecord>, StateError> {
    let entry = read::stored_id(&change.entry, "an entry id")?;
    let key = VersionKey { entry, number: Descending(change.version_number) };
    if !read::get(state, &key)?.is_some_and(|version| version.is_draft) {
        return Ok(Some(change));
    }
    let is_first = change.kind() == ChangeKind::Created;
    Ok(is_first.then(|| ChangeRecord { version: Bytes::new(), size: 0, mtime: 0, ..change }))
}

/// Returns true if a change is about the folder `within`, or about something in it.
fn concerns(change: &ChangeRecord, within: Option<EntryId>) -> bool {
    let folders = change.to.iter().chain(&change.from).flat_map(|place| &place.chain);
    within.is_none_or(|within| folders.chain([&change.entry]).any(|id| *id == within.0.as_slice()))
}

/// Removes the locations of a change that the caller may not read, so that a move into or out of
/// the readable part of the tree looks like a creation or deletion. Returns `None` if nothing
/// remains. `last_folder` remembers the rights on one folder, because changes tend to come in runs.
fn visible_part(
    sight: &Sight<'_>,
    mut change: ChangeRecord,
    last_folder: &mut Option<(Vec<EntryId>, Trail)>,
) -> Result<Option<ChangeRecord>, StateError> {
    if sight.reach.is_none() {
        return Ok(Some(change));
    }
    if change.stamp < sight.since() || sight.was_closed(change.stamp) {
        return Ok(None);
    }
    if change.entry == EntryId::ROOT.0.as_slice() {
        return Ok(sight.shows_id(EntryId::ROOT)?.then_some(change));
    }
    let record = CurrentRecord {
        entry: change.entry.clone(),
        kind: change.entry_kind,
        size: change.size,
        mtime: change.mtime,
        ..CurrentRecord::default()
    };
    let before = change.stamp.saturating_sub(1);
    for (side, at) in [(&mut change.to, change.stamp), (&mut change.from, before)] {
        let Some(place) = side.as_ref() else { continue };
        let chain = place.chain.iter().map(|folder| read::stored_id(folder, "an entry id"));
        let chain = chain.collect::<Result<Vec<EntryId>, StateError>>()?;
        let known = last_folder.take().filter(|(known, _)| *known == chain);
        let folder = known.map_or_else(|| sight.along(&chain), |(_, folder)| Ok(folder))?;
        let mut trail = sight.former_member(&folder, &place.name, &record, at)?;
        if trail.is_recycled() {
            // If an entry entered and left a bin within one command, the history does not record
            // where it was deleted from. So also require the rights at its latest location.
            let entry = read::stored_id(&record.entry, "an entry id")?;
            trail.rights &= sight.last_trail(entry)?.rights;
        }
        if chain.first() != Some(&EntryId::ROOT) || !trail.allows(bits::READ) {
            *side = None;
        }
        *last_folder = Some((chain, folder));
    }
    Ok((change.to.is_some() || change.from.is_some()).then_some(change))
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
    if let Some(search) = &query.search {
        return super::audit_search::search(state, query, search);
    }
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
    Ok(Found::Audit(AuditPage { lines, more, progress: None }))
}
