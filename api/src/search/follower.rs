//! Brings the search index up to date with each datasource's tree.
//!
//! A change in the feed only says which entry to look at. The entry is then indexed as it is now,
//! so handling a change twice does no harm.
//!
//! Invariant: a feed position is saved only together with, or after, the index updates for all
//! changes up to it, so a crash never skips a change.

use std::collections::{BTreeMap, HashMap};
use std::hash::BuildHasher;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use futures_util::future::{join_all, try_join_all};
use serde::{Deserialize, Serialize};
use skep_metadata::state::namespace::TAGS;
use skep_metadata::wire::meta::v1::{
    ChangeKind, ChangeRecord, ChangesPage, ChangesQuery, EntryKind, ListQuery, answer, query,
};
use skep_placement::ids::{DatasourceId, EntryId};
use skep_raft::workers::{WorkerHandle, WorkerName};
use tantivy::TantivyError;

use super::disk_room::IndexRoom;
use super::index::{IndexUpdate, SearchIndex};
use super::tree_reader::{FetchedText, TreeReader, by_id};
use super::{IndexingError, limits, on_blocking_thread};
use crate::service::Service;
use crate::service::tree::entry_id;

/// The point up to which one datasource is indexed.
#[derive(Clone, Copy, Debug, Default, Deserialize, Serialize)]
struct IndexedUntil {
    generation: u64,
    index: u64,
    sub: u32,
    /// The log index at which a folder was last listed. A listing can miss a member that is renamed
    /// between its pages, so a folder that was renamed up to this index is listed again.
    listed_at: u64,
}

/// The only writer of the index.
pub(super) struct FeedFollower {
    service: Service,
    index: Arc<SearchIndex>,
    folder: PathBuf,
    positions: BTreeMap<u64, IndexedUntil>,
    pending: Vec<IndexUpdate>,
    pending_bytes: usize,
    worker: WorkerHandle,
}

impl FeedFollower {
    /// Continues from the positions that the index has stored.
    pub(super) fn new(
        service: Service,
        index: Arc<SearchIndex>,
        folder: &Path,
    ) -> tantivy::Result<Self> {
        let positions = serde_json::from_str(index.positions()?.as_deref().unwrap_or("{}"))?;
        let worker = service.metadata().worker(WorkerName::Search);
        Ok(Self {
            worker,
            service,
            index,
            folder: folder.to_owned(),
            positions,
            pending: Vec::new(),
            pending_bytes: 0,
        })
    }

    pub(super) async fn room(&self) -> IndexRoom {
        IndexRoom::measure(&self.folder, self.service.metadata().room_bytes()).await
    }

    /// Indexes all changes so far. An unavailable datasource does not stop the others.
    /// Returns true if it had to change the index.
    pub(super) async fn catch_up(&mut self) -> Result<bool, IndexingError> {
        let datasources = self.service.metadata().system_stale().datasources();
        let datasources = datasources.map_err(|error| IndexingError::Cluster(error.into()))?;
        let mut result = Ok(());
        for datasource in datasources {
            let tree = TreeReader {
                service: self.service.clone(),
                datasource: DatasourceId(datasource.id),
            };
            match self.follow(&tree).await {
                Err(IndexingError::Files(error)) => return Err(error.into()),
                followed => result = result.and(followed),
            }
        }
        let has_changes = !self.pending.is_empty();
        self.commit().await?;
        result.map(|()| has_changes)
    }

    /// Adds each fetched text to its entry, unless the file has changed since. The next catch-up
    /// commits them.
    pub(super) async fn add_texts(&mut self, texts: Vec<FetchedText>) -> Result<(), IndexingError> {
        for text in texts {
            let tree =
                TreeReader { service: self.service.clone(), datasource: text.key.datasource };
            let update = tree.update_with(text).await?;
            self.push(update).await?;
        }
        Ok(())
    }

    async fn follow(&mut self, tree: &TreeReader) -> Result<(), IndexingError> {
        let mut end_index = None;
        let mut listed = ListedFolders::default();
        loop {
            let known = self.positions.get(&tree.datasource.0).copied();
            let IndexedUntil { index: after_index, sub: after_sub, .. } = known.unwrap_or_default();
            let page =
                tree.changes(ChangesQuery { after_index, after_sub, ..Default::default() }).await?;
            let usable = known.filter(|known| known.generation == page.generation && !page.too_old);
            let Some(mut until) = usable else { return self.rebuild(tree, &page).await };
            let changes = page.changes.into_iter().filter_map(|one| Some((one.index, one.change?)));
            let changes = changes.filter(|(_, change)| affects_search(change));
            let changes: Vec<(u64, ChangeRecord)> = changes.collect();
            self.worker.set_queue(changes.len() as u64);
            for some in changes.chunks(limits::READS_AT_ONCE) {
                let updates =
                    try_join_all(some.iter().map(|(_, change)| tree.update(change))).await?;
                for ((index, change), update) in some.iter().zip(updates) {
                    if let IndexUpdate::Put(folder) = &update
                        && change.kind() == ChangeKind::Moved
                        && change.entry_kind() == EntryKind::Folder
                        && (!is_rename(change) || *index <= until.listed_at)
                    {
                        let covers = (*index, page.end_index);
                        let chain = folder.hit.chain.clone();
                        let at = self.add_descendants(tree, chain, &mut listed, covers).await?;
                        until.listed_at = until.listed_at.max(at);
                    }
                    self.push(update).await?;
                }
            }
            self.worker.set_queue(0);
            (until.index, until.sub) = (page.last_index, page.last_sub);
            self.positions.insert(tree.datasource.0, until);
            // Later changes wait for the next round, so that a busy datasource starves no other.
            if !page.more || until.index > *end_index.get_or_insert(page.end_index) {
                return Ok(());
            }
        }
    }

    /// Indexes a whole tree, and continues its feed from the moment at which `page` was read.
    async fn rebuild(
        &mut self,
        tree: &TreeReader,
        page: &ChangesPage,
    ) -> Result<(), IndexingError> {
        self.positions.remove(&tree.datasource.0);
        self.push(IndexUpdate::Remove(tree.key(EntryId::ROOT))).await?;
        let (root, listed) = (vec![EntryId::ROOT], &mut ListedFolders::default());
        let until = IndexedUntil {
            generation: page.generation,
            index: page.end_index,
            sub: u32::MAX,
            listed_at: self.add_descendants(tree, root, listed, (0, 0)).await?,
        };
        self.positions.insert(tree.datasource.0, until);
        Ok(())
    }

    /// Indexes everything below the last folder of `chain`. Returns the log index of the last read.
    ///
    /// Skips folders whose listing already includes the log index `needed`. New listings include
    /// at least the index `known`.
    async fn add_descendants(
        &mut self,
        tree: &TreeReader,
        mut chain: Vec<EntryId>,
        listed: &mut ListedFolders,
        (needed, known): (u64, u64),
    ) -> Result<u64, IndexingError> {
        let top = chain.pop().unwrap_or(EntryId::ROOT);
        // Each item is a folder, its depth, and the name after which its listing continues.
        let mut unlisted = vec![(top, chain.len(), String::new())];
        let mut listed_at = 0;
        while let Some((folder, depth, after)) = unlisted.pop() {
            chain.truncate(depth);
            chain.push(folder);
            if after.is_empty() {
                if listed.includes(&chain, needed) {
                    continue;
                }
                listed.add(top, &chain, known);
            }
            let list = ListQuery {
                path: by_id(folder),
                after,
                with_meta: true,
                with_author: true,
                ..ListQuery::default()
            };
            let answer = tree.ask(query::What::List(list)).await?;
            listed_at = answer.index;
            let Some(answer::What::List(page)) = answer.what else { continue };
            if let Some(last) = page.entries.last().filter(|_| page.more) {
                unlisted.push((folder, depth, last.name.clone()));
            }
            let folders = page.entries.iter().filter(|entry| entry.kind() == EntryKind::Folder);
            unlisted.extend(folders.map(|entry| (entry_id(entry), depth + 1, String::new())));
            for some in page.entries.chunks(limits::READS_AT_ONCE) {
                let entries = join_all(some.iter().map(|entry| tree.describe(entry, &chain)));
                for entry in entries.await {
                    self.push(IndexUpdate::Put(entry)).await?;
                }
            }
        }
        Ok(listed_at)
    }

    async fn push(&mut self, update: IndexUpdate) -> Result<(), TantivyError> {
        self.worker.admit(1).await;
        self.worker.done(1);
        self.pending_bytes += update.size_bytes();
        self.pending.push(update);
        if self.pending_bytes < limits::PENDING_BYTES_MAX { Ok(()) } else { self.commit().await }
    }

    async fn commit(&mut self) -> Result<(), TantivyError> {
        if std::mem::take(&mut self.pending_bytes) == 0 {
            return Ok(());
        }
        // Searches do not wait for this, and report that their results are incomplete.
        while self.room().await == IndexRoom::Nothing {
            self.worker.failed("the data folder has no room for the search index");
            tokio::time::sleep(limits::FOLLOW_INTERVAL).await;
        }
        let (index, updates) = (Arc::clone(&self.index), std::mem::take(&mut self.pending));
        let positions = serde_json::to_string(&self.positions)?;
        on_blocking_thread(move || index.commit(&updates, &positions)).await
    }
}

/// The folders that one round has listed, so that many moves above the same files cost only one
/// listing of them.
#[derive(Default)]
struct ListedFolders {
    /// The folders that were moved themselves. There is at most one for each change.
    moved: Listings,
    /// The folders below those. They are forgotten when there are too many.
    below: Listings,
}

/// For each folder, the hash of its chain and a log index that its listing includes.
type Listings = HashMap<EntryId, (u64, u64)>;

impl ListedFolders {
    /// Returns true if the last folder of a chain was listed at this place, at or after `index`.
    fn includes(&self, chain: &[EntryId], index: u64) -> bool {
        let listings = [&self.moved, &self.below].map(|all| all.get(chain.last()?));
        let mut listings = listings.into_iter().flatten();
        listings.any(|(place, at)| *place == self.place_of(chain) && index <= *at)
    }

    /// Records the listing of a chain's last folder, which is or lies below the folder `moved`.
    fn add(&mut self, moved: EntryId, chain: &[EntryId], index: u64) {
        let Some(&folder) = chain.last() else { return };
        if self.below.len() >= limits::LISTED_FOLDERS_MAX {
            self.below.clear();
        }
        let listing = (self.place_of(chain), index);
        let listings = if folder == moved { &mut self.moved } else { &mut self.below };
        listings.insert(folder, listing);
    }

    fn place_of(&self, chain: &[EntryId]) -> u64 {
        self.moved.hasher().hash_one(chain)
    }
}

fn affects_search(change: &ChangeRecord) -> bool {
    use ChangeKind::{Created, Deleted, Moved, NewVersion, Times};
    change.namespace == TAGS
        || matches!(change.kind(), Created | NewVersion | Moved | Deleted | Times)
}

/// Returns true if a move left the entry in its folder, so that no descendant has new ancestors.
fn is_rename(change: &ChangeRecord) -> bool {
    matches!((&change.from, &change.to), (Some(from), Some(to)) if from.parent == to.parent)
}
