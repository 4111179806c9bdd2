//! The pages of a feed that followers have just read, kept for others who would ask the same.
//!
//! Invariants:
//! - A page goes only to a follower with the same root and the same reach, whose rights are at
//!   least as recent as the page.
//! - That follower gets exactly the page's changes after its own position, without a gap.

use std::collections::VecDeque;
use std::sync::{Mutex, MutexGuard, PoisonError};

use skep_metadata::wire::meta::v1::{ChangesPage, EntryPath, FeedChange, Reach};

use crate::limits;

/// All that decides what a group answers to a follower, apart from its position.
#[derive(Clone, Debug, Default, PartialEq)]
pub(in crate::service) struct FeedView {
    pub(in crate::service) root: EntryPath,
    pub(in crate::service) reach: Option<Reach>,
    pub(in crate::service) generation: u64,
    pub(in crate::service) limit: u32,
}

/// A request for a page.
#[derive(Clone, Debug, Default)]
pub(in crate::service) struct PageRequest {
    pub(in crate::service) view: FeedView,
    /// The log index and the sequence number after which the page begins.
    pub(in crate::service) after: (u64, u32),
    /// The system group's log index at which the reach was decided.
    pub(in crate::service) decided_at: u64,
}

#[derive(Debug)]
struct SharedPage {
    request: PageRequest,
    page: ChangesPage,
    bytes: usize,
}

/// The latest pages of one group, newest first.
#[derive(Debug, Default)]
pub(in crate::service) struct SharedPages(Mutex<VecDeque<SharedPage>>);

impl SharedPages {
    /// Keeps the group's answer to a request, whose reach must be at least as recent as the answer.
    pub(in crate::service) fn add(&self, request: PageRequest, page: &ChangesPage) {
        let bytes = request.view.reach.as_ref().map_or(0, Reach::memory_bytes)
            + page.changes.iter().map(memory_bytes).sum::<usize>();
        if page.too_old
            || page.generation != request.view.generation
            || bytes > limits::SHARED_PAGES_BYTES
        {
            return;
        }
        let mut all = self.lock();
        all.push_front(SharedPage { request, page: page.clone(), bytes });
        all.truncate(limits::SHARED_PAGES_MAX);
        let mut total = 0;
        all.retain(|kept| {
            total += kept.bytes;
            total <= limits::SHARED_PAGES_BYTES
        });
    }

    /// Answers a request from a page that was read at the log index `read_since` or later.
    pub(in crate::service) fn find(
        &self,
        wanted: &PageRequest,
        read_since: u64,
    ) -> Option<ChangesPage> {
        let fits = |SharedPage { request, page, .. }: &&SharedPage| {
            page.end_index >= read_since
                && request.decided_at <= wanted.decided_at
                && request.after <= wanted.after
                && wanted.after < (page.last_index, page.last_sub)
                && request.view == wanted.view
        };
        let mut page = self.lock().iter().find(fits)?.page.clone();
        page.changes.retain(|change| (change.index, change.sub) > wanted.after);
        Some(page)
    }

    pub(super) fn clear(&self) {
        self.lock().clear();
    }

    fn lock(&self) -> MutexGuard<'_, VecDeque<SharedPage>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Estimates the memory of a change.
fn memory_bytes(shown: &FeedChange) -> usize {
    /// A folder's id, and the headers of that id and of its name.
    const FOLDER_BYTES: usize = 80;
    let places = shown.change.iter().flat_map(|change| change.to.iter().chain(&change.from));
    size_of::<FeedChange>()
        + places.map(|place| place.name.len() + FOLDER_BYTES * place.chain.len()).sum::<usize>()
        + shown.path.iter().chain(&shown.path_was).map(String::len).sum::<usize>()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn after(index: u64) -> PageRequest {
        PageRequest { after: (index, 0), decided_at: 5, ..PageRequest::default() }
    }

    fn with_one_page() -> SharedPages {
        let changes = [11, 12].map(|index| FeedChange { index, ..FeedChange::default() }).to_vec();
        let page = ChangesPage { changes, last_index: 12, end_index: 13, ..ChangesPage::default() };
        let pages = SharedPages::default();
        pages.add(after(10), &page);
        pages
    }

    #[test]
    fn no_change_is_missed_or_repeated() {
        let pages = with_one_page();
        let count = |index| pages.find(&after(index), 13).map(|page| page.changes.len());
        assert_eq!([9, 10, 11, 12].map(count), [None, Some(2), Some(1), None]);
    }

    #[test]
    fn neither_the_page_nor_the_rights_may_be_older() {
        let pages = with_one_page();
        assert_eq!(pages.find(&after(10), 14), None);
        assert_eq!(pages.find(&PageRequest { decided_at: 4, ..after(10) }, 0), None);
    }

    #[test]
    fn the_oldest_pages_make_room() {
        let pages = with_one_page();
        let path = vec!["x".repeat(limits::SHARED_PAGES_BYTES / 2)];
        let changes = vec![FeedChange { path, ..FeedChange::default() }];
        let large = ChangesPage { changes, ..ChangesPage::default() };
        pages.add(after(20), &large);
        pages.add(after(21), &large);
        assert_eq!(pages.lock().len(), 1);
    }
}
