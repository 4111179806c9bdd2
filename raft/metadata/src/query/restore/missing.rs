//! Lets a restore go on without the contents that were hidden, pruned or purged.
//!
//! Invariant: no file returns without its current version. A deleted folder returns with all that
//! it holds, so earlier steps take its purged files out of it.

use skep_placement::ids::EntryId;

use super::{PastName, RestorePlanner, id_of};
use crate::query::past;
use crate::state::files::path;
use crate::state::past::hidden_version::is_missing;
use crate::state::past::last_place::LastPlace;
use crate::store::{ReadState, StateError};
use crate::wire::meta::v1::{EntryKind, RestoreStep, ReturnEntry};

const MISSING: &str = "its content is no longer kept";

impl RestorePlanner<'_> {
    /// Returns true if a file needs a version that is missing: its past one or, if the file was
    /// deleted permanently, its last one.
    pub(super) fn lacks_content(
        &self,
        past: &PastName<'_>,
        last: &LastPlace,
    ) -> Result<bool, StateError> {
        if last.located.is_folder() {
            return Ok(false);
        }
        let state = self.sight.state;
        let is = &last.located.current;
        let is_reverted = !self.has_same_content(&past.was, is)?;
        Ok((is_reverted && is_missing(state, &past.was, self.query.with_hidden)?)
            || (last.unlinked_at != 0 && is_missing(state, is, true)?))
    }

    /// Reports an entry whose content is missing. If it is the restored path, the restore fails.
    pub(super) fn skip_missing(
        &mut self,
        past: &PastName<'_>,
        is_in_place: bool,
    ) -> Result<(), StateError> {
        if past.folder.names.is_none() {
            self.plan.pruned = Some(String::new());
        } else if is_in_place {
            self.report(&past.folder.path_of(past.name), MISSING);
        } else {
            self.skip(past, MISSING)?;
        }
        Ok(())
    }

    /// Plans the steps that take the purged files out of a deleted folder. Returns false if that
    /// is impossible, or if only empty folders would return.
    pub(super) fn leave_purged_behind(
        &mut self,
        past: &PastName<'_>,
        last: &LastPlace,
    ) -> Result<bool, StateError> {
        if last.unlinked_at == 0 || !last.located.is_folder() {
            return Ok(true);
        }
        let tree = DeletedTree::read(self.sight.state, last.located.entry)?;
        if tree.purged.is_empty() {
            return Ok(true);
        }
        let may_get_files = tree.has_kept_file || self.has_changed_below(&past.was)?;
        if !self.query.may_split || !may_get_files {
            return Ok(false);
        }
        // The members of a folder in a bin are not visited, so they cannot be named.
        if past.folder.is_bin {
            self.report(&past.folder.path_of(past.name), "a part of it is no longer kept");
        }
        self.incomplete.extend(tree.folders);
        for file in tree.purged {
            if self.incomplete.insert(file) {
                self.add_staying(file);
            }
        }
        Ok(true)
    }

    fn add_staying(&mut self, file: EntryId) {
        if self.returns.len() < self.limit() {
            let path = Some(path::of_id(file));
            let back = Some(ReturnEntry { path, stays_deleted: true, ..ReturnEntry::default() });
            self.returns.push(RestoreStep { back, ..RestoreStep::default() });
        }
        self.kept.insert(file);
        self.plan.total += 1;
    }
}

/// Returns true if a file below a permanently deleted folder has lost its last version.
pub(super) fn holds_purged(state: &dyn ReadState, folder: EntryId) -> Result<bool, StateError> {
    Ok(!DeletedTree::read(state, folder)?.purged.is_empty())
}

/// The entries at and below a permanently deleted folder.
#[derive(Default)]
struct DeletedTree {
    folders: Vec<EntryId>,
    /// The files that have lost their last version.
    purged: Vec<EntryId>,
    has_kept_file: bool,
}

impl DeletedTree {
    fn read(state: &dyn ReadState, top: EntryId) -> Result<Self, StateError> {
        let mut tree = Self::default();
        let mut open = vec![top];
        while let Some(folder) = open.pop() {
            tree.folders.push(folder);
            for row in past::members(state, folder, "", 0) {
                let (_, member) = row?;
                if member.kind() == EntryKind::Folder {
                    open.push(id_of(&member)?);
                } else if is_missing(state, &member, true)? {
                    tree.purged.push(id_of(&member)?);
                } else {
                    tree.has_kept_file = true;
                }
            }
        }
        Ok(tree)
    }
}
