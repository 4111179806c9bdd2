//! Names the file versions that have a chunk with too few shards.

use skep_placement::ids::{ContentId, EntryId};

use crate::keys::{ByIdKey, ChunkKey, ContentKey, Descending, KeptKey, VersionKey};
use crate::state::contents::{chunk, manifest};
use crate::state::read;
use crate::store::{Direction, ReadState, StateError};
use crate::wire::meta::v1::{KeptVersion, VersionRecord};

/// A version that cannot be read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LostVersion {
    /// The file's path from the datasource's root.
    pub path: String,
    /// The number of the version.
    pub number: u64,
    /// False if the version has been replaced, or its file deleted.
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
    let mut previous = EntryId::ROOT;
    for row in read::rows::<VersionKey>(state, &[], Direction::Forward) {
        let (key, version) = row?;
        if let Some(lost) = lost_version(state, key.entry, &version, previous)? {
            report(lost);
        }
        previous = key.entry;
    }
    for row in read::rows::<KeptKey>(state, &[], Direction::Forward) {
        let (key, kept) = row?;
        if let Some(lost) = lost_kept_version(state, &key, &kept)? {
            report(lost);
        }
    }
    Ok(())
}

/// Describes an unreadable version of a versioned bucket, unless its row in the tree stands for it.
pub(crate) fn lost_kept_version(
    state: &dyn ReadState,
    key: &KeptKey,
    kept: &KeptVersion,
) -> Result<Option<LostVersion>, StateError> {
    let Some(version) = kept.file() else { return Ok(None) };
    let in_tree = VersionKey { entry: kept.entry(), number: Descending(version.number) };
    if read::get(state, &in_tree)?.is_some() || !is_lost(state, ContentId(version.content))? {
        return Ok(None);
    }
    let path = format!("{}/{}", path_of(state, key.root)?.0, key.key.0);
    Ok(Some(LostVersion { path, number: version.number, is_current: false }))
}

/// Describes a version if it is unreadable. `previous` is the file of the row before it, and the
/// first row of a file is its newest version.
pub(crate) fn lost_version(
    state: &dyn ReadState,
    entry: EntryId,
    version: &VersionRecord,
    previous: EntryId,
) -> Result<Option<LostVersion>, StateError> {
    if !is_lost(state, ContentId(version.content))? {
        return Ok(None);
    }
    let (path, is_linked) = path_of(state, entry)?;
    let is_current = is_linked && entry != previous;
    Ok(Some(LostVersion { path, number: version.number, is_current }))
}

fn is_lost(state: &dyn ReadState, content: ContentId) -> Result<bool, StateError> {
    let Some(record) = read::get(state, &ContentKey { content })? else { return Ok(false) };
    for number in 0..manifest::parts(&record) {
        for listed in manifest::part(state, content, &record, number)?.chunks {
            let key = ChunkKey { chunk: chunk::stored_chunk(listed.chunk)? };
            if read::expect(state, &key)?.is_unreadable() {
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
