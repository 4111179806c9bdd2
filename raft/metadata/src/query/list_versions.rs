//! Lists the versions and markers of a versioned root, by merging its keys with its kept rows.
//!
//! Invariant: a page seeks to its first row and past each common prefix, so its cost depends
//! neither on the size of the bucket nor on the number of a key's versions.

use skep_placement::ids::EntryId;

use super::{Found, list_keys};
use crate::state::access::reach::Sight;
use crate::state::buckets::object::{self, ObjectName};
use crate::state::rights::bits;
use crate::state::{limits, object_id, read};
use crate::store::StateError;
use crate::wire::meta::v1::{KeysQuery, ListedKey, ObjectVersion};

pub(super) fn list(sight: &Sight<'_>, query: &KeysQuery) -> Result<Found, StateError> {
    let mut found = list_keys::list(sight, query)?;
    let root = query.root.as_ref().filter(|root| root.names.is_empty());
    if let Found::Keys(page) = &mut found
        && let Some(root) = root.and_then(|root| EntryId::try_from(root.base.as_ref()).ok())
        && object::shows_versions(sight, root)?
    {
        let query = &KeysQuery { after_id: after_id(sight, root, query)?, ..query.clone() };
        let limit = usize::try_from(query.limit).unwrap_or(usize::MAX).min(limits::PAGE_MAX);
        let end = page.keys.last().filter(|_| page.more).map(|last| last.key.clone());
        let mut keys = Vec::from_iter(promoted(sight, root, query)?);
        keys.append(&mut page.keys);
        for listed in &mut keys {
            listed.object = listed.current.as_ref().map(|current| ObjectVersion {
                id: current.object_id,
                is_marker: false,
                is_latest: true,
                is_null: current.is_null,
            });
        }
        keys.extend(kept(sight, root, query, limit + 1)?);
        // The sort is stable, so each key's current version stays before its kept ones.
        keys.sort_by(|one, other| one.key.cmp(&other.key));
        keys.dedup_by(|one, other| one.current.is_none() && one.key == other.key);
        keys.retain(|listed| end.as_ref().is_none_or(|end| listed.key <= *end));
        page.more |= keys.len() > limit;
        keys.truncate(limit);
        page.keys = keys;
    }
    Ok(found)
}

/// Returns the stored id of the version after which the page begins.
fn after_id(sight: &Sight<'_>, root: EntryId, query: &KeysQuery) -> Result<u64, StateError> {
    let key = query.after.strip_prefix(&query.root_key);
    let Some(key) = key.filter(|key| query.is_after_null && !key.contains('\0')) else {
        return Ok(query.after_id);
    };
    ObjectName { root, key: key.to_owned() }.stored_id(sight.state, object_id::NULL)
}

/// Returns the current version of the key at which the last page ended, if that page lacked it. A
/// client that deletes each page promotes such a version.
fn promoted(
    sight: &Sight<'_>,
    root: EntryId,
    query: &KeysQuery,
) -> Result<Option<ListedKey>, StateError> {
    let after = &query.after;
    if let Some(key) = after.strip_prefix(&query.root_key).filter(|key| !key.is_empty())
        && after.starts_with(&query.prefix)
        && common_prefix(query, after).is_none()
        && let Some(found) = (ObjectName { root, key: key.to_owned() }).current(sight.state)?
        && found.current.object_id < query.after_id
        && !found.current.implicit
        && sight.shows(&found)?
    {
        let current = Some(found.current);
        return Ok(Some(ListedKey { key: after.clone(), current, object: None }));
    }
    Ok(None)
}

/// Returns the first kept rows of the page, or the common prefixes that stand for them.
fn kept(
    sight: &Sight<'_>,
    root: EntryId,
    query: &KeysQuery,
    limit: usize,
) -> Result<Vec<ListedKey>, StateError> {
    let seek = |from: &str, id: u64| {
        let before_all = (from < query.root_key.as_str()).then_some("");
        let key = from.strip_prefix(&query.root_key).or(before_all)?;
        // No key has a NUL, so all rows of the part before one are passed.
        let (key, id) = key.split_once('\0').map_or((key, id), |(head, _)| (head, 0));
        let after = ObjectName { root, key: key.to_owned() }.kept(id);
        Some(read::rows_after(sight.state, &[&root], &after))
    };
    let mut rows = if query.prefix > query.after {
        seek(&query.prefix, u64::MAX)
    } else {
        seek(&query.after, query.after_id)
    };
    let mut found: Vec<ListedKey> = Vec::new();
    while found.len() < limit
        && let Some(row) = rows.as_mut().and_then(Iterator::next)
    {
        let (place, kept) = row?;
        let id = place.id.0;
        let name = ObjectName { root, key: place.key.0 };
        let key = format!("{}{}", query.root_key, name.key);
        if !key.starts_with(&query.prefix) {
            break;
        }
        if !sight.kept_trail(&name, id, &kept)?.allows(bits::READ) {
            continue;
        }
        let Some(common) = common_prefix(query, &key) else {
            let current = Some(name.record_of(id, &kept));
            found.push(ListedKey { key, current, object: Some(kept.shown(id)) });
            continue;
        };
        rows = seek(&key.max(format!("{common}{}", char::MAX)), 0);
        if common > *found.last().map_or(&query.after, |last| &last.key) {
            found.push(ListedKey { key: common, current: None, object: None });
        }
    }
    Ok(found)
}

fn common_prefix(query: &KeysQuery, key: &str) -> Option<String> {
    let rest = key.strip_prefix(&query.prefix).filter(|_| !query.delimiter.is_empty())?;
    let (head, _) = rest.split_once(&query.delimiter)?;
    Some(format!("{}{head}{}", query.prefix, query.delimiter))
}
