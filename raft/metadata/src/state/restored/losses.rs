//! Names the file versions of a restored datasource whose data no device holds any more.

use skep_placement::ids::{ContentId, EntryId};

use super::chunks::spare;
use crate::keys::{ByIdKey, ChunkKey, ContentKey, VersionKey};
use crate::state::{chunk, manifest, read};
use crate::store::{Direction, ReadState, StateError};

/// A version that cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LostVersion {
    /// The file's path from the datasource's root.
    pub path: String,
    /// The number of the version.
    pub number: u64,
    /// False if the version had been replaced, or its file deleted, before the backup.
    pub is_current: bool,
}

/// Reports every version that has an unreadable chunk.
///
/// # Errors
/// The store failed, or a record is corrupt.
pub fn lost_versions(
    state: &dyn ReadState,
    report: &mut dyn FnMut(LostVersion),
) -> Result<(), StateError> {
    let mut previous = None;
    for row in read::rows::<VersionKey>(state, &[], Direction::Forward) {
        let (key, version) = row?;
        let is_newest = previous.replace(key.entry) != Some(key.entry);
        if is_lost(state, ContentId(version.content))? {
            let (path, is_linked) = path_of(state, key.entry)?;
            report(LostVersion {
                path,
                number: version.number,
                is_current: is_newest && is_linked,
            });
        }
    }
    Ok(())
}

fn is_lost(state: &dyn ReadState, content: ContentId) -> Result<bool, StateError> {
    let Some(record) = read::get(state, &ContentKey { content })? else { return Ok(false) };
    for number in 0..manifest::parts(&record) {
        for listed in manifest::part(state, content, &record, number)?.chunks {
            let key = ChunkKey { chunk: chunk::stored_chunk(listed.chunk)? };
            if spare(&read::expect(state, &key)?).is_none() {
                return Ok(true);
            }
        }
    }
    Ok(false)
}

/// Returns the last path of an entry, and true if the entry is still there.
fn path_of(state: &dyn ReadState, mut entry: EntryId) -> Result<(String, bool), StateError> {
    let (mut path, mut is_linked) = (String::new(), true);
    while let Some(record) = read::get(state, &ByIdKey { entry })?
        && let Ok(parent) = EntryId::try_from(record.parent.as_ref())
    {
        path = format!("/{}{path}", record.name);
        is_linked &= record.unlinked_at == 0;
        entry = parent;
    }
    Ok((path, is_linked && entry == EntryId::ROOT))
}
