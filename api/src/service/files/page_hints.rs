//! Caches page boundaries of folder listings, so that a query need not skip all earlier members.
//!
//! Invariant: a hint is only a starting point. Each page reports the folder and the state it was
//! read from, and a hint for a different folder or state is discarded.
//!
//! Keys and hints own their bytes. A `Bytes` could keep a much larger record or reply alive.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};

use skep_metadata::wire::meta::v1::{EntryPage, EntryPath};

use crate::limits;
use crate::service::paths::place::Place;

/// The number of members between two marks. A mark is a name that a query reports along the way,
/// and from which a later page can start.
const MARKED_EVERY: u64 = 1_000;

/// Identifies a page by folder, instant, member kind and offset.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct PageKey {
    group: u64,
    base: Vec<u8>,
    /// The names below `base`, joined with slashes.
    path: String,
    at: u64,
    kind: i32,
    offset: u64,
}

/// The start of a page, valid for one state of the folder.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PageHint {
    /// The folder's id.
    folder: Vec<u8>,
    /// The time of the last change in the folder's subtree, or 0 if the hint stays valid forever.
    /// That is the case for a hint about a past instant once the folder has changed after that
    /// instant.
    changed_at: u64,
    /// The name after which the page begins.
    pub(crate) after: String,
    /// The number of matching members.
    pub(crate) total: u64,
}

/// A node's bounded cache of page hints.
#[derive(Debug, Default)]
pub(crate) struct PageHints {
    cache: Mutex<HintCache>,
}

#[derive(Debug, Default)]
struct HintCache {
    hints: BTreeMap<PageKey, PageHint>,
    /// The keys in insertion order, for eviction.
    order: VecDeque<PageKey>,
}

impl PageKey {
    pub(crate) fn of(place: &Place, kind: i32, offset: u64) -> Self {
        let EntryPath { base, names, .. } = place.entry();
        let (base, path) = (base.to_vec(), names.join("/"));
        Self { group: place.group().0, base, path, at: place.instant(), kind, offset }
    }
}

impl PageHint {
    /// Returns the hint for the page that follows `page`.
    pub(crate) fn after(page: &EntryPage, total: u64) -> Option<Self> {
        let folder = page.folder.as_ref()?;
        Some(Self {
            folder: folder.entry.to_vec(),
            changed_at: state_of(page),
            after: page.entries.last()?.name.clone(),
            total,
        })
    }

    /// Returns a hint that only holds a folder's member count at a past instant.
    pub(crate) fn counted(page: &EntryPage, total: u64) -> Self {
        let folder = page.folder.as_ref().map(|folder| folder.entry.to_vec()).unwrap_or_default();
        Self { folder, changed_at: 0, after: String::new(), total }
    }

    /// Returns an offset and a hint for each of the page's marks. `first` is the offset at which
    /// the scan started.
    pub(crate) fn marked(
        page: &EntryPage,
        first: u64,
        total: u64,
    ) -> impl Iterator<Item = (u64, Self)> {
        let counted = Self { changed_at: state_of(page), ..Self::counted(page, total) };
        (1..).zip(&page.marks).map(move |(number, name)| {
            (first + number * MARKED_EVERY, Self { after: name.clone(), ..counted.clone() })
        })
    }

    /// Returns true if the page was read from the folder and state that this hint is for.
    pub(crate) fn holds_for(&self, page: &EntryPage) -> bool {
        page.folder.as_ref().is_some_and(|folder| folder.entry == self.folder)
            && state_of(page) == self.changed_at
    }

    /// Returns true if the hint is for a past instant and no command can invalidate it.
    pub(crate) fn is_final(&self) -> bool {
        self.changed_at == 0
    }
}

/// Returns the folder state that a page was read from.
fn state_of(page: &EntryPage) -> u64 {
    let sums = page.folder.as_ref().and_then(|folder| folder.sums);
    sums.map_or(page.as_now, |sums| sums.changed_at)
}

impl PageHints {
    pub(crate) fn get(&self, key: &PageKey) -> Option<PageHint> {
        self.cache().hints.get(key).cloned()
    }

    /// Returns the nearest hint at or before the page, with its offset.
    pub(crate) fn nearest(&self, key: &PageKey) -> Option<(u64, PageHint)> {
        let first = PageKey { offset: 0, ..key.clone() };
        self.cache()
            .hints
            .range(first..=key.clone())
            .next_back()
            .map(|(of, hint)| (of.offset, hint.clone()))
    }

    /// Removes all hints for a listing whose folder has changed.
    pub(crate) fn forget(&self, key: &PageKey) {
        let (first, last) =
            (PageKey { offset: 0, ..key.clone() }, PageKey { offset: u64::MAX, ..key.clone() });
        let mut cache = self.cache();
        let known: Vec<PageKey> =
            cache.hints.range(first..=last).map(|(key, _)| key.clone()).collect();
        for key in &known {
            cache.hints.remove(key);
        }
    }

    pub(crate) fn put(&self, key: PageKey, hint: PageHint) {
        let mut cache = self.cache();
        if cache.hints.insert(key.clone(), hint).is_some() {
            return;
        }
        cache.order.push_back(key);
        if cache.order.len() > limits::PAGE_HINTS
            && let Some(oldest) = cache.order.pop_front()
        {
            cache.hints.remove(&oldest);
        }
    }

    fn cache(&self) -> MutexGuard<'_, HintCache> {
        self.cache.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use skep_metadata::wire::meta::v1::{Entry, EntryPage, FolderSums};

    use super::{PageHint, PageHints, PageKey};
    use crate::auth::authenticator::SignedIn;
    use crate::limits;
    use crate::service::paths::place::Place;
    use crate::service::paths::place::tests::workspace;

    fn key(offset: u64) -> PageKey {
        let path = "files/a".parse().expect("a path");
        PageKey::of(
            &Place::in_workspace(workspace("files", false), &SignedIn::operator(), path)
                .expect("a place"),
            0,
            offset,
        )
    }

    fn page(folder: u8, changed_at: u64, names: &[&str]) -> EntryPage {
        let sums = FolderSums { changed_at, ..FolderSums::default() };
        let folder = Entry {
            entry: Bytes::copy_from_slice(&[folder; 16]),
            sums: Some(sums),
            ..Entry::default()
        };
        let entries = names
            .iter()
            .map(|name| Entry { name: (*name).to_owned(), ..Entry::default() })
            .collect();
        EntryPage { folder: Some(folder), entries, ..EntryPage::default() }
    }

    #[test]
    fn a_hint_is_valid_for_one_state_of_one_folder() {
        let hint = PageHint::after(&page(1, 7, &["a", "b"]), 9).expect("the page has members");
        assert_eq!((hint.after.as_str(), hint.total), ("b", 9));
        assert!(hint.holds_for(&page(1, 7, &["c"])));
        assert!(!hint.holds_for(&page(1, 8, &["c"])), "something has changed");
        assert!(!hint.holds_for(&page(2, 7, &["c"])), "another folder has the name");
        assert_eq!(PageHint::after(&page(1, 7, &[]), 9), None);
    }

    #[test]
    fn the_oldest_hints_are_evicted() {
        let hints = PageHints::default();
        let hint = PageHint::after(&page(1, 7, &["a"]), 1).expect("the page has a member");
        let most = u64::try_from(limits::PAGE_HINTS).expect("few");
        for offset in 0..=most {
            hints.put(key(offset), hint.clone());
            hints.put(key(offset), hint.clone());
        }
        assert_eq!(hints.get(&key(0)), None);
        assert_eq!(hints.get(&key(1)), Some(hint.clone()));
        assert_eq!(hints.get(&key(most)), Some(hint));
    }

    #[test]
    fn the_nearest_hint_before_a_page_is_found() {
        let hints = PageHints::default();
        assert_eq!(hints.nearest(&key(5)), None);
        let marked = EntryPage { marks: vec!["k".to_owned(), "s".to_owned()], ..page(1, 0, &[]) };
        PageHint::marked(&marked, 0, 2_500).for_each(|(offset, hint)| hints.put(key(offset), hint));
        let found = |offset: u64| {
            hints.nearest(&key(offset)).map(|(offset, hint)| (offset, hint.after, hint.total))
        };
        assert_eq!(found(999), None);
        assert_eq!(found(1_000), Some((1_000, "k".to_owned(), 2_500)));
        assert_eq!(found(1_999), Some((1_000, "k".to_owned(), 2_500)));
        assert_eq!(found(9_999), Some((2_000, "s".to_owned(), 2_500)));
        let other = PageKey { at: 7, ..key(9_999) };
        assert_eq!(hints.nearest(&other), None, "another instant");
        assert_eq!(hints.nearest(&PageKey { kind: 1, ..key(9_999) }), None, "another kind");
        PageHint::marked(&marked, 500, 2_500)
            .for_each(|(offset, hint)| hints.put(key(offset), hint));
        assert_eq!(found(1_700), Some((1_500, "k".to_owned(), 2_500)));
        hints.put(other.clone(), PageHint::counted(&marked, 1));
        hints.forget(&key(0));
        assert_eq!(
            (found(9_999), hints.nearest(&other).is_some()),
            (None, true),
            "the other instant's are kept"
        );
    }
}
