//! The task that keeps one group's index up to date, and rebuilds it if it is damaged.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use skep_placement::ids::DatasourceId;
use skep_raft::workers::{QueuePart, WorkerName};
use tokio::task::JoinSet;
use tokio::time::{Instant, sleep, timeout};

use super::disk_room::{IndexRoom, size_of_folder};
use super::follower::FeedFollower;
use super::group_index::{GroupIndex, IndexProgress, IndexState};
use super::index::SearchIndex;
use super::text::DueTexts;
use super::text_turns::TextAccount;
use super::tree_reader::{FetchedText, fetch_texts};
use super::{IndexingError, Search, limits, on_blocking_thread};
use crate::service::Service;

/// Texts are read in a separate task, so that a slow document never delays indexing names.
type TextReading = JoinSet<(TextAccount, (Vec<FetchedText>, Duration))>;

#[derive(Clone)]
pub(super) struct IndexTask {
    pub(super) search: Search,
    pub(super) service: Service,
    pub(super) datasource: DatasourceId,
    pub(super) group: Arc<GroupIndex>,
    pub(super) folder: PathBuf,
}

impl IndexTask {
    /// Runs until the index is retired, and then deletes it.
    pub(super) async fn run(self) -> DatasourceId {
        let (mut pause, retired) = (limits::REBUILD_PAUSE_MIN, &self.group.retired);
        while !retired.is_cancelled() {
            if let Some(Err(error)) = retired.run_until_cancelled(self.follow()).await {
                tracing::warn!(%error, "the search index is unusable and will be rebuilt");
                self.service.metadata().worker(WorkerName::Search).failed(error);
            }
            self.group.discard();
            self.search.texts.offer(self.datasource, BTreeSet::new());
            self.delete_files().await;
            retired.run_until_cancelled(sleep(pause)).await;
            pause = (pause * 2).min(limits::REBUILD_PAUSE_MAX);
        }
        self.delete_files().await;
        self.datasource
    }

    async fn delete_files(&self) {
        if delete_folder(&self.folder).await {
            self.group.size_bytes.store(0, Ordering::Relaxed);
        }
    }

    /// Measures this index, and compares all of the node's indexes with the room that is left.
    pub(super) async fn room(&self) -> IndexRoom {
        let own_bytes = size_of_folder(self.folder.clone()).await;
        self.group.size_bytes.store(own_bytes, Ordering::Relaxed);
        self.last_room()
    }

    fn last_room(&self) -> IndexRoom {
        let groups = self.search.groups.borrow();
        let sizes = groups.values().map(|group| group.size_bytes.load(Ordering::Relaxed));
        IndexRoom::of(sizes, self.service.metadata().room_bytes())
    }

    async fn open(&self) -> tantivy::Result<Arc<SearchIndex>> {
        // Verifying the checksums reads the whole index.
        let (_turn, path) = (self.search.writers.acquire().await, self.folder.clone());
        let key = self.service.node().disk_key();
        let index =
            Arc::new(on_blocking_thread(move || SearchIndex::open(&path, key.as_ref())).await?);
        self.room().await;
        self.group.files.send_replace(Some(Arc::clone(&index)));
        Ok(index)
    }

    /// Follows the change feed until the index turns out to be damaged.
    async fn follow(&self) -> tantivy::Result<()> {
        let index = self.open().await?;
        let mut follower = FeedFollower::new(self.clone(), Arc::clone(&index))?;
        let mut requested = self.group.requested.subscribe();
        let (mut reading, mut texts) = (TextReading::new(), Vec::new());
        let mut unread = self.service.metadata().worker(WorkerName::Search).queue_part(0);
        while self.group.files.borrow().is_some() {
            let round = *requested.borrow_and_update();
            let applied = self.service.metadata().watch_applied(self.datasource.into());
            let known = applied.as_ref().map_or(0, |applied| *applied.borrow());
            self.group.progress.send_modify(|progress| progress.busy_since = Some(Instant::now()));
            let has_read_feed = match Box::pin(follower.catch_up(std::mem::take(&mut texts))).await
            {
                Ok(()) => true,
                Err(IndexingError::Files(error)) => return Err(error),
                Err(error) => {
                    tracing::debug!(%error, "the search index is behind");
                    self.service.metadata().worker(WorkerName::Search).failed(error);
                    false
                }
            };
            let mut has_all_texts = false;
            if has_read_feed && reading.is_empty() {
                has_all_texts = self.read_texts(&index, &mut reading, &mut unread).await?;
            } else if reading.is_empty() {
                self.search.texts.offer(self.datasource, BTreeSet::new());
            }
            let has_all_names = has_read_feed && follower.rescans() == 0;
            let done = IndexProgress { round, has_read_feed, ..IndexProgress::default() };
            self.publish(IndexProgress { has_all_names, has_all_texts, ..done });
            let is_idle = follower.rest().await? && has_all_names && has_all_texts;
            let interval = if has_read_feed { follower.pause() } else { limits::FOLLOW_INTERVAL };
            let due = async move {
                sleep(interval).await;
                if is_idle && let Some(mut applied) = applied {
                    let changed = applied.wait_for(|index| *index != known);
                    let _has_changed = timeout(limits::IDLE_FOLLOW_INTERVAL, changed).await.is_ok();
                }
            };
            let is_reading = !reading.is_empty();
            tokio::select! {
                () = due => {}
                _asked = requested.changed() => {}
                () = self.search.texts.turn_of(self.datasource), if !is_reading => {}
                Some(Ok((account, (fetched, time)))) = reading.join_next() => {
                    self.search.texts.charge(account, time);
                    texts = fetched;
                }
            }
        }
        Ok(())
    }

    fn publish(&self, done: IndexProgress) {
        let state = match (done.has_all_names, done.has_all_texts) {
            (false, _) => IndexState::Building,
            (true, false) => IndexState::Behind,
            (true, true) => IndexState::Complete,
        };
        self.group.progress.send_modify(|progress| {
            *progress = IndexProgress { reached: progress.reached.max(state), ..done };
        });
    }

    /// Starts reading texts if it is this index's turn. Returns true if none is due.
    async fn read_texts(
        &self,
        index: &Arc<SearchIndex>,
        reading: &mut TextReading,
        queued: &mut QueuePart,
    ) -> tantivy::Result<bool> {
        let has_room = self.last_room() == IndexRoom::NamesAndTexts;
        let due = DueTexts { now_micros: self.service.now_micros(), has_room };
        let all = Arc::clone(index);
        let (mut waiting, files) = on_blocking_thread(move || all.waiting_accounts(due)).await?;
        queued.set(files);
        let has_all_texts = waiting.is_empty();
        if !has_all_texts && self.room().await <= IndexRoom::Names {
            let worker = self.service.metadata().worker(WorkerName::Search);
            worker.failed("the data folder has no room to index more texts");
            waiting.clear();
        }
        if let Some(account) = self.search.texts.offer(self.datasource, waiting) {
            let index = Arc::clone(index);
            let unread = on_blocking_thread(move || index.unread(account, due)).await?;
            let has_room = self.last_room() == IndexRoom::NamesAndTexts;
            let fetching = fetch_texts(self.service.clone(), unread, has_room);
            reading.spawn(async move { (account, fetching.await) });
        }
        Ok(has_all_texts)
    }
}

/// Returns true if the folder is gone.
pub(super) async fn delete_folder(folder: &Path) -> bool {
    match tokio::fs::remove_dir_all(folder).await {
        Err(error) if error.kind() != ErrorKind::NotFound => {
            tracing::warn!(%error, "cannot delete the old search index");
            false
        }
        _gone => true,
    }
}
