//! Read ids (Raft's read index): the index that a replica must have applied before a read from it
//! is linearizable.
//!
//! A sole voter knows its read id at once. Other readers queue for [`super::read_rounds`], which
//! passes those that it cannot serve to their replica's [`super::read_id_fetcher`].

use std::sync::{Mutex, PoisonError};

use metrics::Counter;
use openraft::async_runtime::watch::WatchReceiver;
use skep_placement::ids::{GroupId, NodeId, RaftId};
use tokio::sync::{mpsc, oneshot};
use tokio::time::Instant;

use super::standing;
use crate::consensus::limits;
use crate::consensus::replica::Replica;

const QUEUE_REFUSAL: &str = "too many pending reads, or the replica is stopping";

/// A confirmed read id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct ReadId {
    pub(super) index: u64,
    /// A node whose replica knows that the index is committed, if a round has found one.
    pub(super) holder: Option<NodeId>,
}

/// A reader waiting for a read id.
pub(super) struct WaitingReader {
    pub(super) group: GroupId,
    /// The local replica that will be read, if any.
    pub(super) replica: Option<RaftId>,
    pub(super) answer: oneshot::Sender<Result<ReadId, String>>,
    pub(super) deadline: Instant,
}

/// A node's queue of readers. It holds the receiver until the task of the rounds takes it.
pub(crate) struct ReaderQueue {
    pub(super) sender: mpsc::Sender<WaitingReader>,
    receiver: Mutex<Option<mpsc::Receiver<WaitingReader>>>,
}

impl Default for ReaderQueue {
    fn default() -> Self {
        let (sender, receiver) = mpsc::channel(limits::ROUND_READERS_MAX);
        Self { sender, receiver: Mutex::new(Some(receiver)) }
    }
}

impl ReaderQueue {
    pub(super) fn take(&self) -> Option<mpsc::Receiver<WaitingReader>> {
        self.receiver.lock().unwrap_or_else(PoisonError::into_inner).take()
    }
}

/// The queues for the readers of one replica.
pub(crate) struct ReadIds {
    pub(super) rounds: mpsc::Sender<WaitingReader>,
    pub(super) fetcher: mpsc::Sender<WaitingReader>,
    pub(super) obtained: Counter,
}

impl ReadIds {
    /// Passes a reader to the replica's fetcher.
    pub(super) fn fall_back(&self, reader: WaitingReader) {
        if let Err(refused) = self.fetcher.try_send(reader) {
            let _gone = refused.into_inner().answer.send(Err(QUEUE_REFUSAL.to_owned()));
        }
    }
}

impl Replica {
    /// Requests a read id that is confirmed after this call has begun.
    pub(super) fn read_id(&self, deadline: Instant) -> PendingReadId {
        if self.seems_only_voter()
            && let Some(standing) = standing::of(self).filter(|it| it.voters == [self.id.0])
        {
            self.read_ids.obtained.increment(1);
            return PendingReadId::Known(standing.committed);
        }
        PendingReadId::queue(&self.read_ids.rounds, self.group, Some(self.id), deadline)
    }

    fn seems_only_voter(&self) -> bool {
        let metrics = self.raft.metrics();
        let metrics = metrics.borrow_watched();
        metrics.membership_config.membership().get_joint_config().iter().all(|it| it.len() == 1)
    }
}

/// A read id that has been requested.
#[derive(Debug)]
pub(super) enum PendingReadId {
    Known(u64),
    Queued(oneshot::Receiver<Result<ReadId, String>>),
    Refused,
}

impl PendingReadId {
    pub(super) fn queue(
        rounds: &mpsc::Sender<WaitingReader>,
        group: GroupId,
        replica: Option<RaftId>,
        deadline: Instant,
    ) -> Self {
        let (answer, wait) = oneshot::channel();
        match rounds.try_send(WaitingReader { group, replica, answer, deadline }) {
            Ok(()) => Self::Queued(wait),
            Err(_full_or_closed) => Self::Refused,
        }
    }

    pub(super) async fn wait(self, deadline: Instant) -> Result<ReadId, String> {
        match self {
            Self::Known(index) => {
                // A loop of reads must not keep its thread.
                tokio::task::coop::consume_budget().await;
                Ok(ReadId { index, holder: None })
            }
            Self::Queued(answer) => match tokio::time::timeout_at(deadline, answer).await {
                Ok(Ok(result)) => result,
                Ok(Err(_dropped)) => Err("the replica is stopping".to_owned()),
                Err(_elapsed) => Err("the leader did not confirm in time that it leads".to_owned()),
            },
            Self::Refused => Err(QUEUE_REFUSAL.to_owned()),
        }
    }
}
