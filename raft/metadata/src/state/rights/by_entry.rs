//! Finds the grants, denials and security policies that name an entry, without reading the others.

use bytes::Bytes;
use skep_placement::ids::{EntryId, RecordId};

use super::cache;
use super::gate::Rules;
use crate::keys::indexes::GrantByEntryKey;
use crate::state::files::tree::bytes_of;
use crate::state::indexes::derived::GrantEffect;
use crate::state::people::record_bytes;
use crate::state::{lineage, read};
use crate::store::StateError;
use crate::system_view::SystemView;
use crate::system_view::indexed::KeyScan;
use crate::system_view::memo::read_once;
use crate::wire::meta::v1::{GrantId, Restrictions};

/// Returns true if [`super::restrictions`] has any entry.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn has_restricted_entries(view: &SystemView) -> Result<bool, StateError> {
    read_once(&view.decoded.has_restricted_entries, || {
        Ok(Rules::of(view)?.folders().next().is_some()
            || scan(view, GrantEffect::Withholds, &[])?.next().transpose()?.is_some())
    })
}

/// Returns one entry of [`super::restrictions`] that has the lineage of `entry`, if there is any.
/// It stands for all of them, because restrictions are compared by lineage.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn restricted_relative(view: &SystemView, entry: &[u8]) -> Result<Option<Bytes>, StateError> {
    if !has_restricted_entries(view)? {
        return Ok(None);
    }
    if let Some(row) = rows_naming(view, GrantEffect::Withholds, entry)?.next() {
        return Ok(Some(bytes_of(row?.entry)));
    }
    Ok(Rules::of(view)?.folders().find(|named| lineage::are_related(&named.0, entry)).map(bytes_of))
}

/// Like [`super::restricts_any`], for one entry.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn is_restricted(view: &SystemView, entry: &[u8]) -> Result<bool, StateError> {
    Ok(restricted_relative(view, entry)?.is_some())
}

/// Returns true if a grant, a denial or a security policy names an entry of this one's lineage.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn is_named(view: &SystemView, entry: &[u8]) -> Result<bool, StateError> {
    Ok(is_restricted(view, entry)?
        || rows_naming(view, GrantEffect::Gives, entry)?.next().transpose()?.is_some())
}

/// Returns the grants that have a row which gives a right on this very entry.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn grants_opening(view: &SystemView, entry: &[u8]) -> Result<Vec<GrantId>, StateError> {
    let mut grants = Vec::new();
    for row in rows_naming(view, GrantEffect::Gives, entry)? {
        let row = row?;
        if row.entry.0 == entry {
            let workspace = record_bytes(row.workspace);
            grants.push(GrantId { role: record_bytes(row.role), workspace, granted_at_was: 0 });
        }
    }
    Ok(grants)
}

/// Returns [`super::restrictions`] without its entries.
///
/// # Errors
/// [`StateError`] if the state cannot be read.
pub fn note_restrictions(view: &SystemView) -> Result<Restrictions, StateError> {
    let rules = Rules::of(view)?;
    Ok(Restrictions {
        namespaces: rules.tested_namespaces(),
        opening: rules.opening_tests(),
        ..Restrictions::default()
    })
}

/// Scans the rows of grants that have an effect on an entry of this one's lineage.
pub(crate) fn rows_naming<'a>(
    view: &'a SystemView,
    effect: GrantEffect,
    entry: &'a [u8],
) -> Result<KeyScan<'a, GrantByEntryKey>, StateError> {
    Ok(Box::new(scan(view, effect, lineage::of(entry))?.take_while(move |row| {
        row.as_ref().map_or(true, |row| lineage::are_related(&row.entry.0, entry))
    })))
}

/// Scans the rows with an effect by entry, from the first id that does not sort before `start`.
pub(super) fn scan<'a>(
    view: &'a SystemView,
    effect: GrantEffect,
    start: &[u8],
) -> Result<KeyScan<'a, GrantByEntryKey>, StateError> {
    let effect = effect as u8;
    let entry = EntryId(std::array::from_fn(|place| start.get(place).copied().unwrap_or(0)));
    let lowest = RecordId([0; 16]);
    let from = GrantByEntryKey { effect, entry, workspace: lowest, role: lowest };
    if view.is_indexed()? {
        let rows = read::rows_from(view.state(), &[&effect], &from);
        return Ok(Box::new(rows.map(|row| row.map(|(key, ())| key))));
    }
    let rows = cache::grants_by_entry(view)?.range(from..);
    Ok(Box::new(rows.take_while(move |row| row.effect == effect).cloned().map(Ok)))
}
