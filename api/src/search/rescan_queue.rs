//! The folders whose descendants must be indexed again, because they have new ancestors.
//!
//! One folder is rescanned at a time, depth first. A folder that moves during its rescan waits for
//! another turn, so moving it again and again does not hold up the folders behind it.
//!
//! Invariant: a folder stays in the queue, itself or through an ancestor, until a listing that
//! began after it was added has replaced it with its subfolders.

use std::collections::VecDeque;

use serde::{Deserialize, Serialize};
use skep_placement::ids::EntryId;

use super::limits;

/// An [`EntryId`] as it is stored with the index.
type StoredId = [u8; size_of::<EntryId>()];

/// A queue of folders of one datasource, without duplicates.
#[derive(Debug, Default, Deserialize, Serialize)]
pub(super) struct RescanQueue {
    waiting: VecDeque<StoredId>,
    /// The start that the chains of all folders that did not fit into `waiting` have in common.
    overflow: Vec<StoredId>,
    /// The rest of the current rescan: folders, and the names after which their listings continue.
    /// It holds at most one page for each level of the tree.
    unlisted: Vec<(StoredId, String)>,
}

impl RescanQueue {
    pub(super) fn len(&self) -> usize {
        self.waiting.len() + self.unlisted.len()
    }

    /// Adds the last folder of a chain that starts at the root.
    pub(super) fn add(&mut self, chain: &[EntryId]) {
        let Some(folder) = chain.last().filter(|id| !self.waiting.contains(&id.0)) else { return };
        if self.waiting.len() < limits::WAITING_RESCANS_MAX {
            self.waiting.push_back(folder.0);
        } else if self.overflow.is_empty() {
            self.overflow = chain.iter().map(|id| id.0).collect();
        } else {
            let shared = self.overflow.iter().zip(chain).take_while(|(kept, id)| **kept == id.0);
            self.overflow.truncate(shared.count());
        }
    }

    /// Returns the folder to list next, and the name after which its listing continues.
    pub(super) fn next_page(&self) -> Option<(EntryId, String)> {
        let first = || Some((*self.waiting.front()?, String::new()));
        let (folder, after) = self.unlisted.last().cloned().or_else(first)?;
        Some((EntryId(folder), after))
    }

    /// Starts the next rescan at the outermost of these ancestors that is waiting, so that nested
    /// folders are listed only once. Returns false if none is waiting or a rescan is under way.
    pub(super) fn start_above(&mut self, ancestors: &[EntryId]) -> bool {
        if !self.unlisted.is_empty() {
            return false;
        }
        let outermost = ancestors.iter().find(|id| self.waiting.contains(&id.0));
        self.unlisted.extend(outermost.map(|id| (id.0, String::new())));
        // The first folder has given its turn away. If it is empty, the rescan will not list it.
        self.waiting.rotate_left(usize::from(outermost.is_some()));
        outermost.is_some()
    }

    /// Replaces [`Self::next_page`] with the pages that it leads to. The last of them comes next.
    pub(super) fn finish_page(&mut self, further: Vec<(EntryId, String)>) {
        let Some((folder, after)) = self.next_page() else { return };
        self.unlisted.pop();
        self.unlisted.extend(further.into_iter().map(|(id, after)| (id.0, after)));
        if after.is_empty() {
            self.waiting.retain(|id| *id != folder.0);
            let overflow: Vec<EntryId> = self.overflow.drain(..).map(EntryId).collect();
            self.add(&overflow);
        }
    }

    /// Returns true if only some of a folder's pages have been listed.
    pub(super) fn is_between_pages(&self, folder: &[u8]) -> bool {
        self.unlisted.iter().any(|(id, after)| id == folder && !after.is_empty())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn id(number: usize) -> EntryId {
        EntryId((number as u128).to_be_bytes())
    }

    fn drain(queue: &mut RescanQueue) -> Vec<EntryId> {
        let mut listed = Vec::new();
        while let Some((folder, _)) = queue.next_page() {
            listed.push(folder);
            queue.finish_page(Vec::new());
        }
        listed
    }

    #[test]
    fn a_folder_that_moves_during_its_rescan_gets_one_more_turn_after_the_others() {
        let mut queue = RescanQueue::default();
        queue.add(&[0, 1].map(id));
        queue.add(&[0, 2].map(id));
        queue.finish_page(vec![(id(1), "name".to_owned())]);
        queue.add(&[0, 3, 1].map(id));
        queue.add(&[0, 1].map(id));
        assert_eq!(drain(&mut queue), [1, 2, 1].map(id));
    }

    #[test]
    fn a_folder_gives_its_turn_to_an_ancestor_only_once() {
        let mut queue = RescanQueue::default();
        queue.add(&[0, 1, 2].map(id));
        queue.add(&[0, 3].map(id));
        queue.add(&[0, 1].map(id));
        assert!(queue.start_above(&[0, 1].map(id)));
        assert_eq!(drain(&mut queue), [1, 3, 2].map(id));
    }

    #[test]
    fn folders_that_do_not_fit_are_replaced_by_their_common_ancestor() {
        let mut queue = RescanQueue::default();
        for number in 2..limits::WAITING_RESCANS_MAX + 10 {
            queue.add(&[0, 1, number].map(id));
        }
        assert_eq!(drain(&mut queue)[limits::WAITING_RESCANS_MAX..], [id(1)]);
    }
}
