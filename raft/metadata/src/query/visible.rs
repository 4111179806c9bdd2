//! Lists a folder of which some members may be hidden from the caller, or that has changed since
//! the first page was read.
//!
//! Invariant: hidden members are dropped before anything is skipped or counted, so pages and totals
//! do not reveal them.

use std::collections::BTreeSet;

use skep_placement::ids::EntryId;

use super::{Found, list, notes_bytes, page, past};
use crate::keys::ByIdKey;
use crate::state::access::reach::{Sight, Trail};
use crate::state::files::entry;
use crate::state::files::path::Located;
use crate::state::{limits, read};
use crate::store::StateError;
use crate::wire::meta::v1::{Entry, EntryKind, EntryPage, ListQuery};

pub(super) fn list(
    sight: &Sight<'_>,
    folder: &Located,
    trail: &Trail,
    query: &ListQuery,
) -> Result<Found, StateError> {
    if let Some(absence) = past::has_forgotten(sight.state, folder.entry, query.members_at)? {
        return Ok(Found::Absence(absence));
    }
    let shown = if query.at == 0 {
        entry::show(sight.state, folder, query.with_meta)?
    } else {
        let place = folder.place.as_ref().map(|(parent, name)| (*parent, name.as_str()));
        past::show(place, &folder.current)?
    };
    let mut answer =
        EntryPage { folder: Some(sight.present(shown, trail)), ..EntryPage::default() };
    let (limit, mut skip, mut noted_bytes) = (page(query.limit), query.skip, 0);
    let start = if query.count_total { "" } else { &query.after };
    let ways = if query.at == 0 { sight.ways()? } else { BTreeSet::new() };
    for row in past::members(sight.state, folder.entry, start, query.at.max(query.members_at)) {
        let (name, current) = row?;
        if query.kind() != EntryKind::Unspecified && current.kind != query.kind {
            continue;
        }
        let member =
            past::member_trail(sight, trail, (&name, &current), (query.at, query.members_at))?;
        if !member.allows(sight.listing_needs())
            && !ways.contains(&read::stored_id::<EntryId>(&current.entry, "an entry id")?)
        {
            continue;
        }
        answer.total += u64::from(query.count_total);
        if name <= query.after {
            continue;
        }
        if skip > 0 {
            skip -= 1;
        } else if answer.entries.len() < limit && noted_bytes < limits::PAGE_NOTES_BYTES {
            let mut shown = list::show_member(sight.state, (folder.entry, &name), &current, query)?;
            if query.members_at != 0 && !shown.meta.is_empty() && has_left(sight, &shown)? {
                shown.meta.clear();
            }
            noted_bytes += notes_bytes(&shown);
            answer.entries.push(sight.present(shown, &member));
        } else {
            answer.more = true;
            if !query.count_total {
                break;
            }
        }
    }
    Ok(Found::List(answer))
}

/// Returns true if a member is in another folder by now, where it may have got private notes.
fn has_left(sight: &Sight<'_>, member: &Entry) -> Result<bool, StateError> {
    let entry = read::stored_id(&member.entry, "an entry id")?;
    Ok(read::get(sight.state, &ByIdKey { entry })?.is_none_or(|now| now.parent != member.parent))
}
