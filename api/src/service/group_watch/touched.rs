//! A summary of a group's recent changes, which tells a follower whether it must read the feed.
//!
//! Invariant: a root is reported as unchanged only if every change that its follower has not read,
//! up to the reported position, was examined and lies outside that root.

use std::collections::BTreeMap;

use bytes::Bytes;
use skep_metadata::wire::meta::v1::{ChangeKind, ChangesPage, ChangesQuery};
use skep_placement::ids::EntryId;

use crate::limits;

/// The entries that the changes after one log index have affected.
#[derive(Debug, Default)]
pub(in crate::service) struct TouchedEntries {
    /// The group's generation, or `None` before the first page.
    generation: Option<u64>,
    has_failed: bool,
    /// The log index after which the summary is complete.
    since: u64,
    /// The log index and the sequence number of the last change that was examined.
    last: Option<(u64, u32)>,
    /// The log index of the last change of each entry, or of anything below it.
    changed: BTreeMap<EntryId, u64>,
    /// The log index at which each entry was last moved or deleted.
    displaced: BTreeMap<EntryId, u64>,
}

/// The root that a follower follows.
#[derive(Debug)]
pub(in crate::service) struct LocatedRoot {
    pub(in crate::service) generation: u64,
    /// The ids from the root of the tree to the followed entry.
    pub(in crate::service) chain: Vec<EntryId>,
    /// The log index at which the chain was read.
    pub(in crate::service) located_at: u64,
}

/// The meaning of the summary for one follower.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::service) enum RootNews {
    /// No change concerns the root. The follower may skip to this log index and sequence number.
    Unchanged(Option<(u64, u32)>),
    Changed,
    /// The root's path may now lead to another entry.
    Displaced,
    /// The watch cannot tell, so the follower must poll.
    Unknown,
}

impl TouchedEntries {
    /// Returns the query for the next page. The first one only finds the end of the feed.
    pub(super) fn next_query(&self) -> ChangesQuery {
        let start = if self.generation.is_some() { self.since } else { u64::MAX };
        let (after_index, after_sub) = self.last.unwrap_or((start, u32::MAX));
        ChangesQuery { after_index, after_sub, limit: limits::FEED_CHANGES, within: None }
    }

    /// Adds the answer to [`Self::next_query`]. Returns true if the followers must look again.
    pub(super) fn record(&mut self, page: &ChangesPage) -> bool {
        let (generation, had_failed) =
            (Some(page.generation), std::mem::take(&mut self.has_failed));
        if page.too_old || self.generation != generation || !self.add_changes(page) {
            *self = Self { generation, since: page.end_index, ..Self::default() };
            return true;
        }
        had_failed || !page.changes.is_empty()
    }

    /// Returns false if the summary is full.
    fn add_changes(&mut self, page: &ChangesPage) -> bool {
        let id_of = |id: &Bytes| EntryId::try_from(id.as_ref()).unwrap_or_default();
        for found in &page.changes {
            self.last = Some((found.index, found.sub));
            let Some(change) = &found.change else { continue };
            let folders = change.to.iter().chain(&change.from).flat_map(|place| &place.chain);
            self.changed.extend(folders.chain([&change.entry]).map(|id| (id_of(id), found.index)));
            if matches!(change.kind(), ChangeKind::Moved | ChangeKind::Deleted) {
                self.displaced.insert(id_of(&change.entry), found.index);
            }
        }
        self.changed.len() <= limits::WATCHED_ENTRIES_MAX
    }

    /// Returns the log index of the last change that was examined.
    pub(in crate::service) fn last_index(&self) -> u64 {
        self.last.map_or(self.since, |(index, _sub)| index)
    }

    pub(super) fn mark_failed(&mut self) {
        self.has_failed = true;
    }

    /// Returns the news for a follower that has read all changes up to the log index `read_until`.
    pub(in crate::service) fn news_for(&self, root: &LocatedRoot, read_until: u64) -> RootNews {
        let latest =
            |all: &BTreeMap<EntryId, u64>, id: &EntryId| all.get(id).copied().unwrap_or(self.since);
        let Some(top) = root.chain.last() else { return RootNews::Unknown };
        if self.has_failed || self.generation.is_some_and(|known| known != root.generation) {
            RootNews::Unknown
        } else if root.chain.iter().any(|id| latest(&self.displaced, id) > root.located_at) {
            RootNews::Displaced
        } else if latest(&self.changed, top) > read_until {
            RootNews::Changed
        } else {
            RootNews::Unchanged(self.last)
        }
    }
}

#[cfg(test)]
mod tests {
    use skep_metadata::wire::meta::v1::{ChangeRecord, EntryPlace, FeedChange};

    use super::*;
    use crate::service::id_bytes;

    fn id(number: u64) -> EntryId {
        EntryId(u128::from(number).to_be_bytes())
    }

    /// Returns a page with one change of the last entry of a chain.
    fn page(index: u64, kind: ChangeKind, chain: &[u64]) -> ChangesPage {
        let mut chain: Vec<Bytes> = chain.iter().map(|number| id_bytes(id(*number).0)).collect();
        let entry = chain.pop().unwrap();
        let to = Some(EntryPlace { chain, ..EntryPlace::default() });
        let change = Some(ChangeRecord { kind: kind.into(), entry, to, ..ChangeRecord::default() });
        let changes = vec![FeedChange { index, change, ..FeedChange::default() }];
        ChangesPage { changes, end_index: index, ..ChangesPage::default() }
    }

    fn watched_from(index: u64) -> (TouchedEntries, LocatedRoot) {
        let mut touched = TouchedEntries::default();
        touched.record(&ChangesPage { end_index: index, ..ChangesPage::default() });
        let chain = [0, 1, 2].map(id).to_vec();
        (touched, LocatedRoot { generation: 0, chain, located_at: index })
    }

    #[test]
    fn only_changes_in_a_root_and_moves_above_it_wake_its_follower() {
        let (mut touched, root) = watched_from(10);
        touched.record(&page(11, ChangeKind::Moved, &[0, 1, 3]));
        assert_eq!(touched.news_for(&root, 10), RootNews::Unchanged(Some((11, 0))));
        touched.record(&page(12, ChangeKind::Created, &[0, 1, 2, 4, 5]));
        assert_eq!(touched.news_for(&root, 10), RootNews::Changed);
        assert_eq!(touched.news_for(&root, 12), RootNews::Unchanged(Some((12, 0))));
        touched.record(&page(13, ChangeKind::Moved, &[0, 1]));
        assert_eq!(touched.news_for(&root, 13), RootNews::Displaced);
    }

    #[test]
    fn changes_that_the_summary_lacks_are_never_skipped() {
        let (mut touched, root) = watched_from(10);
        assert_eq!(touched.news_for(&root, 9), RootNews::Changed, "it began later");
        touched.mark_failed();
        assert_eq!(touched.news_for(&root, 10), RootNews::Unknown);
        for index in (11..).take(limits::WATCHED_ENTRIES_MAX) {
            touched.record(&page(index, ChangeKind::Created, &[0, index]));
        }
        assert_eq!(touched.news_for(&root, 10), RootNews::Displaced, "it was emptied");
        touched.record(&ChangesPage { generation: 1, ..ChangesPage::default() });
        assert_eq!(touched.news_for(&root, 10), RootNews::Unknown, "the group was recovered");
    }
}
