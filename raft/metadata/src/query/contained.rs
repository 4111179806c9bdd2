//! Finds the entries whose rules can apply to something below a folder, now or in the past. The
//! answers ignore all rights, and never reach a user.
//!
//! Invariant: an entry is left out only if no entry of its lineage has been below the folder, or is
//! in the origin (see `reach::origin`) of one that has.

use std::collections::BTreeSet;

use bytes::Bytes;
use skep_placement::ids::EntryId;

use crate::keys::{ByIdKey, CurrentKey, HistoryKey};
use crate::state::{lineage, read};
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::{ContainedAnswer, ContainedQuery, EntryKind};

/// The number of present and former members after which the search gives up.
const MEMBERS_MAX: usize = 100_000;

pub(super) fn find(
    state: &dyn ReadState,
    query: &ContainedQuery,
) -> Result<ContainedAnswer, StateError> {
    let top = EntryId::try_from(query.folder.as_ref()).unwrap_or_default();
    let mut absent: BTreeSet<Vec<u8>> =
        query.entries.iter().map(|entry| lineage::of(entry).to_vec()).collect();
    let mut seen = BTreeSet::from([top]);
    let mut folders = vec![top];
    let mut members = 0;
    while let Some(folder) = folders.pop() {
        let present = read::rows::<CurrentKey>(state, &[&folder], Direction::Forward)
            .map(|row| row.map(|(_, current)| (Some(current), Vec::<Bytes>::new())));
        let former = read::rows::<HistoryKey>(state, &[&folder], Direction::Forward)
            .map(|row| row.map(|(_, then)| (then.was, then.recycled_from)));
        for row in present.chain(former) {
            let (Some(member), mut found) = row? else { continue };
            members += 1;
            if members > MEMBERS_MAX || absent.is_empty() {
                return Ok(ContainedAnswer { entries: query.entries.clone() });
            }
            let entry: EntryId = read::stored_id(&member.entry, "an entry id")?;
            if seen.insert(entry) {
                let record = read::get(state, &ByIdKey { entry })?.unwrap_or_default();
                found.extend_from_slice(record.places().origin().folders);
                folders.extend((member.kind() == EntryKind::Folder).then_some(entry));
            }
            for id in found.iter().chain([&member.entry]) {
                absent.remove(lineage::of(id));
            }
        }
    }
    let found = query.entries.iter().filter(|entry| !absent.contains(lineage::of(entry)));
    Ok(ContainedAnswer { entries: found.cloned().collect() })
}
