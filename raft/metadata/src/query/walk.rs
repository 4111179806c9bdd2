//! Lists all descendants of a folder in pages, depth-first, with parents before their members.
//!
//! A page resumes after the last path of the previous page, even if that entry no longer exists.
//! Concurrent changes are visible if they sort after that path, unless the query names an instant.

use skep_placement::ids::EntryId;

use super::past::Members;
use super::{Found, look_up_at, not_a_folder, page, past, path_bytes};
use crate::keys::CurrentKey;
use crate::state::access::reach::{Sight, Trail};
use crate::state::files::entry;
use crate::state::past::{bin_role, hidden_version};
use crate::state::rights::bits;
use crate::state::{limits, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{CurrentRecord, EntryKind, WalkEntry, WalkPage, WalkQuery};

/// The maximum number of missing files that a page names.
const MISSING_MAX: usize = 20;

/// A folder whose members are being walked.
struct FolderCursor<'a> {
    folder: EntryId,
    trail: Trail,
    /// The name of the last member visited.
    after: String,
    /// True if that member is a recycle bin.
    is_at_bin: bool,
    left: Members<'a>,
}

impl<'a> FolderCursor<'a> {
    fn new(
        state: &'a dyn ReadState,
        (folder, trail): (EntryId, Trail),
        after: &str,
        at: u64,
    ) -> Self {
        Self {
            folder,
            trail,
            after: after.to_owned(),
            is_at_bin: false,
            left: past::members(state, folder, after, at),
        }
    }
}

pub(super) fn walk(sight: &Sight<'_>, query: &WalkQuery) -> Result<Found, StateError> {
    let state = sight.state;
    let folder = match look_up_at(sight, query.path.as_ref(), query.at)? {
        Ok((folder, trail)) if folder.is_folder() => (folder.entry, trail),
        Ok(_) => {
            return Ok(Found::Absence(not_a_folder(
                query.path.as_ref().map_or(0, |path| path.names.len()),
            )));
        }
        Err(absence) => return Ok(Found::Absence(absence)),
    };
    if let Some(absence) = past::has_forgotten(state, folder.0, query.members_at)? {
        return Ok(Found::Absence(absence));
    }
    let (limit, at) = (page(query.limit), query.at.max(query.members_at));
    let mut answer = WalkPage::default();
    let mut open = resume(sight, folder, query, &mut answer)?;
    let mut paths_bytes = 0;
    while let Some(mut here) = open.pop() {
        let Some((name, current)) = here.left.next().transpose()? else { continue };
        let trail = past::member_trail(
            sight,
            &here.trail,
            (&name, &current),
            (query.at, query.members_at),
        )?;
        here.is_at_bin = current.is_bin(&name);
        let is_of_bin = here.is_at_bin || open.iter().any(|above| above.is_at_bin);
        if !trail.allows(sight.listing_needs()) {
            answer.is_incomplete |= was_listed(sight, &here.trail, (&name, &current), query.at)?;

            answer.has_withheld |= trail.allows(bits::READ) && !is_of_bin;
            open.push(here);
            continue;
        }
        if query.skips_missing
            && current.kind() == EntryKind::File
            && hidden_version::is_missing(state, &current, query.with_hidden)?
        {
            if !is_of_bin {
                note_missing(&mut answer, &open, &name);
            }
            open.push(here);
            continue;
        }
        if answer.entries.len() == limit || paths_bytes >= limits::PAGE_PATHS_BYTES {
            answer.more = true;
            break;
        }
        let place = Some((here.folder, name.as_str()));
        let shown = if query.at == 0 {
            entry::show_record(state, place, &current, false)?
        } else {
            past::show(place, &current)?
        };
        here.after = name;
        open.push(here);
        let names: Vec<String> = open.iter().map(|open| open.after.clone()).collect();
        paths_bytes += path_bytes(&names);
        let has_only_bin_name = !is_of_bin && bin_role::has_bin_name(&names);
        answer.entries.push(WalkEntry {
            names,
            has_only_bin_name,
            entry: Some(sight.present(shown, &trail)),
        });
        if let Some(folder) = folder_of(&current)? {
            open.push(FolderCursor::new(state, (folder, trail), "", at));
        }
    }
    Ok(Found::Walk(answer))
}

/// Reports a file that is left out. `above` leads to its folder.
fn note_missing(answer: &mut WalkPage, above: &[FolderCursor<'_>], name: &str) {
    answer.is_incomplete = true;
    if answer.missing.len() < MISSING_MAX {
        let names: Vec<&str> = above.iter().map(|it| it.after.as_str()).chain([name]).collect();
        answer.missing.push(super::restore::noted_path(&names.join("/")));
    }
}

/// Rebuilds the stack of folders along the last visited path, as far as they still exist.
fn resume<'a>(
    sight: &Sight<'a>,
    folder: (EntryId, Trail),
    query: &WalkQuery,
    answer: &mut WalkPage,
) -> Result<Vec<FolderCursor<'a>>, StateError> {
    let state = sight.state;
    let (mut open, at) = (Vec::new(), query.at.max(query.members_at));
    let mut here = Some(folder);
    for name in &query.after {
        let Some((folder, trail)) = here else { return Ok(open) };
        open.push(FolderCursor::new(state, (folder, trail.clone()), name, at));
        let current = if at == 0 {
            read::get(state, &CurrentKey::new(folder, name))?
        } else {
            past::member(state, folder, name, at)?
        };
        if let Some(cursor) = open.last_mut() {
            cursor.is_at_bin = current.as_ref().is_some_and(|it| it.is_bin(name));
        }
        here = match current {
            Some(current) => {
                let member = past::member_trail(
                    sight,
                    &trail,
                    (name, &current),
                    (query.at, query.members_at),
                )?;
                let (folder, is_listed) =
                    (folder_of(&current)?, member.allows(sight.listing_needs()));
                if folder.is_some() && !is_listed {
                    answer.is_incomplete |= was_listed(sight, &trail, (name, &current), query.at)?;
                }
                folder.zip(is_listed.then_some(member))
            }
            None => None,
        };
    }
    open.extend(here.map(|folder| FolderCursor::new(state, folder, "", at)));
    Ok(open)
}

/// Returns true if a member that is hidden now was listed at the instant `at`, outside of any bin.
fn was_listed(
    sight: &Sight<'_>,
    folder: &Trail,
    (name, current): (&str, &CurrentRecord),
    at: u64,
) -> Result<bool, StateError> {
    let then = sight.former_member(folder, name, current, at)?;
    Ok(then.allows(sight.listing_needs()) && !then.is_recycled())
}

fn folder_of(current: &CurrentRecord) -> Result<Option<EntryId>, StateError> {
    if current.kind == i32::from(EntryKind::Folder) {
        read::stored_id(&current.entry, "an entry id").map(Some)
    } else {
        Ok(None)
    }
}
