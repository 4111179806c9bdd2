//! Builds the names and paths that a rule's condition tests.
//!
//! Invariant: a rule that matched an entry when it was deleted, or at a past instant, still matches
//! after later renames. A recycled entry is therefore also tested with the name and path that it
//! had when it was deleted, and a past entry with the path that it had at that instant.

use skep_placement::ids::EntryId;

use super::{BIN, Sight, Trail};
use crate::keys::{ByIdKey, ChangeKey, FolderNameKey};
use crate::state::{limits, read};
use crate::store::{Direction, StateError};

impl Trail {
    /// Returns `name`, and the name that the entry was deleted with if that differs.
    pub(super) fn tested_names<'a>(&'a self, name: &'a str) -> impl Iterator<Item = &'a str> {
        let deleted = self.deleted_path.as_deref().and_then(|path| path.rsplit('/').next());
        [name].into_iter().chain(deleted.filter(|deleted| *deleted != name))
    }
}

impl Sight<'_> {
    /// Returns all paths against which rules must test the entry `name`: its current path, and its
    /// path when it was deleted or at the viewed instant. Returns an empty list if any of them is
    /// unknown.
    pub(super) fn tested_paths(
        &self,
        trail: &Trail,
        name: &str,
    ) -> Result<Vec<String>, StateError> {
        let mut paths = Vec::from_iter(trail.deleted_path.clone());
        // The key of a kept version never changes, and outlives the records of its folders.
        if !paths.is_empty() && !trail.is_recycled() {
            return Ok(paths);
        }
        for at in [0].into_iter().chain(Some(trail.at).filter(|at| *at != 0)) {
            let mut names = vec![String::new()];
            if let [_root, folders @ .., _itself] = trail.judged_chain() {
                for folder in folders {
                    let Some(name) = self.name_at(*folder, at)? else { return Ok(Vec::new()) };
                    names.push(name);
                }
            }
            names.push(name.to_owned());
            if trail.is_recycled() {
                names.retain(|name| without_number(name) != BIN);
                let plain: Vec<String> = names.iter().map(|name| without_number(name)).collect();
                paths.push(plain.join("/"));
            }
            paths.push(names.join("/"));
        }
        Ok(paths)
    }

    /// Returns a folder's name at the instant `at`, which is 0 for the present. Returns `None` if
    /// the folder's record no longer exists, or if it has been renamed too often since.
    fn name_at(&self, folder: EntryId, at: u64) -> Result<Option<String>, StateError> {
        let mut name = read::get(self.state, &ByIdKey { entry: folder })?.map(|record| record.name);
        if at == 0 {
            return Ok(name);
        }
        let renames = read::rows::<FolderNameKey>(self.state, &[&folder], Direction::Backward);
        for (count, row) in renames.enumerate() {
            let (FolderNameKey { index, sub, .. }, before) = row?;
            if read::get(self.state, &ChangeKey { index, sub })?.is_none_or(|it| it.stamp <= at) {
                break;
            }
            if count == limits::HISTORY_ROWS_SEARCHED {
                return Ok(None);
            }
            name = Some(before);
        }
        Ok(name)
    }
}

/// Removes the number that a recycle bin appends to a name to make it unique.
fn without_number(name: &str) -> String {
    match name.rsplit_once(" (").and_then(|(stem, rest)| Some((stem, rest.split_once(')')?))) {
        Some((stem, (number, ending))) if number.parse::<u64>().is_ok() => [stem, ending].concat(),
        Some(_) | None => name.to_owned(),
    }
}
