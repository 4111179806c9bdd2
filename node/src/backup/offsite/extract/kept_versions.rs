//! Extracts the versions that only a versioned bucket keeps: those behind a delete marker, and
//! those that the datasource's policy has dropped from the tree.

use std::fs;
use std::path::{Path, PathBuf};

use skep_devices::durable_file::FileError;
use skep_metadata::keys::{CurrentKey, Descending, KeptKey, RootRulesKey, VersionKey};
use skep_metadata::state::{name, object_id, read};
use skep_metadata::store::{Direction, ReadState, StateError};
use skep_metadata::wire::meta::v1::VersionRecord;
use skep_placement::ids::ContentId;

use super::selection::{SelectedTree, entry_id, names_of};
use super::{ExtractedFiles, Extraction, is_older_version};
use crate::backup::offsite::errors::OffsiteError;
use crate::backup::offsite::limits::EXTRACTED_FILES_MAX;
use crate::backup::offsite::plain_file::{PlainFile, child_path};

/// Adds them to an extracted tree, whose files so keep their names. Returns false if it has none.
pub(super) async fn write(
    extraction: &Extraction<'_>,
    state: &dyn ReadState,
    tree: &SelectedTree,
    done: &mut ExtractedFiles,
) -> Result<bool, OffsiteError> {
    let mut is_found = false;
    for row in read::rows::<RootRulesKey>(state, &[], Direction::Forward) {
        let (bucket, rules) = row?;
        if !rules.versioned {
            continue;
        }
        let above = names_of(state, bucket.root)?;
        let rows = read::rows::<KeptKey>(state, &[&bucket.root], Direction::Forward);
        for row in rows {
            tokio::task::coop::consume_budget().await;
            let (key, kept) = row?;
            // Markers and the versions of a folder's key have no content.
            let Some(version) = kept.version.filter(|it| it.number != 0) else { continue };
            let mut names: Vec<&str> = above.iter().map(String::as_str).collect();
            names.extend(key.key.0.split('/'));
            if !is_selected(tree, &names) || is_extracted(state, &key, &version)? {
                continue;
            }
            is_found = true;
            let file =
                format!("{}.~{}~", names.pop().unwrap_or_default(), object_id::text(key.id.0));
            let folder =
                create_folders(&tree.to, names.get(tree.names.len()..).unwrap_or_default())?;
            done.queue.push(PlainFile {
                path: child_path(&folder, &file),
                content: ContentId(version.content),
                mtime_micros: version.mtime,
            });
            if done.queue.len() >= EXTRACTED_FILES_MAX {
                extraction.write_queue(state, done).await?;
            }
        }
    }
    extraction.write_queue(state, done).await.map(|()| is_found)
}

fn is_selected(tree: &SelectedTree, names: &[&str]) -> bool {
    let mut pairs = tree.names.iter().zip(names);
    names.len() >= tree.names.len()
        && pairs.all(|(wanted, own)| wanted.as_str() == *own || name::composed(wanted) == *own)
}

/// Returns true if the file that now has the key has brought this version along.
fn is_extracted(
    state: &dyn ReadState,
    key: &KeptKey,
    version: &VersionRecord,
) -> Result<bool, StateError> {
    let mut entry = key.root;
    for name in key.key.0.split('/') {
        let Some(member) = read::get(state, &CurrentKey::new(entry, name))? else {
            return Ok(false);
        };
        entry = entry_id(&member.entry)?;
    }
    let in_tree = read::get(state, &VersionKey { entry, number: Descending(version.number) })?;
    Ok(in_tree.is_some_and(|it| it.version == version.version && is_older_version(&it)))
}

/// Creates the folders of a key. One whose name a file has taken since gets a tilde.
fn create_folders(top: &Path, names: &[&str]) -> Result<PathBuf, FileError> {
    let mut folder = top.to_owned();
    for name in names {
        let mut free = (*name).to_owned();
        while child_path(&folder, &free).is_file() {
            free.push('~');
        }
        folder = child_path(&folder, &free);
    }
    fs::create_dir_all(&folder).map_err(FileError::at("create", &folder))?;
    Ok(folder)
}
