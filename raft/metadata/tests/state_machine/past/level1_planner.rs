//! Plans the batch with which a gateway of level 1 restored a tree, so that the model can check the
//! state machine of that level. The batch either restores the tree or changes nothing.
//!
//! Invariant: each step acts on the entry it was planned for. Existing entries are addressed by id.
//! A name is used only as a destination, and the step is rejected if another entry has taken that
//! name. The order of the steps keeps the destinations free:
//!
//! 1. Entries that will be moved back first get out of the way: they leave any name that another
//!    entry needs, and any folder that will be deleted.
//! 2. Entries that did not exist at the instant are deleted.
//! 3. Entries that did exist are restored, folders before their members.
//!
//! The first two kinds of step handle the deepest entries first. An entry is therefore deleted
//! before any folder above it is moved. If it goes to a recycle bin, it keeps the access
//! restrictions of the location that it had before the restore.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use skep_placement::ids::{EntryId, VersionId};

use skep_metadata::state::lineage;
use skep_metadata::undo::{is_same_file, recreate_parents};
use skep_metadata::wire::meta::v1::batch_step::What;
use skep_metadata::wire::meta::v1::{
    CreateFolder, CurrentRecord, DeleteEntry, Difference, EntryKind, EntryPath, MoveEntry,
    Precondition, SetTimes, UseVersion,
};

/// Plans the steps that undo `differences` at or below `base`. Calls `draw` to generate new ids.
pub(crate) fn undo(
    base: &EntryPath,
    differences: &[&Difference],
    draw: &mut dyn FnMut() -> [u8; 16],
) -> Vec<What> {
    let moved = differences
        .iter()
        .filter(|difference| difference.moved)
        .filter_map(|difference| difference.was.as_ref());
    let mut planner = UndoPlanner {
        base,
        moved: moved.map(|was| was.entry.clone()).collect(),
        draw,
        steps: Vec::new(),
    };
    planner.clear(differences);
    for difference in differences {
        if let Some(was) = &difference.was {
            planner.put(difference, was);
        }
    }
    planner.steps
}

struct UndoPlanner<'a> {
    base: &'a EntryPath,
    /// The ids of the entries to move back.
    moved: BTreeSet<Bytes>,
    draw: &'a mut dyn FnMut() -> [u8; 16],
    steps: Vec<What>,
}

impl UndoPlanner<'_> {
    /// Frees the names that restored entries will take.
    fn clear(&mut self, differences: &[&Difference]) {
        let deleted: BTreeMap<&Bytes, Option<&CurrentRecord>> = differences
            .iter()
            .filter(|one| self.must_delete(one))
            .filter_map(|one| Some((&one.is.as_ref()?.entry, one.was.as_ref())))
            .collect();
        let taken: BTreeSet<&Bytes> = differences
            .iter()
            .filter(|one| one.was.is_some())
            .filter_map(|one| Some(&one.is.as_ref()?.entry))
            .collect();
        // Pair each step with the depth of its entry, to sort the deepest first. The depth of a
        // folder to delete is known only if it contains an entry that is moved back. Other
        // deletions do not depend on the order, and run first.
        let mut steps = Vec::new();
        let mut depths: BTreeMap<&Bytes, usize> = BTreeMap::new();
        for difference in differences.iter().filter(|one| one.moved) {
            let Some(was) = &difference.was else { continue };
            let above = difference.above.iter().zip(0_usize..);
            let holders: Vec<_> = above.filter(|(it, _)| deleted.contains_key(it)).collect();
            if taken.contains(&was.entry) || !holders.is_empty() {
                // The temporary name is never visible, because all steps share one stamp.
                let name = EntryId((self.draw)()).to_string();
                let aside = moving(difference, &was.entry, self.path(&[name]));
                steps.push((difference.above.len(), What::MoveEntry(aside)));
            }
            depths.extend(holders);
        }
        for (entry, was) in deleted {
            let delete = DeleteEntry {
                path: Some(by_id(entry)),
                permanently: true,
                replaced_by: was.map(|was| was.entry.clone()).unwrap_or_default(),
                ..DeleteEntry::default()
            };
            let depth = depths.get(entry).copied().unwrap_or(usize::MAX);
            steps.push((depth, What::DeleteEntry(delete)));
        }
        steps.sort_by_key(|(depth, _)| Reverse(*depth));
        self.steps.extend(steps.into_iter().map(|(_, step)| step));
    }

    /// Returns true if the entry now at this path must be deleted: it is neither moved back nor
    /// reverted in place.
    fn must_delete(&self, difference: &Difference) -> bool {
        difference.is.as_ref().is_some_and(|is| !self.moved.contains(&is.entry))
            && !self.stays(difference)
    }

    /// Returns true if the entry now at this path is reverted in place.
    fn stays(&self, difference: &Difference) -> bool {
        let (Some(was), Some(is)) = (&difference.was, &difference.is) else { return false };
        let leaves = difference.moved || difference.displaced || self.moved.contains(&is.entry);
        !leaves && is.kind == was.kind
    }

    /// Plans the steps that restore `was` at its old path.
    fn put(&mut self, difference: &Difference, was: &CurrentRecord) {
        let path = self.path(&difference.names);
        self.steps.extend(recreate_parents(&path, &difference.former_parents, self.draw));
        let stays = difference.is.as_ref().filter(|_| self.stays(difference));
        if difference.moved {
            self.steps.push(What::MoveEntry(moving(difference, &was.entry, path)));
            if difference.mtime_now != was.mtime {
                self.steps.push(What::SetTimes(SetTimes {
                    path: Some(by_id(&was.entry)),
                    mtime: was.mtime,
                }));
            }
        } else if !is_folder(was) {
            // If an identical file has been put here from elsewhere, no new version is needed.
            if !difference.pruned && stays.is_some_and(|is| is_same_file(was, is)) {
                return;
            }
            let use_version = self.file(difference, was, stays);
            self.steps.push(What::UseVersion(use_version));
        } else if let Some(stays) = stays {
            self.steps.push(What::SetTimes(SetTimes {
                path: Some(by_id(&stays.entry)),
                mtime: was.mtime,
            }));
        } else {
            let folder = CreateFolder {
                path: Some(path),
                entry: self.successor(&was.entry),
                mtime: was.mtime,
                notes_of: was.entry.clone(),
                ..CreateFolder::default()
            };
            self.steps.push(What::CreateFolder(folder));
        }
    }

    /// Builds the step that reverts the existing file, or recreates the file if there is none.
    fn file(
        &mut self,
        difference: &Difference,
        was: &CurrentRecord,
        stays: Option<&CurrentRecord>,
    ) -> UseVersion {
        let condition = match stays {
            // Version ids are unique, so this ETag cannot match any other file.
            Some(is) => Precondition {
                etags_any: vec![
                    VersionId::try_from(is.version.as_ref()).unwrap_or_default().to_string(),
                ],
                ..Precondition::default()
            },
            None => Precondition { must_not_exist: true, ..Precondition::default() },
        };
        UseVersion {
            path: Some(self.path(&difference.names)),
            entry: self.successor(&was.entry),
            version: self.id(),
            of_entry: was.entry.clone(),
            of_version: was.version.clone(),
            condition: Some(condition),
            keep_mtime: true,
            mtime: was.mtime,
            ..UseVersion::default()
        }
    }

    fn successor(&mut self, predecessor: &[u8]) -> Bytes {
        Bytes::copy_from_slice(&lineage::successor(predecessor, (self.draw)()))
    }

    fn path(&self, names: &[String]) -> EntryPath {
        let mut path = self.base.clone();
        path.names.extend_from_slice(names);
        path
    }

    fn id(&mut self) -> Bytes {
        Bytes::copy_from_slice(&(self.draw)())
    }
}

/// Returns a move that takes an entry to the path of `difference`, or out of the way until then.
fn moving(difference: &Difference, entry: &Bytes, to: EntryPath) -> MoveEntry {
    let parent = difference.names.iter().rev().nth(1);
    let bound_for_bin = parent.is_some_and(|parent| parent.starts_with("recycle_bin"));
    MoveEntry { from: Some(by_id(entry)), to: Some(to), bound_for_bin, ..MoveEntry::default() }
}

fn by_id(entry: &Bytes) -> EntryPath {
    EntryPath::new(entry.clone(), Vec::new())
}

fn is_folder(record: &CurrentRecord) -> bool {
    record.kind == i32::from(EntryKind::Folder)
}
