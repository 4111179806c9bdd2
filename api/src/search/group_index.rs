//! The state of this node's index of one group, which searches and the index's task share.

use std::sync::Arc;
use std::sync::atomic::AtomicU64;

use serde::{Deserialize, Serialize};
use tokio::sync::watch;
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;

use super::index::SearchIndex;
use super::limits;

/// The usefulness of an index, worst first.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Deserialize, Serialize)]
pub(super) enum IndexState {
    #[default]
    Missing,
    Building,
    /// It has had all names, but is still reading its first texts or cannot keep up.
    Behind,
    Complete,
}

#[derive(Debug, Default)]
pub(super) struct GroupIndex {
    /// The number of searches so far. Each search asks the index's task to catch up.
    pub(super) requested: watch::Sender<u64>,
    pub(super) progress: watch::Sender<IndexProgress>,
    /// The files, or `None` until they have been opened.
    pub(super) files: watch::Sender<Option<Arc<SearchIndex>>>,
    /// The size of the files when they were last measured.
    pub(super) size_bytes: AtomicU64,
    /// Cancelled when the index is to be deleted.
    pub(super) retired: CancellationToken,
}

/// The result of the latest catch-up, and the start of the current one.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct IndexProgress {
    /// The number of searches that had been requested when the latest catch-up started.
    pub(super) round: u64,
    pub(super) has_read_feed: bool,
    pub(super) has_all_names: bool,
    pub(super) has_all_texts: bool,
    /// The best state since the files were opened. Later changes delay all copies alike.
    pub(super) reached: IndexState,
    pub(super) busy_since: Option<Instant>,
}

impl GroupIndex {
    pub(super) fn state(&self) -> IndexState {
        let progress = *self.progress.borrow();
        let is_stuck = !progress.has_read_feed
            || progress.busy_since.is_some_and(|since| since.elapsed() > limits::CATCH_UP_WAIT);
        let best = if is_stuck { IndexState::Behind } else { IndexState::Complete };
        progress.reached.clamp(IndexState::Building, best)
    }

    /// Waits briefly for a catch-up that begins after this call.
    pub(super) async fn catch_up(&self) -> Option<IndexProgress> {
        self.requested.send_modify(|count| *count += 1);
        let round = *self.requested.borrow();
        let mut progress = self.progress.subscribe();
        // Measure the timeout from the start of the current catch-up, not from now. Otherwise a
        // long catch-up would make every search wait for the full timeout.
        let since = progress.borrow().busy_since.unwrap_or_else(Instant::now);
        let done = progress.wait_for(|done| done.round >= round);
        let done = *timeout_at(since + limits::CATCH_UP_WAIT, done).await.ok()?.ok()?;
        Some(done)
    }

    /// Closes the files. If the index's task is running, it rebuilds them.
    pub(super) fn discard(&self) {
        self.files.send_replace(None);
        self.progress.send_replace(IndexProgress::default());
        self.requested.send_modify(|count| *count += 1);
    }
}
