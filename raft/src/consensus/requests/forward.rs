//! Queues commands for leaders on other nodes and batches them, because a call costs more than the
//! commands in it. [`super::forwarder`] makes the calls.
//!
//! Commands that arrive while a call is in flight wait for the next call, unless they already form
//! a large batch, or the leader is distant.
//!
//! Invariant: a command is reported as not proposed only if it certainly did not reach the leader.
//! A caller that times out before its command is sent withdraws the command.

use std::collections::VecDeque;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use prost::Message;
use skep_metadata::wire::meta::v1::Proposal;
use skep_placement::ids::{GroupId, NodeId};
use tokio::sync::{Semaphore, mpsc, oneshot};
use tokio::time::Instant;

use super::queue_room::{QueuePlace, QueueRoom};
use crate::consensus::limits;
use crate::wire::raft::v1::ProposalReply;

/// The reason why a forwarded command has no reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ForwardError {
    /// The command was certainly not proposed.
    NotProposed(String),
    /// The command may have been proposed.
    MaybeProposed(String),
    /// The queue is full, so the command was not proposed.
    Busy,
}

/// A group and the node that is believed to lead it.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Destination {
    pub(crate) group: GroupId,
    pub(crate) node: NodeId,
}

/// A command waiting to be forwarded.
pub(crate) struct QueuedForward {
    pub(super) destination: Destination,
    pub(super) proposal: Box<Proposal>,
    pub(super) bytes: usize,
    pub(super) deadline: Instant,
    pub(super) answer: oneshot::Sender<Result<ProposalReply, ForwardError>>,
    /// Settles the race between sending and withdrawing the command: the first to set it wins.
    pub(super) claimed: Arc<AtomicBool>,
    /// The command's share of the queue's byte budget, released when it is answered.
    pub(super) room: QueuePlace,
}

/// The queue of commands to forward. Holds the receiver until the forwarder takes it.
pub(crate) struct Forwards {
    queue: mpsc::Sender<QueuedForward>,
    room: QueueRoom,
    taken: Mutex<Option<mpsc::Receiver<QueuedForward>>>,
}

impl Default for Forwards {
    fn default() -> Self {
        let (queue, waiting) = mpsc::channel(limits::WAITING_COMMANDS_MAX);
        Self { queue, room: QueueRoom::default(), taken: Mutex::new(Some(waiting)) }
    }
}

impl Forwards {
    /// Forwards a command and waits for the reply, for the duration of one attempt.
    ///
    /// # Cancel safety
    /// The command may still be proposed after the future is dropped.
    pub(crate) async fn send(
        &self,
        destination: Destination,
        proposal: Box<Proposal>,
        deadline: Instant,
    ) -> Result<ProposalReply, ForwardError> {
        let bytes = proposal.encoded_len();
        let room = self.room.take(&proposal, bytes).ok_or(ForwardError::Busy)?;
        let (answer, reply) = oneshot::channel();
        let claimed = Arc::new(AtomicBool::new(false));
        let waiting = QueuedForward {
            destination,
            proposal,
            bytes,
            deadline,
            answer,
            claimed: Arc::clone(&claimed),
            room,
        };
        self.queue.try_send(waiting).map_err(|error| match error {
            mpsc::error::TrySendError::Full(_) => ForwardError::Busy,
            mpsc::error::TrySendError::Closed(_) => {
                ForwardError::NotProposed("this node is shutting down".to_owned())
            }
        })?;
        // Limit the attempt, so that a dead leader leaves time to retry with its successor.
        match tokio::time::timeout(limits::PROPOSAL_ATTEMPT, reply).await {
            Ok(Ok(reply)) => reply,
            Ok(Err(_dropped)) => {
                Err(ForwardError::MaybeProposed("this node is shutting down".to_owned()))
            }
            Err(_elapsed) if !claimed.swap(true, Ordering::AcqRel) => {
                Err(ForwardError::NotProposed(format!(
                    "node {} did not answer earlier commands in time",
                    destination.node
                )))
            }
            Err(_elapsed) => Err(ForwardError::MaybeProposed(format!(
                "node {} did not answer in time",
                destination.node
            ))),
        }
    }

    pub(super) fn take(&self) -> Option<mpsc::Receiver<QueuedForward>> {
        self.taken.lock().unwrap_or_else(PoisonError::into_inner).take()
    }
}

/// The commands waiting for one leader, and the permits for calls to it.
pub(super) struct Lane {
    pub(super) waiting: VecDeque<QueuedForward>,
    pub(super) calls: Arc<Semaphore>,
    /// The time from which a small call may overlap the last one, if the leader is distant.
    overlaps_from: Option<Instant>,
}

impl Default for Lane {
    fn default() -> Self {
        Self {
            waiting: VecDeque::new(),
            calls: Arc::new(Semaphore::new(limits::FORWARDS_IN_FLIGHT_MAX)),
            overlaps_from: None,
        }
    }
}

impl Lane {
    /// Decides whether to start a call now.
    pub(super) fn should_send(&self) -> bool {
        let is_idle = self.calls.available_permits() == limits::FORWARDS_IN_FLIGHT_MAX;
        !self.waiting.is_empty()
            && (is_idle
                || self.due_at().is_some_and(|due| due <= Instant::now())
                || limits::justifies_parallel_send(
                    self.waiting.iter().map(|waiting| waiting.bytes),
                ))
    }

    /// Notes that a call begins. `delay` is the round-trip time to a leader that is distant.
    pub(super) fn note_call(&mut self, delay: Option<Duration>) {
        // A call takes two round trips, over which this spreads the four that may be in flight.
        self.overlaps_from = delay.map(|delay| Instant::now() + delay / 2);
    }

    /// Returns the time at which the waiting commands leave even if no call has ended.
    pub(super) fn due_at(&self) -> Option<Instant> {
        self.overlaps_from
            .filter(|_| !self.waiting.is_empty() && self.calls.available_permits() > 0)
    }

    /// Takes as many commands as fit into one call, skipping those whose callers have given up.
    pub(super) fn take(&mut self) -> Vec<QueuedForward> {
        let mut taken: Vec<QueuedForward> = Vec::new();
        let mut bytes = 0;
        while taken.len() < limits::ENTRY_COMMANDS_MAX {
            let Some(next) = self.waiting.pop_front() else { break };
            if next.answer.is_closed() {
                continue;
            }
            if !taken.is_empty() && bytes + next.bytes > limits::ENTRY_BYTES_MAX {
                self.waiting.push_front(next);
                break;
            }
            if next.claimed.swap(true, Ordering::AcqRel) {
                continue;
            }
            bytes += next.bytes;
            taken.push(next);
        }
        taken
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LEADER: Destination = Destination { group: GroupId(1), node: NodeId(2) };

    fn waiting(
        bytes: usize,
    ) -> (QueuedForward, oneshot::Receiver<Result<ProposalReply, ForwardError>>) {
        let (answer, reply) = oneshot::channel();
        let room = QueueRoom::default().take(&Proposal::default(), 1).expect("it is empty");
        let destination = LEADER;
        let claimed = Arc::new(AtomicBool::new(false));
        (
            QueuedForward {
                destination,
                proposal: Box::default(),
                bytes,
                deadline: Instant::now(),
                answer,
                claimed,
                room,
            },
            reply,
        )
    }

    #[tokio::test]
    async fn a_call_takes_what_fits_and_skips_abandoned_commands() {
        let mut lane = Lane::default();
        let half = limits::ENTRY_BYTES_MAX / 2;
        let mut replies = Vec::new();
        for bytes in [half, 1, half + 1, limits::ENTRY_BYTES_MAX + 1] {
            let (waiting, reply) = waiting(bytes);
            lane.waiting.push_back(waiting);
            replies.push(reply);
        }
        drop(replies.remove(1));
        let sizes = |taken: Vec<QueuedForward>| {
            taken.iter().map(|waiting| waiting.bytes).collect::<Vec<_>>()
        };
        assert_eq!(sizes(lane.take()), [half], "the second is abandoned, the third does not fit");
        assert_eq!(sizes(lane.take()), [half + 1]);
        assert_eq!(sizes(lane.take()), [limits::ENTRY_BYTES_MAX + 1], "one alone may be larger");
        assert!(lane.take().is_empty());
    }

    #[tokio::test]
    async fn only_a_large_batch_is_sent_in_parallel() {
        let mut lane = Lane::default();
        let mut replies = Vec::new();
        let mut add = |lane: &mut Lane, bytes| {
            let (waiting, reply) = waiting(bytes);
            lane.waiting.push_back(waiting);
            replies.push(reply);
        };
        assert!(!lane.should_send(), "nothing waits");
        add(&mut lane, 1);
        assert!(lane.should_send(), "no call is under way");
        let under_way = Arc::clone(&lane.calls).try_acquire_owned().expect("a permit is free");
        assert!(!lane.should_send(), "one command waits for the call under way");
        add(&mut lane, limits::FURTHER_BYTES_MIN);
        assert!(lane.should_send(), "a large payload is sent at once");
        lane.take();
        for _ in 0..limits::FURTHER_COMMANDS_MIN {
            assert!(!lane.should_send(), "fewer commands wait");
            add(&mut lane, 1);
        }
        assert!(lane.should_send(), "many commands are sent at once");
        lane.take();
        add(&mut lane, 1);
        drop(under_way);
        assert!(lane.should_send(), "the call has ended");
    }

    #[tokio::test]
    async fn a_timeout_withdraws_a_command_unless_it_was_sent() {
        let forwards = Arc::new(Forwards::default());
        let mut queue = forwards.take().expect("nobody has taken it");
        let mut lane = Lane::default();
        let send = |forwards: Arc<Forwards>| async move {
            forwards.send(LEADER, Box::default(), Instant::now()).await
        };
        let sent = tokio::spawn(send(Arc::clone(&forwards)));
        lane.waiting.push_back(queue.recv().await.expect("it waits"));
        let mut under_way = lane.take();
        assert_eq!(under_way.len(), 1, "the first command is sent");
        let unsent = tokio::spawn(send(Arc::clone(&forwards)));
        lane.waiting.push_back(queue.recv().await.expect("it waits"));
        assert!(
            matches!(sent.await.expect("no panic"), Err(ForwardError::MaybeProposed(_))),
            "its call may have reached the leader"
        );
        assert!(
            matches!(unsent.await.expect("no panic"), Err(ForwardError::NotProposed(_))),
            "the second command was not sent"
        );
        assert!(lane.take().is_empty(), "a withdrawn command is never sent");
        under_way.clear();
    }

    #[tokio::test]
    async fn queued_bytes_are_bounded() {
        let forwards = Forwards::default();
        let _all = forwards.room.take(&Proposal::default(), limits::WAITING_BYTES_MAX);
        let sent = forwards.send(LEADER, Box::default(), Instant::now()).await;
        assert_eq!(sent, Err(ForwardError::Busy));
    }

    #[tokio::test]
    async fn small_calls_overlap_only_on_their_way_to_a_distant_leader() {
        let calls_for_ten_commands = |delay| {
            let mut lane = Lane::default();
            let mut calls = Vec::new();
            for _ in 0..10 {
                lane.waiting.push_back(waiting(1).0);
                if lane.should_send() {
                    calls.push(Arc::clone(&lane.calls).try_acquire_owned().unwrap());
                    lane.take();
                    lane.note_call(delay);
                }
            }
            calls.len()
        };
        assert_eq!(calls_for_ten_commands(None), 1);
        assert_eq!(calls_for_ten_commands(Some(Duration::from_secs(3_600))), 1, "not due yet");
        assert_eq!(calls_for_ten_commands(Some(Duration::ZERO)), limits::FORWARDS_IN_FLIGHT_MAX);
    }
}
