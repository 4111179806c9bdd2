//! Read ids (Raft's read index): the index that a replica must have applied before a read from it
//! is linearizable.
//!
//! Readers queue here, and [`super::read_id_fetcher`] serves them in batches.

use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

/// A reader waiting for a read id.
pub(super) struct WaitingReader {
    pub(super) answer: oneshot::Sender<Result<u64, String>>,
    pub(super) deadline: Instant,
}

/// The sending side of a replica's queue of readers.
#[derive(Clone, Debug)]
pub(crate) struct ReadIds {
    pub(super) queue: mpsc::Sender<WaitingReader>,
}

impl ReadIds {
    /// Waits for a read id whose fetch started after this call.
    pub(crate) async fn get(&self, deadline: Instant) -> Result<u64, String> {
        self.request(deadline)?.wait(deadline).await
    }

    /// Queues a reader without waiting.
    pub(super) fn request(&self, deadline: Instant) -> Result<PendingReadId, String> {
        let (answer, wait) = oneshot::channel();
        self.queue.try_send(WaitingReader { answer, deadline }).map_err(|_full_or_closed| {
            "too many pending reads, or the replica is stopping".to_owned()
        })?;
        Ok(PendingReadId(wait))
    }
}

/// A read id that has been requested.
#[derive(Debug)]
pub(super) struct PendingReadId(oneshot::Receiver<Result<u64, String>>);

impl PendingReadId {
    pub(super) async fn wait(self, deadline: Instant) -> Result<u64, String> {
        match tokio::time::timeout_at(deadline, self.0).await {
            Ok(Ok(result)) => result,
            Ok(Err(_dropped)) => Err("the replica is stopping".to_owned()),
            Err(_elapsed) => Err("the leader did not confirm in time that it leads".to_owned()),
        }
    }
}
