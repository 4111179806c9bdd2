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

use tokio::sync::watch;
use tokio::task::spawn_blocking;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

use crate::error_code::{ErrorCode, Failure};
use crate::service::Service;

mod follower;
mod index;
pub(crate) mod limits;
mod text;

use follower::FeedFollower;
use index::SearchIndex;
pub(crate) use index::{SearchHit, SearchWords, SubtreeKey};

/// The handle through which requests use the index. Cheap to clone.
#[derive(Clone, Debug, Default)]
pub struct Search {
    /// The number of searches so far. Each one asks the follower to catch up.
    requested: watch::Sender<u64>,
    /// The value that `requested` had when the last complete catch-up started.
    caught_up: watch::Sender<u64>,
    /// The index, or `None` until it has been opened. Clearing it makes the follower rebuild it.
    index: watch::Sender<Option<Arc<SearchIndex>>>,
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
                }
                self.index.send_replace(None);
                if let Err(error) = tokio::fs::remove_dir_all(&folder).await {
                    tracing::warn!(%error, "cannot delete the old search index");
                }
                tokio::time::sleep(pause).await;
                pause = (pause * 2).min(limits::REBUILD_PAUSE_MAX);
            }
        };
        stop.run_until_cancelled(following).await;
        self.index.send_replace(None);
    }

    /// Follows all change feeds until the index turns out to be damaged.
    async fn follow(&self, service: &Service, folder: &Path) -> tantivy::Result<()> {
        let folder = folder.to_owned();
        let index = Arc::new(on_blocking_thread(move || SearchIndex::open(&folder)).await?);
        let mut follower = FeedFollower::new(service.clone(), Arc::clone(&index))?;
        self.index.send_replace(Some(index));
        let mut requested = self.requested.subscribe();
        while self.index.borrow().is_some() {
            let round = *requested.borrow_and_update();
            match follower.catch_up().await {
                Ok(()) => self.caught_up.send_modify(|caught_up| *caught_up = round),
                Err(IndexingError::Files(error)) => return Err(error),
                Err(error) => tracing::debug!(%error, "the search index is behind"),
            }
            let _asked_or_elapsed = timeout(limits::FOLLOW_INTERVAL, requested.changed()).await;
        }
        Ok(())
    }

    /// Waits briefly until the index has every acknowledged change. Returns false if it has not.
    pub(crate) async fn catch_up(&self) -> bool {
        self.requested.send_modify(|count| *count += 1);
        let round = *self.requested.borrow();
        let mut caught_up = self.caught_up.subscribe();
        timeout(limits::CATCH_UP_WAIT, caught_up.wait_for(|done| *done >= round)).await.is_ok()
    }

    /// Returns the best candidates in the given subtrees.
    pub(crate) async fn candidates(
        &self,
        words: SearchWords,
        within: Vec<SubtreeKey>,
    ) -> Result<Vec<SearchHit>, Failure> {
        let Some(index) = self.index.borrow().clone() else { return Ok(Vec::new()) };
        on_blocking_thread(move || index.find(&words, &within)).await.map_err(|error| {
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
