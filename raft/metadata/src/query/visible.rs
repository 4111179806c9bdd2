//! Lists a folder of which some members may be hidden from the caller.
//!
//! Invariant: hidden members are dropped before anything is skipped or counted, so pages and totals
//! do not reveal them.

use std::collections::BTreeSet;

use skep_placement::ids::EntryId;

use super::{Found, list, notes_bytes, page, past};
use crate::state::path::Located;
use crate::state::reach::{Sight, Trail};
use crate::state::{entry, limits, read};
use crate::store::StateError;
use crate::wire::meta::v1::{EntryKind, EntryPage, ListQuery};

pub(super) fn list(
    sight: &Sight<'_>,
    folder: &Located,
    trail: &Trail,
    query: &ListQuery,
) -> Result<Found, StateError> {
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
    for row in past::members(sight.state, folder.entry, start, query.at) {
        let (name, current) = row?;
        if query.kind() != EntryKind::Unspecified && current.kind != query.kind {
            continue;
        }
        let member = sight.member_at(trail, &name, &current, query.at)?;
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
            let shown = list::show_member(sight.state, (folder.entry, &name), &current, query)?;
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
