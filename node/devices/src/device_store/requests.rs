//! Requests to a device's threads. Each request carries its reply channel.

use std::ops::Range;

use skep_frames::wire::FillLimit;
use skep_placement::ids::{InstanceId, Revision};
use tokio::sync::oneshot;

use super::compaction::CompactionStep;
use super::errors::{ChangeError, PutError, ReadError};
use super::shard::{BlockCheck, ShardBlocks, ShardHeader, ShardKey, ShardRecord};

/// A reply channel. The receiver may already be gone.
pub(super) type ReplySender<T> = oneshot::Sender<T>;

/// A request to the writer thread.
#[derive(Debug)]
pub(super) enum WriterRequest {
    Put {
        record: ShardRecord,
        limit: FillLimit,
        answer: ReplySender<Result<(), PutError>>,
    },
    Delete {
        key: ShardKey,
        up_to: Revision,
        answer: ReplySender<Result<bool, ChangeError>>,
    },
    /// Runs a compaction step. The reply is `true` if the step was performed.
    Compact {
        step: CompactionStep,
        answer: ReplySender<Result<bool, ChangeError>>,
    },
    Close {
        answer: ReplySender<Result<(), ChangeError>>,
    },
}

impl WriterRequest {
    /// Returns the key of the shard that is put or deleted.
    pub(super) fn key(&self) -> Option<ShardKey> {
        match self {
            WriterRequest::Put { record, .. } => Some(record.header.key()),
            WriterRequest::Delete { key, .. } => Some(*key),
            WriterRequest::Compact { .. } | WriterRequest::Close { .. } => None,
        }
    }

    /// Returns whether the request needs its own batch, because other requests could change the
    /// same shards.
    pub(super) fn needs_own_batch(&self) -> bool {
        matches!(self, WriterRequest::Compact { .. })
    }

    /// Returns the approximate number of bytes that the request writes.
    pub(super) fn bytes(&self) -> u64 {
        match self {
            WriterRequest::Put { record, .. } => record.payload.len() as u64,
            WriterRequest::Delete { .. }
            | WriterRequest::Compact { .. }
            | WriterRequest::Close { .. } => 0,
        }
    }
}

/// A request to any of the reader threads.
#[derive(Debug)]
pub(super) enum ReaderRequest {
    Read {
        key: ShardKey,
        blocks: Range<u32>,
        check: BlockCheck,
        answer: ReplySender<Result<ShardBlocks, ReadError>>,
    },
    Stat {
        key: ShardKey,
        answer: ReplySender<Result<Option<ShardHeader>, ReadError>>,
    },
    Find {
        instance: InstanceId,
        answer: ReplySender<Result<Vec<ShardHeader>, ReadError>>,
    },
    List {
        after: Option<ShardKey>,
        limit: usize,
        answer: ReplySender<Result<Vec<ShardHeader>, ReadError>>,
    },
}
