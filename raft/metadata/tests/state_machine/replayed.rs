//! Rebuilds entries from the unfiltered change feed, checking each change against the earlier ones.

use std::collections::BTreeMap;

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{
    ChangeKind, Entry, EntryKind, EntryPlace, FeedChange, WalkPage,
};

/// The known attributes of an entry. Folder sizes are not tracked.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct ReplayedEntry {
    pub(crate) parent: Bytes,
    pub(crate) name: String,
    pub(crate) kind: i32,
    pub(crate) version: Bytes,
    pub(crate) number: u64,
    pub(crate) size: u64,
    pub(crate) mtime: u64,
}

impl ReplayedEntry {
    /// Extracts the attributes from a change.
    pub(crate) fn from_change(shown: &FeedChange) -> Self {
        let change = shown.change.clone().expect("every feed item has a change");
        let to = change.to.unwrap_or_default();
        let (kind, version, number) = (change.entry_kind, change.version, change.version_number);
        Self {
            parent: to.parent,
            name: to.name,
            kind,
            version,
            number,
            size: change.size,
            mtime: change.mtime,
        }
    }

    fn walked(entry: Entry) -> Self {
        let size = if entry.kind == i32::from(EntryKind::File) { entry.size } else { 0 };
        let (kind, version, number) = (entry.kind, entry.version, entry.version_number);
        Self {
            parent: entry.parent,
            name: entry.name,
            kind,
            version,
            number,
            size,
            mtime: entry.mtime,
        }
    }
}

/// Entries by id. A detached entry has no parent.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Replayed {
    pub(crate) entries: BTreeMap<Bytes, ReplayedEntry>,
}

impl Replayed {
    /// Adds a page of a walk. Returns the cursor of the next page, if any.
    pub(crate) fn add_walked(&mut self, page: WalkPage) -> Option<Vec<String>> {
        let after = page.entries.last().map(|walked| walked.names.clone()).filter(|_| page.more);
        let entries =
            page.entries.into_iter().map(|walked| walked.entry.expect("a walk shows entries"));
        self.entries
            .extend(entries.map(|entry| (entry.entry.clone(), ReplayedEntry::walked(entry))));
        after
    }

    fn place(&self, entry: &Bytes) -> Option<(Bytes, String)> {
        self.entries
            .get(entry)
            .filter(|known| !known.parent.is_empty())
            .map(|known| (known.parent.clone(), known.name.clone()))
    }

    /// Applies a change from the unfiltered feed, asserting that it fits the known state.
    pub(crate) fn take(&mut self, shown: &FeedChange) {
        let change = shown.change.as_ref().expect("every feed item has a change");
        let (to, from) = (place_of(change.to.as_ref()), place_of(change.from.as_ref()));
        let known = ReplayedEntry::from_change(shown);
        match change.kind() {
            ChangeKind::Created => {
                assert!(!self.entries.contains_key(&change.entry), "made twice: {shown:?}");
                self.entries.insert(change.entry.clone(), known);
            }
            ChangeKind::NewVersion | ChangeKind::Times => {
                assert_eq!(self.place(&change.entry), to, "an update moved the entry: {shown:?}");
                self.entries.insert(change.entry.clone(), known);
            }
            ChangeKind::Moved => {
                assert_eq!(
                    self.place(&change.entry),
                    from,
                    "the move has the wrong source: {shown:?}"
                );
                self.entries.insert(change.entry.clone(), known);
            }
            ChangeKind::Deleted => {
                assert_eq!(
                    self.place(&change.entry),
                    from,
                    "the deletion has the wrong location: {shown:?}"
                );
                self.remove(&change.entry);
            }
            ChangeKind::Meta | ChangeKind::Lock => {
                assert_eq!(
                    self.entries.get(&change.entry),
                    Some(&known),
                    "nothing else has changed: {shown:?}"
                );
            }
            ChangeKind::Unspecified => panic!("a change of no kind: {shown:?}"),
        }
    }

    pub(crate) fn remove(&mut self, entry: &Bytes) {
        self.entries.remove(entry);
        let below: Vec<Bytes> = self
            .entries
            .iter()
            .filter(|(_, known)| known.parent == entry)
            .map(|(below, _)| below.clone())
            .collect();
        for below in below {
            self.remove(&below);
        }
    }

    /// Returns the entries below `root`.
    pub(crate) fn below(&self, root: &Bytes) -> Self {
        let hangs = |mut at: Bytes| {
            while let Some(known) = self.entries.get(&at) {
                at = known.parent.clone();
            }
            at == root
        };
        Self {
            entries: self
                .entries
                .iter()
                .filter(|(entry, _)| hangs((*entry).clone()))
                .map(|(e, k)| (e.clone(), k.clone()))
                .collect(),
        }
    }
}

fn place_of(place: Option<&EntryPlace>) -> Option<(Bytes, String)> {
    place.map(|place| (place.parent.clone(), place.name.clone()))
}
