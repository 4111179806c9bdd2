//! Lists a folder of which some members may be hidden from the caller, or that has changed since
//! the first page was read.
//!
//! Invariant: hidden members are dropped before anything is skipped or counted, so pages and totals
//! do not reveal them. The pages have no marks.

use std::collections::BTreeSet;

use skep_placement::ids::EntryId;

use super::past::PastMember;
use super::{Found, list, notes_bytes, page, past};
use crate::keys::{ByIdKey, CurrentKey};
use crate::state::access::reach::{PlainMembers, Sight, Trail};
use crate::state::files::entry;
use crate::state::files::path::Located;
use crate::state::{limits, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{CurrentRecord, Entry, EntryKind, EntryPage, ListQuery};

/// Decides which members of one folder a query lists.
struct MemberFilter<'a> {
    sight: Sight<'a>,
    trail: &'a Trail,
    query: &'a ListQuery,
    ways: BTreeSet<EntryId>,
    plain: Option<PlainMembers>,
}

impl MemberFilter<'_> {
    fn is_wanted(&self, record: &CurrentRecord) -> bool {
        self.query.kind() == EntryKind::Unspecified || record.kind == self.query.kind
    }

    fn trail_of(&self, member: &PastMember) -> Result<Trail, StateError> {
        let PastMember { name, record, is_still_there } = member;
        let ListQuery { at, members_at, .. } = *self.query;
        match &self.plain {
            Some(plain) if *is_still_there && members_at == 0 => {
                self.sight.staying_member_at((self.trail, plain), name, record, at)
            }
            Some(_) | None => {
                past::member_trail(&self.sight, self.trail, (name, record), (at, members_at))
            }
        }
    }

    fn is_listed(&self, member: &PastMember) -> Result<bool, StateError> {
        let is_plain = |plain: &PlainMembers| !plain.doubtful.contains(&member.name);
        if member.is_still_there && self.plain.as_ref().is_some_and(is_plain) {
            return Ok(true);
        }
        let entry: EntryId = read::stored_id(&member.record.entry, "an entry id")?;
        Ok(self.ways.contains(&entry) || self.trail_of(member)?.allows(self.sight.listing_needs()))
    }

    /// Returns the names of the hidden members of the wanted kind in an unchanged folder, in their
    /// order. Returns `None` if it takes a walk to find them.
    fn hidden(&self, folder: EntryId) -> Result<Option<Vec<String>>, StateError> {
        let Some(plain) = &self.plain else { return Ok(None) };
        let mut hidden = Vec::new();
        for name in &plain.doubtful {
            let record = read::get(self.sight.state, &CurrentKey::new(folder, name))?;
            let Some(record) = record.filter(|record| self.is_wanted(record)) else { continue };
            let member = PastMember { name: name.clone(), record, is_still_there: true };
            if !self.is_listed(&member)? {
                hidden.push(member.name);
            }
        }
        Ok(Some(hidden))
    }
}

pub(super) fn list(
    sight: &Sight<'_>,
    folder: &Located,
    trail: &Trail,
    query: &ListQuery,
) -> Result<Found, StateError> {
    let state = sight.state;
    if let Some(absence) = past::has_forgotten(state, folder.entry, query.members_at)? {
        return Ok(Found::Absence(absence));
    }
    let shown = if query.at == 0 {
        entry::show(state, folder, query.with_meta)?
    } else {
        let place = folder.place.as_ref().map(|(parent, name)| (*parent, name.as_str()));
        past::show(place, &folder.current)?
    };
    let mut answer =
        EntryPage { folder: Some(sight.present(shown, trail)), ..EntryPage::default() };
    let (limit, mut skip, mut noted_bytes) = (page(query.limit), query.skip, 0);
    let ways = if query.at == 0 { sight.ways()? } else { BTreeSet::new() };
    let plain = sight.plain_members(trail, query.at)?;
    let filter = MemberFilter { sight: *sight, trail, query, ways, plain };
    let at = query.at.max(query.members_at);
    let mut after = query.after.clone();
    let mut counts = query.count_total;
    if let Some(sums) = past::as_now(state, folder.entry, at)?
        && let Some(hidden) = filter.hidden(folder.entry)?
    {
        if std::mem::take(&mut counts) {
            let stored = list::count(state, folder.entry, &sums, query)?;
            answer.total = stored.saturating_sub(hidden.len() as u64);
        }
        if query.kind() == EntryKind::Unspecified {
            let last = last_skipped(state, folder.entry, &hidden, after, std::mem::take(&mut skip));
            let Some(last) = last? else { return Ok(Found::List(answer)) };
            after = last;
        }
    }
    for member in past::traced_members(state, folder.entry, if counts { "" } else { &after }, at)? {
        let member = member?;
        if !filter.is_wanted(&member.record) || !filter.is_listed(&member)? {
            continue;
        }
        answer.total += u64::from(counts);
        if member.name <= after {
            continue;
        }
        if skip > 0 {
            skip -= 1;
        } else if answer.entries.len() < limit && noted_bytes < limits::PAGE_NOTES_BYTES {
            let place = (folder.entry, member.name.as_str());
            let mut shown = list::show_member(state, place, &member.record, query)?;
            if query.members_at != 0 && !shown.meta.is_empty() && has_left(sight, &shown)? {
                shown.meta.clear();
            }
            noted_bytes += notes_bytes(&shown);
            answer.entries.push(sight.present(shown, &filter.trail_of(&member)?));
        } else {
            answer.more = true;
            if !counts {
                break;
            }
        }
    }
    Ok(Found::List(answer))
}

/// Passes over `skip` current members that are not hidden, without decoding them. Returns the name
/// after which the page begins, or `None` if the folder ends before.
fn last_skipped(
    state: &dyn ReadState,
    folder: EntryId,
    hidden: &[String],
    mut after: String,
    skip: u32,
) -> Result<Option<String>, StateError> {
    let hidden_until = |name: &String| hidden.partition_point(|other| other <= name);
    let mut left = usize::try_from(skip).unwrap_or(usize::MAX);
    while let Some(rows) = left.checked_sub(1) {
        let skipped = read::SkippedRows { rows, mark_every: usize::MAX };
        let (_, mut members) = past::members_now(state, folder, &after, skipped)?;
        let Some((last, _)) = members.next().transpose()? else { return Ok(None) };
        left = hidden_until(&last) - hidden_until(&after);
        after = last;
    }
    Ok(Some(after))
}

/// Returns true if a member is in another folder by now, where it may have got private notes.
fn has_left(sight: &Sight<'_>, member: &Entry) -> Result<bool, StateError> {
    let entry = read::stored_id(&member.entry, "an entry id")?;
    Ok(read::get(sight.state, &ByIdKey { entry })?.is_none_or(|now| now.parent != member.parent))
}
