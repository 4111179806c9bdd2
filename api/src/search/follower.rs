//! Brings a search index up to date with its datasource's tree.
//!
//! A change in the feed only says which entry to look at. The entry is then indexed as it is now,
//! so handling a change twice does no harm.
//!
//! The descendants of a moved folder are rescanned later, a slice in each round, so the size of a
//! folder does not delay the changes that follow its move.
//!
//! Invariant: a feed position is saved only together with, or after, the index updates and the
//! queued rescans for all changes up to it. A page leaves its queue only after its updates are
//! pending. A crash therefore never skips a change.

use std::sync::Arc;
use std::time::Duration;

use futures_util::future::{join_all, try_join_all};
use serde::{Deserialize, Serialize};
use skep_metadata::state::namespace::TAGS;
use skep_metadata::wire::meta::v1::{
    ChangeKind, ChangeRecord, ChangesPage, ChangesQuery, EntryKind,
};
use skep_placement::ids::EntryId;
use skep_raft::workers::{QueuePart, WorkerHandle, WorkerName};
use tantivy::TantivyError;
use tokio::sync::OwnedSemaphorePermit;
use tokio::time::Instant;

use super::disk_room::IndexRoom;
use super::first_pass::FirstPass;
use super::index::{IndexUpdate, SearchIndex};
use super::index_task::IndexTask;
use super::rescan_queue::RescanQueue;
use super::tree_reader::{FetchedText, TreeReader, descendants_of};
use super::{IndexingError, limits, on_blocking_thread};
use crate::service::files::tree::entry_id;

/// The point up to which one datasource is indexed.
#[derive(Debug, Default, Deserialize, Serialize)]
struct IndexedUntil {
    generation: u64,
    index: u64,
    sub: u32,
    /// The log index at which a listing was last continued.
    listed_at: u64,
    #[serde(default)]
    small: RescanQueue,
    #[serde(default)]
    large: RescanQueue,
    /// The number of entries that the build of the index has yet to list, as an estimate.
    #[serde(default)]
    unlisted: u64,
}

/// The choice between the two queues, which keep small folders from waiting for large ones. Every
/// folder starts as a small one, and is measured when its turn comes.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RescanSize {
    Small,
    Large,
}

impl IndexedUntil {
    fn queue(&mut self, size: RescanSize) -> &mut RescanQueue {
        match size {
            RescanSize::Small => &mut self.small,
            RescanSize::Large => &mut self.large,
        }
    }

    /// Returns true if the change at the log index `index` can leave descendants out of date.
    fn needs_rescan(&self, index: u64, change: &ChangeRecord) -> bool {
        if change.kind() != ChangeKind::Moved || change.entry_kind() != EntryKind::Folder {
            return false;
        }
        let (Some(from), Some(to)) = (&change.from, &change.to) else { return true };
        // A rename changes no ancestors, but a listing can miss a member that is renamed between
        // its pages.
        from.parent != to.parent
            || index <= self.listed_at
            || [&self.small, &self.large].iter().any(|queue| queue.is_between_pages(&to.parent))
    }
}

/// The only writer of the index.
pub(super) struct FeedFollower {
    task: IndexTask,
    index: Arc<SearchIndex>,
    position: Option<IndexedUntil>,
    first_pass: FirstPass,
    pending: Vec<IndexUpdate>,
    pending_bytes: usize,
    /// The turn among the node's indexes, which is held while updates are pending.
    turn: Option<OwnedSemaphorePermit>,
    /// The right to keep the index's writer open.
    kept: Option<OwnedSemaphorePermit>,
    /// The time of the last commit, or `None` while the index rests.
    committed_at: Option<Instant>,
    worker: WorkerHandle,
    queued: QueuePart,
}

impl FeedFollower {
    /// Continues from the position that the index has stored.
    pub(super) fn new(task: IndexTask, index: Arc<SearchIndex>) -> tantivy::Result<Self> {
        let position = serde_json::from_str(index.positions()?.as_deref().unwrap_or("null"))?;
        let worker = task.service.metadata().worker(WorkerName::Search);
        Ok(Self {
            queued: worker.queue_part(0),
            worker,
            task,
            index,
            position,
            first_pass: FirstPass::default(),
            pending: Vec::new(),
            pending_bytes: 0,
            turn: None,
            kept: None,
            committed_at: None,
        })
    }

    /// Returns the number of folders that are queued for a rescan.
    pub(super) fn rescans(&self) -> usize {
        self.position.as_ref().map_or(0, |until| until.small.len() + until.large.len())
    }

    /// Returns the number of entries that a build has left, or else that of the queued folders.
    fn backlog(&self) -> usize {
        let unlisted = self.position.as_ref().map_or(0, |until| until.unlisted);
        self.rescans().max(usize::try_from(unlisted).unwrap_or(usize::MAX))
    }

    /// Returns the time until the next catch-up, unless somebody searches.
    pub(super) fn pause(&self) -> Duration {
        match self.committed_at {
            _ if self.rescans() > 0 => Duration::ZERO,
            Some(_) => limits::BUSY_FOLLOW_INTERVAL,
            None => limits::FOLLOW_INTERVAL,
        }
    }

    /// Closes the index's writer if it has been idle for a while. Returns true if it is closed.
    pub(super) async fn rest(&mut self) -> tantivy::Result<bool> {
        if self.committed_at.is_some_and(|at| at.elapsed() > limits::WRITER_IDLE) {
            let index = Arc::clone(&self.index);
            if on_blocking_thread(move || index.close_writer()).await? {
                (self.committed_at, self.kept) = (None, None);
                self.task.room().await;
            }
        }
        Ok(self.committed_at.is_none())
    }

    /// Indexes the fetched texts, all changes so far, and a slice of the rescans.
    pub(super) async fn catch_up(&mut self, texts: Vec<FetchedText>) -> Result<(), IndexingError> {
        let tree = self.tree();
        let round = async {
            for text in texts {
                let update = tree.update_with(text).await?;
                self.push(update).await?;
            }
            self.follow(&tree).await?;
            self.rescan_slice(&tree, RescanSize::Small).await?;
            self.rescan_slice(&tree, RescanSize::Large).await
        };
        let result = round.await;
        if self.rescans() == 0 {
            self.first_pass.end();
            if let Some(until) = &mut self.position {
                until.unlisted = 0;
            }
        }
        self.queued.set(self.backlog());
        if result.is_err() || !self.can_commit_later() {
            self.commit().await?;
        }
        result
    }

    /// Returns true if only a few slices of the first pass are pending. Each commit opens all
    /// segments again, and adds one that has to be merged.
    fn can_commit_later(&self) -> bool {
        self.first_pass.is_running()
            && self.committed_at.is_some_and(|at| at.elapsed() < limits::FIRST_PASS_COMMIT_INTERVAL)
            && self.pending.iter().all(|update| matches!(update, IndexUpdate::Add(_)))
    }

    fn tree(&self) -> TreeReader {
        TreeReader { service: self.task.service.clone(), datasource: self.task.datasource }
    }

    fn position(&mut self) -> &mut IndexedUntil {
        self.position.as_mut().expect("a tree without a position is rebuilt")
    }

    async fn follow(&mut self, tree: &TreeReader) -> Result<(), IndexingError> {
        let mut end_index = None;
        loop {
            let known = self.position.as_ref();
            let (after_index, after_sub) = known.map_or((0, 0), |known| (known.index, known.sub));
            let page =
                tree.changes(ChangesQuery { after_index, after_sub, ..Default::default() }).await?;
            if page.too_old || known.is_none_or(|known| known.generation != page.generation) {
                return self.rebuild(tree, &page).await;
            }
            let changes = page.changes.into_iter().filter_map(|one| Some((one.index, one.change?)));
            let changes =
                changes.filter(|(_, change)| affects_search(change) && !is_staged(change));
            let changes: Vec<(u64, ChangeRecord)> = changes.collect();
            self.queued.set(changes.len() + self.backlog());
            for some in changes.chunks(limits::READS_AT_ONCE) {
                let updates =
                    try_join_all(some.iter().map(|(_, change)| tree.update(change))).await?;
                for ((index, change), update) in some.iter().zip(updates) {
                    if let IndexUpdate::Put(folder) = &update
                        && self.position().needs_rescan(*index, change)
                    {
                        self.first_pass.end();
                        self.position().small.add(&folder.hit.chain);
                    }
                    self.push(update).await?;
                }
            }
            let until = self.position();
            (until.index, until.sub) = (page.last_index, page.last_sub);
            // Later changes wait for the next round, so that searches and rescans do not starve.
            if !page.more || until.index > *end_index.get_or_insert(page.end_index) {
                return Ok(());
            }
        }
    }

    /// Queues a whole tree, and continues its feed from the moment at which `page` was read.
    async fn rebuild(
        &mut self,
        tree: &TreeReader,
        page: &ChangesPage,
    ) -> Result<(), IndexingError> {
        let root = tree.locate(EntryId::ROOT).await?;
        self.position = None;
        if self.index.stored_documents() > 0 || !self.pending.is_empty() {
            self.push(IndexUpdate::Remove(tree.key(EntryId::ROOT))).await?;
        }
        let mut until = IndexedUntil {
            generation: page.generation,
            index: page.end_index,
            sub: u32::MAX,
            unlisted: root.map_or(0, |(root, _)| descendants_of(&root)),
            ..IndexedUntil::default()
        };
        until.small.add(&[EntryId::ROOT]);
        self.position = Some(until);
        self.first_pass.begin();
        Ok(())
    }

    async fn rescan_slice(
        &mut self,
        tree: &TreeReader,
        size: RescanSize,
    ) -> Result<(), IndexingError> {
        let mut cost = 0;
        while cost < limits::RESCAN_SLICE_COST
            && let Some((folder, after)) = self.position().queue(size).next_page()
        {
            cost += limits::RESCAN_PAGE_COST;
            // The folder is located for each page. An older chain could undo a move that the feed
            // has reported meanwhile.
            let Some((entry, ancestors)) = tree.locate(folder).await? else {
                self.drop_deleted(tree, size, folder).await?;
                continue;
            };
            let (until, chain) = (self.position(), [ancestors.as_slice(), &[folder]].concat());
            if size == RescanSize::Small
                && descendants_of(&entry) > limits::SMALL_FOLDER_ENTRIES_MAX
            {
                until.large.add(&chain);
                until.small.finish_page(Vec::new());
                // A folder that has grown between its pages is listed again from its start.
                if !after.is_empty() {
                    self.first_pass.end();
                }
            } else if !until.queue(size).start_above(&ancestors) {
                cost += self.rescan_page(tree, size, &chain, &after).await?;
            }
        }
        Ok(())
    }

    /// Indexes one page of the last folder of `chain`. Returns the number of its entries.
    async fn rescan_page(
        &mut self,
        tree: &TreeReader,
        size: RescanSize,
        chain: &[EntryId],
        after: &str,
    ) -> Result<usize, IndexingError> {
        let folder = *chain.last().expect("a chain ends with its entry");
        let Some((page, listed_at)) = tree.list(folder, after).await? else {
            self.drop_deleted(tree, size, folder).await?;
            return Ok(0);
        };
        for some in page.entries.chunks(limits::READS_AT_ONCE) {
            for entry in join_all(some.iter().map(|entry| tree.describe(entry, chain))).await {
                let is_new = self.first_pass.lacks(entry.hit.key.entry);
                let update = if is_new { IndexUpdate::Add(entry) } else { IndexUpdate::Put(entry) };
                self.push(update).await?;
            }
        }
        let rest =
            page.entries.last().filter(|_| page.more).map(|last| (folder, last.name.clone()));
        let below = page.entries.iter().filter(|entry| descendants_of(entry) > 0);
        let below = below.map(|entry| (entry_id(entry), String::new()));
        let until = self.position();
        until.queue(size).finish_page(rest.into_iter().chain(below).collect());
        until.unlisted = until.unlisted.saturating_sub(page.entries.len() as u64);
        if !after.is_empty() {
            until.listed_at = listed_at;
        }
        Ok(page.entries.len())
    }

    /// Removes a queued folder that has left the tree. The removal of a deleted ancestor misses
    /// the descendants that are still indexed at their former place.
    async fn drop_deleted(
        &mut self,
        tree: &TreeReader,
        size: RescanSize,
        folder: EntryId,
    ) -> Result<(), TantivyError> {
        self.push(IndexUpdate::Remove(tree.key(folder))).await?;
        self.position().queue(size).finish_page(Vec::new());
        Ok(())
    }

    async fn push(&mut self, update: IndexUpdate) -> Result<(), TantivyError> {
        self.worker.admit(1).await;
        self.worker.done(1);
        if self.turn.is_none() {
            self.wait_for_room().await?;
            self.turn = Arc::clone(&self.task.search.writers).acquire_owned().await.ok();
        }
        if let IndexUpdate::Put(entry) = &update {
            self.first_pass.note(entry.hit.key.entry);
        }
        self.pending_bytes += update.size_bytes();
        self.pending.push(update);
        if self.pending_bytes < limits::PENDING_BYTES_MAX { Ok(()) } else { self.commit().await }
    }

    async fn commit(&mut self) -> Result<(), TantivyError> {
        if std::mem::take(&mut self.pending_bytes) == 0 {
            return Ok(());
        }
        let (index, updates) = (Arc::clone(&self.index), std::mem::take(&mut self.pending));
        let (position, _turn) = (serde_json::to_string(&self.position)?, self.turn.take());
        on_blocking_thread(move || index.commit(&updates, &position)).await?;
        self.committed_at = Some(Instant::now());
        if self.kept.is_none() {
            self.kept = Arc::clone(&self.task.search.kept_writers).try_acquire_owned().ok();
        }
        if self.kept.is_none() {
            let index = Arc::clone(&self.index);
            on_blocking_thread(move || index.close_writer()).await?;
        }
        Ok(())
    }

    /// Searches do not wait for this, and report that their results are incomplete.
    async fn wait_for_room(&self) -> Result<(), TantivyError> {
        while self.task.room().await == IndexRoom::Nothing {
            if matches!(self.rebuild_makes_room().await, Ok(true)) {
                let why = "the index has no room, and most of its entries are deleted";
                return Err(std::io::Error::new(std::io::ErrorKind::StorageFull, why).into());
            }
            self.worker.failed("the data folder has no room for the search index");
            tokio::time::sleep(limits::FOLLOW_INTERVAL).await;
        }
        Ok(())
    }

    /// Returns true if a new index would have less than half as many documents, so that it and its
    /// merges should fit where this one is. Only a merge frees the room of deleted documents, and
    /// it needs room itself, whereas a rebuild deletes the old files first.
    async fn rebuild_makes_room(&self) -> Result<bool, IndexingError> {
        // A stale index is better than a new one that has no room for its commits.
        if self.task.service.metadata().room_bytes() < limits::PENDING_BYTES_MAX as u64 {
            return Ok(false);
        }
        let root = self.tree().locate(EntryId::ROOT).await?;
        let entries = root.map_or(0, |(root, _)| descendants_of(&root));
        Ok(2 * entries < self.index.stored_documents())
    }
}

fn affects_search(change: &ChangeRecord) -> bool {
    use ChangeKind::{Created, Deleted, Moved, NewVersion, Times};
    change.namespace == TAGS
        || matches!(change.kind(), Created | NewVersion | Moved | Deleted | Times)
}

/// Returns true if a change only builds up a hidden copy. The move that publishes the copy causes
/// a rescan of it.
fn is_staged(change: &ChangeRecord) -> bool {
    let root = change.to.as_ref().and_then(|to| to.chain.first());
    change.from.is_none() && root.is_some_and(|root| *root != EntryId::ROOT.0.as_slice())
}
