//! The search indexes over names, tags and the text of documents.
//!
//! Each datasource's group has an index of its own, on two of its voters. An index is derived from
//! the tree and its change feed, and is rebuilt when it is missing, damaged or too far behind. A
//! node builds none before it is first asked, so clusters that never search do not pay for them.
//!
//! Invariant: the index only suggests candidates. `service/files/search.rs` reads each of them with
//! the caller's rights, so a stale index can miss an entry but never reveal one.

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::sync::{Arc, Mutex, PoisonError};

use futures_util::future::BoxFuture;
use skep_admission::fair_queue::FairQueue;
use skep_admission::{Limit, out_of_line};
use skep_metadata::system_view::SystemView;
use skep_placement::ids::{DatasourceId, RecordId};
use skep_ports::error_code::Failure;
use tokio::sync::{Semaphore, watch};
use tokio::task::{JoinSet, spawn_blocking};
use tokio_util::sync::CancellationToken;

use crate::service::Service;

mod as_text;
mod calls;
mod disk_room;
mod first_pass;
mod follower;
mod gateway;
mod group_index;
mod holders;
mod index;
mod index_task;
mod keeper;
pub(crate) mod limits;
mod passage;
mod pattern;
mod request;
mod rescan_queue;
mod text;
mod text_queue;
mod text_turns;
mod tree_reader;
mod words;

pub(crate) use gateway::{ChosenIndexes, indexed_text_end};
use group_index::GroupIndex;
use holders::IndexHolders;
pub(crate) use index::{SearchHit, SubtreeKey, TextEnd, reveals_text};
use keeper::IndexKeeper;
pub(crate) use passage::Passage;
pub(crate) use request::{HiddenSubtrees, SearchScope, SearchTerms, extension_of, tags_of};
use text_queue::TextQueue;
pub(crate) use words::{folded_tag, joined as folded_words, searchable};

/// The handle through which requests use the indexes. Cheap to clone.
#[derive(Clone, Debug)]
pub struct Search {
    /// The indexes on this node.
    groups: watch::Sender<BTreeMap<DatasourceId, Arc<GroupIndex>>>,
    turns: Arc<FairQueue<RecordId>>,
    /// The turns at collecting and committing updates, which bound the memory of all indexes.
    writers: Arc<Semaphore>,
    /// The rights to keep a writer open between commits.
    kept_writers: Arc<Semaphore>,
    texts: TextQueue,
    /// The holders, and the index of the system group for which they were computed.
    holders: Arc<Mutex<(u64, Arc<IndexHolders>)>>,
}

impl Default for Search {
    fn default() -> Self {
        Self {
            groups: watch::Sender::default(),
            turns: Arc::new(FairQueue::new(Limit::Searches, limits::SEARCHES_AT_ONCE)),
            writers: Arc::new(Semaphore::new(limits::WRITERS_AT_ONCE)),
            kept_writers: Arc::new(Semaphore::new(limits::WRITERS_KEPT)),
            texts: TextQueue::default(),
            holders: Arc::default(),
        }
    }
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
    /// Keeps this node's indexes in `folder` up to date until `stop` is cancelled.
    pub async fn run(self, service: Service, folder: PathBuf, stop: CancellationToken) {
        self.run_boxed(service, folder, stop).await;
    }

    /// Compiles the work in this crate. See [`out_of_line`].
    fn run_boxed(
        self,
        service: Service,
        folder: PathBuf,
        stop: CancellationToken,
    ) -> BoxFuture<'static, ()> {
        out_of_line::boxed(move || async move {
            let keeper = IndexKeeper { search: &self, service: &service, folder: &folder };
            let mut tasks = JoinSet::new();
            stop.run_until_cancelled(keeper.run(&mut tasks)).await;
            tasks.shutdown().await;
            self.groups.send_replace(BTreeMap::new()).values().for_each(|group| group.discard());
            self.texts.clear();
        })
    }

    /// Makes this node keep an index of a group.
    fn hold(&self, datasource: DatasourceId) {
        self.groups.send_if_modified(|groups| {
            let is_new = !groups.contains_key(&datasource);
            groups.entry(datasource).or_default();
            is_new
        });
    }

    fn holders(&self, view: &SystemView) -> Result<Arc<IndexHolders>, Failure> {
        let mut known = self.holders.lock().unwrap_or_else(PoisonError::into_inner);
        let index = view.index()?;
        if known.0 != index {
            *known = (index, Arc::new(IndexHolders::read(view)?));
        }
        Ok(Arc::clone(&known.1))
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
