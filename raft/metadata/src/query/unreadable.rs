//! Finds the file versions that have an unreadable chunk.
//!
//! No index leads from a chunk to its files, so the caller pages through all versions. A page may
//! be empty although more follow.

use skep_placement::ids::EntryId;

use super::Found;
use crate::keys::{Descending, KeptKey, StateKey, TerminatedName, VersionKey};
use crate::state::restored::{LostVersion, lost_kept_version, lost_version};
use crate::state::{limits, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{UnreadablePage, UnreadableQuery, UnreadableVersion};

pub(super) fn versions(
    state: &dyn ReadState,
    query: &UnreadableQuery,
) -> Result<Found, StateError> {
    let entry = EntryId::try_from(query.after_entry.as_ref()).unwrap_or(EntryId::ROOT);
    let mut last = VersionKey { entry, number: Descending(query.after_number) };
    let mut search = Search { room: super::page(query.limit), ..Search::default() };
    let mut last_kept = KeptKey::from_bytes(&query.after_entry).ok();
    for row in read::rows_after(state, &[], &last).take_while(|_| last_kept.is_none()) {
        if search.is_full() {
            return Ok(search.pause(query, &last, None));
        }
        let (key, version) = row?;
        search.add(version.size, lost_version(state, key.entry, &version, last.entry)?);
        last = key;
    }
    let first = KeptKey { root: EntryId::ROOT, key: TerminatedName::default(), id: Descending(0) };
    let from = last_kept.clone().unwrap_or(first);
    for row in read::rows_after(state, &[], &from) {
        if search.is_full() {
            return Ok(search.pause(query, &last, last_kept));
        }
        let (key, kept) = row?;
        search.add(kept.file().map_or(0, |it| it.size), lost_kept_version(state, &key, &kept)?);
        last_kept = Some(key);
    }
    Ok(Found::Unreadable(search.page))
}

/// A page, and the work that it has taken so far.
#[derive(Default)]
struct Search {
    page: UnreadablePage,
    /// The number of versions that may still be checked.
    room: usize,
    checked_bytes: u64,
    path_bytes: usize,
}

impl Search {
    fn is_full(&self) -> bool {
        self.room == 0
            || self.checked_bytes >= limits::UNREADABLE_CHECKED_BYTES_MAX
            || self.path_bytes >= limits::UNREADABLE_PATH_BYTES_MAX
    }

    fn add(&mut self, size: u64, lost: Option<LostVersion>) {
        self.room -= 1;
        self.checked_bytes = self.checked_bytes.saturating_add(size);
        if let Some(LostVersion { path, number, is_current }) = lost {
            self.path_bytes += path.len();
            self.page.versions.push(UnreadableVersion { path, number, is_current });
        }
    }

    fn pause(mut self, query: &UnreadableQuery, last: &VersionKey, kept: Option<KeptKey>) -> Found {
        self.page.next = Some(UnreadableQuery {
            after_entry: kept.map_or_else(|| last.entry.0.to_vec().into(), |it| it.to_bytes()),
            after_number: last.number.0,
            limit: query.limit,
        });
        Found::Unreadable(self.page)
    }
}
