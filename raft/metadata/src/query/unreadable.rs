//! Finds the file versions that have an unreadable chunk.
//!
//! No index leads from a chunk to its files, so the caller pages through all versions. A page may
//! be empty although more follow.

use skep_placement::ids::EntryId;

use super::Found;
use crate::keys::{Descending, VersionKey};
use crate::state::restored::{LostVersion, lost_version};
use crate::state::{limits, read};
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{UnreadablePage, UnreadableQuery, UnreadableVersion};

pub(super) fn versions(
    state: &dyn ReadState,
    query: &UnreadableQuery,
) -> Result<Found, StateError> {
    let entry = EntryId::try_from(query.after_entry.as_ref()).unwrap_or(EntryId::ROOT);
    let mut last = VersionKey { entry, number: Descending(query.after_number) };
    let (mut page, mut checked_bytes, mut path_bytes) = (UnreadablePage::default(), 0_u64, 0);
    for (checked, row) in read::rows_after(state, &[], &last).enumerate() {
        if checked >= super::page(query.limit)
            || checked_bytes >= limits::UNREADABLE_CHECKED_BYTES_MAX
            || path_bytes >= limits::UNREADABLE_PATH_BYTES_MAX
        {
            let (after_entry, after_number) = (last.entry.0.to_vec().into(), last.number.0);
            page.next = Some(UnreadableQuery { after_entry, after_number, limit: query.limit });
            break;
        }
        let (key, version) = row?;
        if let Some(lost) = lost_version(state, key.entry, &version, last.entry)? {
            let LostVersion { path, number, is_current } = lost;
            path_bytes += path.len();
            page.versions.push(UnreadableVersion { path, number, is_current });
        }
        checked_bytes = checked_bytes.saturating_add(version.size);
        last = key;
    }
    Ok(Found::Unreadable(page))
}
