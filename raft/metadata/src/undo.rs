//! The steps that a gateway adds to a restore. From level 2 on, the datasource plans all others.

use bytes::Bytes;

use crate::state::lineage;
use crate::wire::meta::v1::batch_step::What;
use crate::wire::meta::v1::{CreateFolder, CurrentRecord, EntryPath};

/// Returns the step that recreates the missing folders above `path`, as successors of `former`.
/// `former` has one id for each name in `path` except the last.
pub fn recreate_parents(
    path: &EntryPath,
    former: &[Bytes],
    draw: &mut dyn FnMut() -> [u8; 16],
) -> Option<What> {
    let successor = |folder: &Bytes| Bytes::copy_from_slice(&lineage::successor(folder, draw()));
    let mut parents: Vec<Bytes> = former.iter().map(successor).collect();
    let entry = parents.pop()?;
    let path = EntryPath { names: path.names.split_last()?.1.to_vec(), ..path.clone() };
    Some(What::CreateFolder(CreateFolder {
        path: Some(path),
        entry,
        recursive: true,
        parents,
        parents_by_name: true,
        existing_ok: true,
        ..CreateFolder::default()
    }))
}

/// Returns true if two file records have the same content and mtime.
#[must_use]
pub fn is_same_file(was: &CurrentRecord, is: &CurrentRecord) -> bool {
    let has_same_bytes = was.size == is.size && was.blake3 == is.blake3 && !was.blake3.is_empty();
    (was.version == is.version || has_same_bytes) && was.mtime == is.mtime
}
