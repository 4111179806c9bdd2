//! A batch of requests that share one fdatasync, and the work to do after that sync.

use super::errors::{ChangeError, PutError};
use super::index::{IndexChange, IndexEntry};
use super::requests::ReplySender;

/// A reply that is held back until the batch is durable.
#[derive(Debug)]
pub(super) enum PendingReply {
    Put(ReplySender<Result<(), PutError>>),
    Delete(ReplySender<Result<bool, ChangeError>>, bool),
    Compact(ReplySender<Result<bool, ChangeError>>, bool),
    Close(ReplySender<Result<(), ChangeError>>),
}

#[derive(Debug, Default)]
pub(super) struct WriterBatch {
    pub(super) changes: Vec<IndexChange>,
    /// Records whose payloads are freed after their removal from the index.
    pub(super) freed: Vec<IndexEntry>,
    pub(super) waiting: Vec<PendingReply>,
    /// Shards written.
    pub(super) written: u64,
    /// Shards deleted.
    pub(super) deleted: u64,
    /// True if the store closes after this batch.
    pub(super) is_last: bool,
}

impl WriterBatch {
    /// Returns whether the batch removes every record in `freed` from the index.
    pub(super) fn frees_only_removed(&self) -> bool {
        // Both lists are in staging order, so one pass is enough.
        let mut changes = self.changes.iter();
        self.freed.iter().all(|freed| {
            changes.any(|change| {
                matches!(
    change,
    IndexChange::Remove(entry) if entry == freed)
            })
        })
    }
}

impl PendingReply {
    /// Replies with success. The reply is dropped if the caller is gone.
    pub(super) fn acknowledge(self) {
        match self {
            PendingReply::Put(answer) => drop(answer.send(Ok(()))),
            PendingReply::Delete(answer, was_there) => drop(answer.send(Ok(was_there))),
            PendingReply::Compact(answer, is_done) => drop(answer.send(Ok(is_done))),
            PendingReply::Close(answer) => drop(answer.send(Ok(()))),
        }
    }

    /// Replies that the device has failed. The request may or may not have taken effect.
    pub(super) fn fail(self, reason: &str) {
        let reason = reason.to_owned();
        match self {
            PendingReply::Put(answer) => drop(answer.send(Err(PutError::Failed { reason }))),
            PendingReply::Delete(answer, _) | PendingReply::Compact(answer, _) => {
                drop(answer.send(Err(ChangeError::Failed { reason })));
            }
            PendingReply::Close(answer) => drop(answer.send(Err(ChangeError::Failed { reason }))),
        }
    }
}
