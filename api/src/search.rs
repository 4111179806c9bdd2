//! The node's search index over names, tags and the text of documents.
//!
//! The index is derived from the trees and their change feeds. It is not replicated, and is rebuilt
//! when it is missing, damaged or too far behind. A node builds it only once somebody has searched
//! there, so clusters that never search do not pay for it.
//!
//! Invariant: the index only suggests candidates. `service/search.rs` reads each of them with the
//! caller's rights, so a stale index can miss an entry but never reveal one.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use skep_admission::Limit;
use skep_admission::fair_queue::FairQueue;
use skep_placement::ids::RecordId;
use skep_raft::workers::WorkerName;
use tokio::sync::watch;
use tokio::task::{JoinSet, spawn_blocking};
use tokio::time::{Instant, sleep, timeout, timeout_at};
use tokio_util::sync::CancellationToken;

use crate::error_code::{ErrorCode, Failure};
use crate::service::Service;

mod disk_room;
mod follower;
mod index;
pub(crate) mod limits;
mod passage;
mod pattern;
mod request;
mod rescan_queue;
mod text;
mod text_turns;
mod tree_reader;
mod words;

use disk_room::IndexRoom;
use follower::FeedFollower;
use index::SearchIndex;
pub(crate) use index::{SearchHit, SubtreeKey};
pub(crate) use passage::Passage;
use passage::PassageFinder;
pub(crate) use request::{HiddenSubtrees, SearchScope, SearchTerms, extension_of, tags_of};
use text_turns::TextTurns;

/// The handle through which requests use the index. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Search {
    /// The number of searches so far. Each search asks the task that follows the change feeds (the
    /// follower) to catch up.
    requested: watch::Sender<u64>,
    progress: watch::Sender<IndexProgress>,
    turns: Arc<FairQueue<RecordId>>,
    /// The index, or `None` until it has been opened. Clearing it makes the follower rebuild it.
    index: watch::Sender<Option<Arc<SearchIndex>>>,
}

impl Default for Search {
    fn default() -> Self {
        let (requested, progress, index) = Default::default();
        Self {
            requested,
            progress,
            turns: Arc::new(FairQueue::new(Limit::Searches, limits::SEARCHES_AT_ONCE)),
            index,
        }
    }
}

/// The result of the latest catch-up, and the start of the current one.
#[derive(Clone, Copy, Debug, Default)]
struct IndexProgress {
    /// The number of searches that had been requested when the latest catch-up started.
    round: u64,
    has_all_names: bool,
    has_all_texts: bool,
    busy_since: Option<Instant>,
}

/// A failure to update the index.
#[derive(Debug, thiserror::Error)]
enum IndexingError {
    /// The cluster did not answer. The next round tries again.
    #[error("{0}")]
    Cluster(Failure),
    /// The index's files are unusable, and must be rebuilt.
    #[error(transparent)]
    Files(#[from] tantivy::TantivyError),
}

impl Search {
    /// Keeps the index in `folder` up to date until `stop` is cancelled.
    pub async fn run(self, service: Service, folder: PathBuf, stop: CancellationToken) {
        let following = async {
            if !folder.exists() {
                let mut requested = self.requested.subscribe();
                let _never_closed = requested.wait_for(|count| *count > 0).await;
            }
            let mut pause = limits::REBUILD_PAUSE_MIN;
            loop {
                if let Err(error) = self.follow(&service, &folder).await {
                    tracing::warn!(%error, "the search index is unusable and will be rebuilt");
                    service.metadata().worker(WorkerName::Search).failed(error);
                }
                self.index.send_replace(None);
                if let Err(error) = tokio::fs::remove_dir_all(&folder).await {
                    tracing::warn!(%error, "cannot delete the old search index");
                }
                sleep(pause).await;
                pause = (pause * 2).min(limits::REBUILD_PAUSE_MAX);
            }
        };
        stop.run_until_cancelled(following).await;
        self.index.send_replace(None);
    }

    /// Follows all change feeds until the index turns out to be damaged.
    async fn follow(&self, service: &Service, folder: &Path) -> tantivy::Result<()> {
        let path = folder.to_owned();
        let index = Arc::new(on_blocking_thread(move || SearchIndex::open(&path)).await?);
        let mut follower = FeedFollower::new(service.clone(), Arc::clone(&index), folder)?;
        self.index.send_replace(Some(Arc::clone(&index)));
        let worker = service.metadata().worker(WorkerName::Search);
        let mut requested = self.requested.subscribe();
        // Texts are read in a separate task, so that a slow document never delays indexing names.
        let (mut reading, mut texts) = (JoinSet::new(), Vec::new());
        let mut turns = TextTurns::default();
        while self.index.borrow().is_some() {
            let round = *requested.borrow_and_update();
            self.progress.send_modify(|progress| progress.busy_since = Some(Instant::now()));
            let added = follower.add_texts(std::mem::take(&mut texts)).await;
            let (has_read_feeds, interval) = match (added, follower.catch_up().await) {
                (Ok(()), Ok(_)) if follower.rescans() > 0 => (true, Duration::ZERO),
                (Ok(()), Ok(true)) => (true, limits::BUSY_FOLLOW_INTERVAL),
                (Ok(()), Ok(false)) => (true, limits::FOLLOW_INTERVAL),
                (Err(IndexingError::Files(error)), _) | (_, Err(IndexingError::Files(error))) => {
                    return Err(error);
                }
                (Err(error), _) | (_, Err(error)) => {
                    tracing::debug!(%error, "the search index is behind");
                    worker.failed(error);
                    // The rescans of the other datasources must go on.
                    let is_busy = follower.rescans() > 0;
                    (
                        false,
                        if is_busy {
                            limits::BUSY_FOLLOW_INTERVAL
                        } else {
                            limits::FOLLOW_INTERVAL
                        },
                    )
                }
            };
            let mut has_postponed_texts = false;
            if has_read_feeds && reading.is_empty() {
                let (all, now) = (Arc::clone(&index), service.now_micros());
                let waiting = on_blocking_thread(move || all.waiting_accounts(now)).await?;
                has_postponed_texts =
                    !waiting.is_empty() && follower.room().await != IndexRoom::NamesAndTexts;
                if has_postponed_texts {
                    worker.failed("the data folder has no room to index more texts");
                } else if let Some(account) = turns.next(&waiting) {
                    let index = Arc::clone(&index);
                    let unread = on_blocking_thread(move || index.unread(account, now)).await?;
                    let fetching = tree_reader::fetch_texts(service.clone(), unread);
                    reading.spawn(async move { (account, fetching.await) });
                }
            }
            let has_all_texts = reading.is_empty() && !has_postponed_texts;
            self.progress.send_replace(IndexProgress {
                round,
                has_all_names: has_read_feeds && follower.rescans() == 0,
                has_all_texts,
                busy_since: None,
            });
            tokio::select! {
                _asked_or_elapsed = timeout(interval, requested.changed()) => {}
                Some(Ok((account, (fetched, time)))) = reading.join_next() => {
                    turns.charge(account, time);
                    texts = fetched;
                }
            }
        }
        Ok(())
    }

    /// Waits briefly until the index has every acknowledged change. Returns false if the index
    /// still lacks some changes, or lacks document texts that the search needs.
    pub(crate) async fn catch_up(&self, terms: &SearchTerms) -> bool {
        self.requested.send_modify(|count| *count += 1);
        let round = *self.requested.borrow();
        let mut progress = self.progress.subscribe();
        // Measure the timeout from the start of the current catch-up, not from now. Otherwise a
        // long catch-up would make every search wait for the full timeout.
        let since = progress.borrow().busy_since.unwrap_or_else(Instant::now);
        let done = progress.wait_for(|done| done.round >= round);
        let Ok(Ok(done)) = timeout_at(since + limits::CATCH_UP_WAIT, done).await else {
            return false;
        };
        done.has_all_names && (done.has_all_texts || !terms.need_texts())
    }

    /// Returns the best `count` candidates in the given scopes.
    pub(crate) async fn candidates(
        &self,
        terms: SearchTerms,
        scopes: Vec<SearchScope>,
        count: usize,
    ) -> Result<Vec<SearchHit>, Failure> {
        self.in_turn(move |index| index.find(&terms, &scopes, count)).await
    }

    /// Returns the matching passages of those of these versions that have one.
    pub(crate) async fn passages(
        &self,
        terms: &SearchTerms,
        versions: Vec<(SubtreeKey, Bytes)>,
    ) -> Result<Vec<(SubtreeKey, Passage)>, Failure> {
        let finder = PassageFinder::new(terms);
        self.in_turn(move |index| {
            let (started, mut passages) = (Instant::now(), Vec::new());
            for (key, version) in versions {
                if started.elapsed() > limits::PASSAGES_TIME {
                    break;
                }
                let text = index.text_of(key, &version)?.unwrap_or_default();
                passages.extend(finder.find(&text).map(|passage| (key, passage)));
            }
            Ok(passages)
        })
        .await
    }

    /// Reads the index once it is the account's turn.
    async fn in_turn<T: Send + 'static>(
        &self,
        read: impl FnOnce(&SearchIndex) -> tantivy::Result<Vec<T>> + Send + 'static,
    ) -> Result<Vec<T>, Failure> {
        let Some(index) = self.index.borrow().clone() else { return Ok(Vec::new()) };
        let turn = timeout(limits::TURN_WAIT, self.turns.wait(crate::request::account::id()))
            .await
            .map_err(|_elapsed| {
                Failure::overloaded(Limit::Searches, "too many searches are waiting; try again")
            })?;
        let finding = on_blocking_thread(move || {
            // The thread keeps its search slot, even if the request is cancelled.
            let _turn = turn;
            read(&index)
        });
        finding.await.map_err(|error| {
            tracing::warn!(%error, "the search index cannot be read and will be rebuilt");
            self.index.send_replace(None);
            let why = "this node is rebuilding its search index; try again or use another node";
            Failure::new(ErrorCode::Unavailable, why)
        })
    }
}

/// Runs work on the index. A panic, which damaged files can cause, becomes an error.
async fn on_blocking_thread<T: Send + 'static>(
    work: impl FnOnce() -> tantivy::Result<T> + Send + 'static,
) -> tantivy::Result<T> {
    spawn_blocking(work)
        .await
        .map_err(|error| tantivy::TantivyError::ErrorInThread(error.to_string()))?
}
