//! Records since when each entry has been restricted, so that a name does not pass on a restriction
//! that came only after the entry had left it.
//!
//! Invariant: a restriction keeps its date through every edit of its grant or policy. One from
//! before level 4 has the date 0, which precedes every departure.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;

use super::gate::{Rules, folder_of};
use super::{bits, by_entry};
use crate::keys::GrantKey;
use crate::state::files::tree::bytes_of;
use crate::state::indexes::derived::GrantEffect;
use crate::state::{lineage, read};
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::wire::meta::v1::{EntryRights, GrantRecord, PolicyGroupRecord, RestrictionDate};

/// Returns the date of the oldest restriction on the lineage of each entry.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn restriction_dates(
    view: &SystemView,
    entries: &[Bytes],
) -> Result<Vec<RestrictionDate>, StateError> {
    let mut grants = BTreeSet::new();
    let mut needs_policies = false;
    let mut oldest = BTreeMap::new();
    for entry in entries {
        for row in by_entry::rows_naming(view, GrantEffect::Withholds, entry)? {
            grants.insert(row.map(|row| (row.role, row.workspace))?);
        }
        needs_policies = needs_policies || is_named_by_policy(view, entry)?;
    }
    let mut note = |entry: &[u8], index: u64| {
        let known = oldest.entry(lineage::of(entry).to_vec()).or_insert(index);
        *known = index.min(*known);
    };
    for (user, workspace) in grants {
        let grant = read::expect(view.state(), &GrantKey { user, workspace })?;
        for row in restricting_rows(&grant) {
            note(&row.entry, row.restricts_since);
        }
    }
    if needs_policies {
        for (entry, index) in view.policy_groups()?.iter().flat_map(of_policy) {
            note(&entry, index);
        }
    }
    let date = |entry: &Bytes| RestrictionDate {
        entry: entry.clone(),
        index: oldest.get(lineage::of(entry)).copied().unwrap_or(0),
    };
    Ok(entries.iter().map(date).collect())
}

/// Returns true if a security policy names an entry of this one's lineage.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn is_named_by_policy(view: &SystemView, entry: &[u8]) -> Result<bool, StateError> {
    Ok(Rules::of(view)?.folders().any(|named| lineage::are_related(&named.0, entry)))
}

/// Dates the rows of a grant that replaces `was` at a log index.
pub(crate) fn date_grant(grant: &mut GrantRecord, was: Option<&GrantRecord>, index: u64) {
    let before = was.into_iter().flat_map(restricting_rows);
    let before: BTreeMap<_, _> = before.map(|row| (&row.entry, row.restricts_since)).collect();
    let mut rows = std::mem::take(&mut grant.at);
    for row in &mut rows {
        let since = before.get(&row.entry).copied().unwrap_or(index);
        row.restricts_since = if bits::may_withhold(grant, row, bits::ALL) { since } else { 0 };
    }
    grant.at = rows;
}

/// Dates the entries that are named in a policy group which replaces `was` at a log index.
pub(crate) fn date_policy(
    group: &mut PolicyGroupRecord,
    was: Option<&PolicyGroupRecord>,
    index: u64,
) {
    let before = was.map(of_policy).unwrap_or_default();
    let date = |entry: Bytes| {
        let index = before.get(&entry).copied().unwrap_or(index);
        RestrictionDate { entry, index }
    };
    group.dates = of_policy(group).into_keys().map(date).collect();
}

fn restricting_rows(grant: &GrantRecord) -> impl Iterator<Item = &EntryRights> {
    grant.at.iter().filter(move |row| bits::may_withhold(grant, row, bits::ALL))
}

/// Returns the entries that a group names, with their dates.
fn of_policy(group: &PolicyGroupRecord) -> BTreeMap<Bytes, u64> {
    let stored: BTreeMap<_, _> = group.dates.iter().map(|it| (&it.entry, it.index)).collect();
    let resources = group.rules.iter().flat_map(|rule| &rule.resources);
    let named = resources.filter_map(|resource| folder_of(resource)).map(bytes_of);
    named.map(|entry| (entry.clone(), stored.get(&entry).copied().unwrap_or(0))).collect()
}
