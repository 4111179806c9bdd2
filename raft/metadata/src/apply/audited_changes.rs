//! Compares the records that a command of the system group has written with what they were before,
//! for its audit line. This begins at level 5.
//!
//! It looks at the written rows instead of the command, so no way to change a record is missed.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use prost::Message;

use super::audited_facts::{Fact, Facts, facts_of};
use super::audited_names::Names;
use crate::keys::{GrantKey, StateKey, TokenKey, UserRolesKey};
use crate::store::StateError;
use crate::wire::meta::v1::AuditChange;

/// The size in bytes beyond which a line takes no further change.
const CHANGES_BYTES_MAX: usize = 4 << 10;
/// The length in bytes beyond which a value is cut.
const VALUE_BYTES_MAX: usize = 400;
/// The number of equal bytes that two cut values keep before their first difference.
const CONTEXT_BYTES: usize = 60;

/// Returns the differences. Roles come first, and the rows of which there can be many come last, so
/// that nobody can push a change of rights out of its line.
pub(super) fn changes(names: &Names<'_>) -> Result<Vec<AuditChange>, StateError> {
    let mut changes = Vec::new();
    let mut rows = Vec::from_iter(names.rows());
    rows.sort_by_key(|(key, _)| match key.first().copied().unwrap_or_default() {
        UserRolesKey::NUMBER => 0,
        GrantKey::NUMBER | TokenKey::NUMBER => 2,
        _ => 1,
    });
    for (key, row) in rows {
        let was = facts_of(names, key, row.was.as_ref())?;
        let is = facts_of(names, key, row.is.as_ref())?;
        if !add_differences(&mut changes, &was, &is) {
            break;
        }
    }
    Ok(changes)
}

/// Adds the differences between two states of a record. Returns false if not all of them fit.
pub(super) fn add_differences(changes: &mut Vec<AuditChange>, was: &Facts, is: &Facts) -> bool {
    let mut bytes: usize = changes.iter().map(Message::encoded_len).sum();
    for change in differences(was, is) {
        if bytes > CHANGES_BYTES_MAX {
            let field = "further changes".to_owned();
            let after = "not listed".to_owned();
            changes.push(AuditChange { field, after, ..AuditChange::default() });
            return false;
        }
        bytes += change.encoded_len();
        changes.push(change);
    }
    true
}

fn differences(was: &Facts, is: &Facts) -> Vec<AuditChange> {
    let old = by_key(was);
    let new = by_key(is);
    let object = if is.object.is_empty() { &was.object } else { &is.object };
    let mut seen = BTreeSet::new();
    let mut changes = Vec::new();
    for fact in is.all.iter().chain(&was.all).filter(|fact| seen.insert(key_of(fact))) {
        let (before, after) = match (old.get(&key_of(fact)), new.get(&key_of(fact))) {
            (Some(old), Some(new)) if old == new => continue,
            (Some(old), Some(new)) if old.shown == new.shown => (old.shown.as_str(), "replaced"),
            (Some(old), Some(new)) => (old.shown.as_str(), new.shown.as_str()),
            _ if fact.is_default => continue,
            (Some(old), None) => (old.shown.as_str(), ""),
            (None, _) => ("", fact.shown.as_str()),
        };
        let equal = before.bytes().zip(after.bytes()).take_while(|(a, b)| a == b).count();
        let is_long = before.len().max(after.len()) > VALUE_BYTES_MAX;
        let skipped = if is_long { equal.saturating_sub(CONTEXT_BYTES) } else { 0 };
        changes.push(AuditChange {
            object: excerpt(object, 0),
            field: excerpt(&fact.field, 0),
            before: excerpt(before, skipped),
            after: excerpt(after, skipped),
            datasource: fact.datasource,
            entry: fact.entry.clone(),
            path: String::new(),
        });
    }
    changes
}

fn key_of(fact: &Fact) -> (&str, &Bytes) {
    (&fact.field, &fact.entry)
}

fn by_key(facts: &Facts) -> BTreeMap<(&str, &Bytes), &Fact> {
    facts.all.iter().map(|fact| (key_of(fact), fact)).collect()
}

/// Returns the part of a text that begins after about `skipped` bytes and fits into a change.
fn excerpt(text: &str, skipped: usize) -> String {
    let (before, rest) = text.split_at(text.floor_char_boundary(skipped));
    let (shown, after) = rest.split_at(rest.floor_char_boundary(VALUE_BYTES_MAX));
    let dots = |cut: &str| if cut.is_empty() { "" } else { "…" };
    format!("{}{shown}{}", dots(before), dots(after))
}
