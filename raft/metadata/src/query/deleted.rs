//! Finds the permanently deleted files and the hidden versions that still take space.
//!
//! No queue lists the files that a versioning policy keeps beyond the history, so this pages
//! through all entries.

use std::collections::BTreeMap;

use skep_placement::ids::EntryId;

use crate::keys::{ByIdKey, Descending, KeptKey, StateKey, TerminatedName, VersionKey};
use crate::state::files::tree;
use crate::state::past::{deletion, hidden_version};
use crate::state::{limits, read};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::{DeletedPage, DeletedQuery, EntryKind};

pub(super) fn page(state: &dyn ReadState, query: &DeletedQuery) -> Result<DeletedPage, StateError> {
    if query.kept {
        return kept_page(state, query);
    }
    let after = ByIdKey { entry: EntryId::try_from(query.after.as_ref()).unwrap_or(EntryId::ROOT) };
    let (mut page, mut deletions) = (DeletedPage::default(), BTreeMap::new());
    for (number, row) in (1..=limits::PAGE_MAX).zip(read::rows_after(state, &[], &after)) {
        let (ByIdKey { entry }, record) = row?;
        if number == limits::PAGE_MAX {
            page.cursor = tree::bytes_of(entry);
        }
        if record.kind() != EntryKind::File {
            continue;
        }
        // The linked files of one folder share their fate, so it is looked up once.
        let parent = EntryId::try_from(record.parent.as_ref()).ok();
        let judged = parent.filter(|_| record.unlinked_at == 0).unwrap_or(entry);
        let since = match deletions.get(&judged) {
            Some(known) => *known,
            None => deletion::purgeable_since(state, judged)?,
        };
        deletions.insert(judged, since);
        if since.is_some_and(|since| since <= query.deleted_until)
            && let Some(bytes) = version_bytes(state, entry)?
        {
            page.files.push(tree::bytes_of(entry));
            page.bytes += bytes;
            page.expired_bytes += if record.reaped { bytes } else { 0 };
        } else if record.last_version > 1 {
            add_hidden(state, entry, query.deleted_until, &mut page)?;
        }
    }
    Ok(page)
}

/// Sums up the versions that only a bucket keeps, which the group's totals do not count.
fn kept_page(state: &dyn ReadState, query: &DeletedQuery) -> Result<DeletedPage, StateError> {
    let first = KeptKey { root: EntryId::ROOT, key: TerminatedName::default(), id: Descending(0) };
    let after = KeptKey::from_bytes(&query.after).unwrap_or(first);
    let mut page = DeletedPage::default();
    for (number, row) in (1..=limits::PAGE_MAX).zip(read::rows_after(state, &[], &after)) {
        let (key, kept) = row?;
        if number == limits::PAGE_MAX {
            page.cursor = key.to_bytes();
        }
        let Some(version) = kept.file() else { continue };
        let in_tree = VersionKey { entry: kept.entry(), number: Descending(version.number) };
        if read::get(state, &in_tree)?.is_none() {
            page.bytes = page.bytes.saturating_add(version.size);
        }
    }
    Ok(page)
}

/// Adds the versions of a file that were hidden by the stamp `until`.
fn add_hidden(
    state: &dyn ReadState,
    entry: EntryId,
    until: u64,
    page: &mut DeletedPage,
) -> Result<(), StateError> {
    let before = page.hidden_versions;
    for row in hidden_version::of_file(state, entry, until) {
        page.bytes += row?.1.size;
        page.hidden_versions += 1;
    }
    if page.hidden_versions > before {
        page.files_with_hidden.push(tree::bytes_of(entry));
    }
    Ok(())
}

/// Returns the size of all versions of a file, or `None` if it has none left.
fn version_bytes(state: &dyn ReadState, entry: EntryId) -> Result<Option<u64>, StateError> {
    read::rows::<VersionKey>(state, &[&entry], Direction::Forward)
        .try_fold(None, |sum: Option<u64>, row| Ok(Some(sum.unwrap_or(0) + row?.1.size)))
}
