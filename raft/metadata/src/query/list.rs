//! Lists the members of a folder, in byte order of their names.

use super::{Found, look_up_at, not_a_folder, notes_bytes, page, past, visible};
use crate::keys::{CurrentKey, StampKey};
use crate::state::access::reach::Sight;
use crate::state::files::entry;
use crate::state::files::path::Located;
use crate::state::{limits, read};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::{CurrentRecord, Entry, EntryKind, EntryPage, FolderSums, ListQuery};
use skep_placement::ids::EntryId;

pub(super) fn list(sight: &Sight<'_>, query: &ListQuery) -> Result<Found, StateError> {
    let state = sight.state;
    let (folder, trail) = match look_up_at(sight, query.path.as_ref(), query.at)? {
        Ok(found) => found,
        Err(absence) => {
            return match sight.look_up_way(query.path.as_ref())?.filter(|_| query.at == 0) {
                Some(way) => visible::list(sight, &way, &sight.trail(&way)?, query),
                None => Ok(Found::Absence(absence)),
            };
        }
    };
    if !folder.is_folder() {
        let depth = query.path.as_ref().map_or(0, |path| path.names.len());
        return Ok(Found::Absence(not_a_folder(depth)));
    }
    if query.members_at != 0 && past::as_now(state, folder.entry, query.members_at)?.is_none() {
        return visible::list(sight, &folder, &trail, query);
    }
    if sight.reach.is_some() && (query.at != 0 || sight.may_hide_members(&trail)?) {
        return visible::list(sight, &folder, &trail, query);
    }
    if query.at != 0 {
        return list_past(state, &folder, query);
    }
    let is_any = query.kind == i32::from(EntryKind::Unspecified);
    let wanted = |current: &CurrentRecord| is_any || current.kind == query.kind;
    let mut skip = query.skip;
    let limit = page(query.limit);
    let mut page = EntryPage {
        folder: Some(entry::show(state, &folder, query.with_meta)?),
        ..EntryPage::default()
    };
    // Without a filter on the kind, skipped members need not be decoded.
    let unread =
        if is_any { usize::try_from(std::mem::take(&mut skip)).unwrap_or(usize::MAX) } else { 0 };
    let skipped = read::SkippedRows { rows: unread, mark_every: MARK_EVERY };
    let (marks, members) = past::members_now(state, folder.entry, &query.after, skipped)?;
    page.marks = marks.into_iter().take(MARKS_MAX).collect();
    let (mut passed, mut noted_bytes) = (0, 0);
    for row in members {
        let (name, current) = row?;
        if !wanted(&current) {
            continue;
        }
        if skip > 0 {
            skip -= 1;
            passed += 1;
            mark(&mut page, passed, &name);
            continue;
        }
        if page.entries.len() == limit || noted_bytes >= limits::PAGE_NOTES_BYTES {
            page.more = true;
            break;
        }
        let shown = show_member(state, (folder.entry, &name), &current, query)?;
        noted_bytes += notes_bytes(&shown);
        page.entries.push(sight.present(shown, &sight.member(&trail, &name, &current)?));
    }
    if query.count_total {
        let sums = page.folder.as_ref().and_then(|folder| folder.sums).unwrap_or_default();
        page.total = count(state, folder.entry, &sums, query)?;
    }
    page.folder = page.folder.map(|folder| sight.present(folder, &trail));
    Ok(Found::List(page))
}

/// Builds the client view of a member, with the notes that the query asks for.
pub(super) fn show_member(
    state: &dyn ReadState,
    place: (EntryId, &str),
    current: &CurrentRecord,
    query: &ListQuery,
) -> Result<Entry, StateError> {
    if query.at != 0 {
        return past::show(Some(place), current);
    }
    let mut shown = entry::show_record(state, Some(place), current, query.with_meta)?;
    if query.with_author {
        entry::add_copied_author(current, &mut shown);
    }
    if query.with_meta && !query.user.is_empty() {
        let entry = read::stored_id(&current.entry, "an entry id")?;
        shown.meta.extend(entry::own_note(state, entry, &query.user)?);
    }
    Ok(shown)
}

/// Counts a folder's current members of the requested kind.
pub(super) fn count(
    state: &dyn ReadState,
    folder: EntryId,
    sums: &FolderSums,
    query: &ListQuery,
) -> Result<u64, StateError> {
    let kind = EntryKind::try_from(query.kind).unwrap_or_default();
    if sums.members_counted {
        return Ok(match kind {
            EntryKind::File => sums.member_files,
            EntryKind::Folder => sums.member_folders,
            EntryKind::Unspecified => sums.member_files + sums.member_folders,
        });
    }
    if kind == EntryKind::Unspecified {
        return read::count::<CurrentKey>(state, &[&folder]);
    }
    let mut total = 0;
    for row in read::rows::<CurrentKey>(state, &[&folder], Direction::Forward) {
        total += u64::from(row?.1.kind() == kind);
    }
    Ok(total)
}

/// The interval, in members, between two *marks*. A mark is a name that is returned with a page, so
/// that a later page can resume there instead of skipping members from the start.
const MARK_EVERY: usize = 1_000;
/// The maximum number of marks in one answer.
const MARKS_MAX: usize = 1_000;

/// Adds a resume point (a mark) for the `number`th member if one is due.
fn mark(page: &mut EntryPage, number: u64, name: &str) {
    let is_marked = usize::try_from(number).is_ok_and(|number| number.is_multiple_of(MARK_EVERY));
    if is_marked && page.marks.len() < MARKS_MAX {
        page.marks.push(name.to_owned());
    }
}

/// Adds one member to the page's total, and marks it if a mark is due.
fn count_one(page: &mut EntryPage, name: &str) {
    page.total += 1;
    mark(page, page.total, name);
}

/// Lists a folder at a past instant. If it is unchanged since then, uses the faster ways of
/// skipping and counting current members.
fn list_past(
    state: &dyn ReadState,
    folder: &Located,
    query: &ListQuery,
) -> Result<Found, StateError> {
    let is_any = query.kind == i32::from(EntryKind::Unspecified);
    let wanted = |current: &CurrentRecord| is_any || current.kind == query.kind;
    let mut skip = query.skip;
    let limit = page(query.limit);
    let place = folder.place.as_ref().map(|(parent, name)| (*parent, name.as_str()));
    let settled = read::get(state, &StampKey {})?.unwrap_or(0) >= query.at;
    let as_now = past::as_now(state, folder.entry, query.at)?;
    let folder_shown = past::show(place, &folder.current)?;
    let changed_at = as_now.as_ref().map_or(0, |sums| sums.changed_at);
    let mut page = EntryPage {
        folder: Some(folder_shown),
        settled,
        as_now: changed_at,
        ..EntryPage::default()
    };
    let rows = if is_any && as_now.is_some() {
        let unread = usize::try_from(std::mem::take(&mut skip)).unwrap_or(usize::MAX);
        let skipped = read::SkippedRows { rows: unread, mark_every: MARK_EVERY };
        let (marks, members) = past::members_now(state, folder.entry, &query.after, skipped)?;
        page.marks = marks.into_iter().take(MARKS_MAX).collect();
        members
    } else {
        past::members(state, folder.entry, &query.after, query.at)
    };
    // The members of a changed folder must be counted individually. If this scan starts at the
    // first member, it counts them too, and continues past the end of the page.
    let counted = query.count_total && as_now.is_none();
    let counts_here = counted && query.after.is_empty();
    for row in rows {
        let (name, was) = row?;
        if !wanted(&was) {
            continue;
        }
        if counts_here {
            count_one(&mut page, &name);
        }
        if skip > 0 {
            skip -= 1;
            continue;
        }
        if page.entries.len() == limit {
            page.more = true;
            if counts_here {
                continue;
            }
            break;
        }
        page.entries.push(past::show(Some((folder.entry, &name)), &was)?);
    }
    if let Some(sums) = as_now.filter(|_| query.count_total) {
        page.total = count(state, folder.entry, &sums, query)?;
    }
    if counted && !counts_here {
        for row in past::members(state, folder.entry, "", query.at) {
            let (name, was) = row?;
            if wanted(&was) {
                count_one(&mut page, &name);
            }
        }
    }
    Ok(Found::List(page))
}
