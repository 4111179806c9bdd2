//! Batches the commands waiting at a leader into log entries, so that one Raft round serves many.
//!
//! Commands wait in a bounded queue, and are rejected at once if it is full. While one entry is in
//! flight the next one fills up, and is sent early only if it is large. Every command gets either
//! its own outcome or an error that states whether it may have been proposed.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures_util::FutureExt;
use futures_util::future::{BoxFuture, OptionFuture};
use futures_util::stream::{FuturesUnordered, StreamExt};
use openraft::errors::ClientWriteError;
use openraft::impls::ProgressResponder;
use openraft::raft::ClientWriteResponse;
use prost::Message;
use skep_admission::fair_share::FairShares;
use skep_metadata::level::encode_entry_with;
use skep_metadata::wire::meta::v1::{Batch, Outcome, Outcomes, Proposal};
use skep_placement::ids::{NodeId, RecordId};
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, sleep_until};

use super::replica_state::ReplicaState;
use super::state_machine::StateMachine;
use crate::consensus::leadership::clocks::Clocks;
use crate::consensus::leadership::cluster_time;
use crate::consensus::leadership::recent_writes::LargeWrite;
use crate::consensus::limits;
use crate::consensus::requests::queue_room::{QueuePlace, QueueRoom};
use crate::consensus::transport::line::Lines;
use crate::metrics as names;
use crate::types::{Proposal as EntryData, Raft, TypeConfig};

/// The reason why a command has no outcome.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum NoOutcome {
    /// Not proposed: this replica is not the leader. Holds the leader's node, if known.
    NotLeader(Option<NodeId>),
    /// Not proposed: this node has no replica of the group.
    NoReplica,
    /// Not proposed: the queue or the log is full.
    Busy,
    /// Not proposed: the disk is nearly full.
    NoSpace,
    /// Not proposed: the files of the log have vanished.
    LogGone,
    /// The command was proposed, but its result is unknown.
    Unknown(String),
}

/// A command waiting to be packed into an entry.
struct QueuedCommand {
    proposal: Arc<Proposal>,
    bytes: usize,
    answer: oneshot::Sender<Result<Outcome, NoOutcome>>,
    /// The command's share of the queue's byte budget, released when it is answered.
    room: QueuePlace,
}

/// The sending side of a replica's command queue.
#[derive(Clone, Debug)]
pub(crate) struct Batcher {
    queue: mpsc::Sender<QueuedCommand>,
    room: QueueRoom,
}

/// The task that drains the queue and proposes entries.
pub(crate) struct Packer {
    queue: mpsc::Receiver<QueuedCommand>,
    raft: Raft<StateMachine>,
    stamps: Stamps,
    shares: FairShares,
    lines: Arc<Lines>,
    label: Arc<str>,
    /// The series are registered with the first entry, so only a leader has them.
    series: Option<EntrySeries>,
}

struct EntrySeries {
    commands: metrics::Histogram,
    batch_size: metrics::Histogram,
    waiting: metrics::Gauge,
}

/// The sources from which a leader stamps its entries.
pub(crate) struct Stamps {
    pub(crate) clocks: Arc<Clocks>,
    pub(crate) state: Arc<ReplicaState>,
}

impl Stamps {
    /// Returns an empty batch stamped with the current time.
    fn entry(&self) -> Batch {
        let time = self.clocks.now();
        let (last, applied_at) = self.state.last_stamp();
        let stamp_min = cluster_time::next_stamp(last, applied_at.elapsed(), time.is_some())
            .max(self.clocks.simulated());
        Batch { clock: time.unwrap_or(0), stamp_min, ..Batch::default() }
    }
}

/// Creates a command queue and the task that drains it.
pub(crate) fn batcher(
    raft: Raft<StateMachine>,
    stamps: Stamps,
    shares: &FairShares,
    lines: &Arc<Lines>,
    label: Arc<str>,
) -> (Batcher, Packer) {
    let (sender, queue) = mpsc::channel(limits::WAITING_COMMANDS_MAX);
    let room = QueueRoom::default();
    let packer = Packer {
        queue,
        raft,
        stamps,
        shares: shares.clone(),
        lines: Arc::clone(lines),
        label,
        series: None,
    };
    (Batcher { queue: sender, room }, packer)
}

impl Batcher {
    /// Proposes a command and waits for its outcome.
    ///
    /// # Cancel safety
    /// The command may still be applied after the future is dropped.
    pub(crate) async fn propose(
        &self,
        proposal: Arc<Proposal>,
        disk_room: LargeWrite,
    ) -> Result<Outcome, NoOutcome> {
        let bytes = proposal.encoded_len();
        let mut room = self.room.take(&proposal, bytes).ok_or(NoOutcome::Busy)?;
        room.on_disk = disk_room;
        let (answer, outcome) = oneshot::channel();
        self.queue.try_send(QueuedCommand { proposal, bytes, answer, room }).map_err(|error| {
            match error {
                mpsc::error::TrySendError::Full(_) => NoOutcome::Busy,
                mpsc::error::TrySendError::Closed(_) => NoOutcome::NotLeader(None),
            }
        })?;
        outcome.await.unwrap_or_else(|_dropped| {
            Err(NoOutcome::Unknown("this node is shutting down".to_owned()))
        })
    }
}

/// The callers waiting for one entry, in the order of its commands.
type EntryCallers = Vec<(oneshot::Sender<Result<Outcome, NoOutcome>>, QueuePlace)>;

impl Packer {
    /// Runs until the queue is closed or the node shuts down.
    pub(crate) async fn run(mut self, mut stop: watch::Receiver<bool>) {
        let (mut in_flight, mut slow) = (FuturesUnordered::new(), FuturesUnordered::new());
        let (mut pending, mut gathers_until) = (VecDeque::new(), None);
        loop {
            if should_send(&pending, in_flight.len() + usize::from(gathers_until.is_some())) {
                gathers_until = None;
                self.stamps.clocks.wait_until_known().await;
                // Yield once, so that commands that are about to arrive join this entry.
                tokio::task::yield_now().await;
                let (taken, bytes) = self.pack(&mut pending);
                let mut batch = self.stamps.entry();
                // In a contended batch, the state machine limits each account's work more strictly.
                // A slow entry shows that the group is overloaded, so it counts as contention even
                // if only one account is active.
                batch.contended = self.shares.is_contended() || !slow.is_empty();
                let (began, commands) = (Instant::now(), taken.len());
                let proposals: Vec<&Proposal> = taken.iter().map(|it| &*it.proposal).collect();
                let data = EntryData { payload: encode_entry_with(&batch, &proposals, bytes) };
                let callers = taken.into_iter().map(|it| (it.answer, it.room)).collect();
                let proposing = propose_entry(self.raft.clone(), data, callers);
                // Time on a slow network is no sign of load.
                let delay = self.lines.latencies.least_delay().unwrap_or_default();
                let gather = move || gather_time(commands, began.elapsed().saturating_sub(delay));
                in_flight.push(proposing.map(move |it| (it, gather())));
                continue;
            }
            tokio::select! {
                biased;
                _ = stop.wait_for(|stop| *stop) => return,
                Some((unanswered, gather)) = in_flight.next() => {
                    slow.extend(unanswered);
                    gathers_until = gather.map(|time| Instant::now() + time);
                }
                Some(()) = OptionFuture::from(gathers_until.map(sleep_until)) => {
                    gathers_until = None;
                }
                Some(()) = slow.next() => {}
                next = self.queue.recv(), if !justifies_parallel_send(&pending) => match next {
                    Some(next) => pending.push_back(next),
                    None => return,
                },
            }
            while !justifies_parallel_send(&pending) {
                let Ok(next) = self.queue.try_recv() else { break };
                pending.push_back(next);
            }
        }
    }

    /// Takes as many waiting commands as fit into one entry, and returns their size too.
    fn pack(&mut self, pending: &mut VecDeque<QueuedCommand>) -> (Vec<QueuedCommand>, usize) {
        let mut taken = Vec::with_capacity(pending.len());
        let mut bytes = 0;
        while taken.len() < limits::ENTRY_COMMANDS_MAX {
            let Some(next) = pending.pop_front().or_else(|| self.queue.try_recv().ok()) else {
                break;
            };
            // Protobuf framing adds at most ten bytes per command.
            let framed = next.bytes + 10;
            if !taken.is_empty() && bytes + framed > limits::ENTRY_BYTES_MAX {
                pending.push_front(next);
                break;
            }
            bytes += framed;
            let account = next.proposal.command.as_ref().map(|command| command.account.as_ref());
            if let Some(Ok(account)) = account.map(RecordId::try_from) {
                self.shares.note_active(account);
            }
            taken.push(next);
        }
        let label = &self.label;
        let series = self.series.get_or_insert_with(|| EntrySeries {
            commands: metrics::histogram!(names::ENTRY_COMMANDS, "group" => label.to_string()),
            batch_size: metrics::histogram!(names::ENTRY_BATCH_SIZE),
            waiting: metrics::gauge!(names::WAITING_COMMANDS, "group" => label.to_string()),
        });
        let size = f64::from(u32::try_from(taken.len()).unwrap_or(u32::MAX));
        series.commands.record(size);
        series.batch_size.record(size);
        let waiting = u32::try_from(self.queue.len() + pending.len()).unwrap_or(u32::MAX);
        series.waiting.set(f64::from(waiting));
        (taken, bytes)
    }
}

/// Returns how long the next entry waits for further commands after one that had `commands` and
/// `took` that long. Under load, the callers that were just answered are about to send more, and an
/// entry costs several times as much as a command. A lightly loaded group never waits.
fn gather_time(commands: usize, took: Duration) -> Option<Duration> {
    let time = (took / limits::GATHER_DIVISOR).min(limits::GATHER_MAX);
    (commands >= limits::GATHER_COMMANDS_MIN && time >= limits::GATHER_MIN).then_some(time)
}

/// Decides whether to propose the pending commands now, given the number of entries in flight.
/// The wait for further commands counts as one of those.
fn should_send(pending: &VecDeque<QueuedCommand>, in_flight: usize) -> bool {
    match in_flight {
        0 => !pending.is_empty(),
        limits::ENTRIES_IN_FLIGHT_MAX.. => false,
        _ => justifies_parallel_send(pending),
    }
}

fn justifies_parallel_send(pending: &VecDeque<QueuedCommand>) -> bool {
    limits::justifies_parallel_send(pending.iter().map(|waiting| waiting.bytes))
}

/// Proposes one entry and answers its callers. If the entry is slow, returns a future that finishes
/// the job, so that the entry no longer counts as in flight.
async fn propose_entry(
    raft: Raft<StateMachine>,
    data: EntryData,
    callers: EntryCallers,
) -> Option<BoxFuture<'static, ()>> {
    let (responder, answer) = ProgressResponder::<TypeConfig, _>::complete_only();
    if let Err(fatal) = raft.client_write_ff(data, Some(responder)).await {
        fail_all(callers, &NoOutcome::Unknown(fatal.to_string()));
        return None;
    }
    let mut answer = Box::pin(answer);
    if let Ok(result) = tokio::time::timeout(limits::ENTRY_SLOW, &mut answer).await {
        complete(result, callers);
        return None;
    }
    Some(answer.map(move |result| complete(result, callers)).boxed())
}

/// The result of writing an entry. The outer error means that the replica has stopped.
type EntryWriteResult<E> =
    Result<Result<ClientWriteResponse<TypeConfig>, ClientWriteError<TypeConfig>>, E>;

fn complete<E>(result: EntryWriteResult<E>, callers: EntryCallers) {
    match result {
        Ok(Ok(written)) => distribute(&written.data.payload, callers),
        Ok(Err(ClientWriteError::ForwardToLeader(forward))) => {
            fail_all(
                callers,
                &NoOutcome::NotLeader(forward.leader_node.map(crate::types::MemberNode::node)),
            );
        }
        Ok(Err(error)) => fail_all(callers, &NoOutcome::Unknown(error.to_string())),
        Err(_dropped) => fail_all(callers, &NoOutcome::Unknown("this replica stopped".to_owned())),
    }
}

fn distribute(payload: &[u8], callers: EntryCallers) {
    let mut all = Outcomes { outcomes: Vec::with_capacity(callers.len()), ..Outcomes::default() };
    // Decoding from a slice copies each field, so no caller keeps the outcomes of the others alive.
    if all.merge(payload).is_err() || all.outcomes.len() != callers.len() {
        let why = "the outcomes do not match the entry's commands";
        return fail_all(callers, &NoOutcome::Unknown(why.to_owned()));
    }
    for ((caller, _room), outcome) in callers.into_iter().zip(all.outcomes) {
        // The caller may have stopped waiting.
        let _gone = caller.send(Ok(outcome));
    }
}

fn fail_all(callers: EntryCallers, reason: &NoOutcome) {
    for (caller, _room) in callers {
        let _gone = caller.send(Err(reason.clone()));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn waiting(bytes: usize) -> QueuedCommand {
        let room = QueueRoom::default().take(&Proposal::default(), 1).expect("it is empty");
        QueuedCommand { proposal: Arc::default(), bytes, answer: oneshot::channel().0, room }
    }

    #[test]
    fn only_a_large_batch_is_sent_in_parallel() {
        let mut pending = VecDeque::new();
        assert!(!should_send(&pending, 0) && !should_send(&pending, 1), "nothing waits");
        pending.push_back(waiting(1));
        assert!(should_send(&pending, 0), "nothing is in flight");
        assert!(!should_send(&pending, 1), "one command waits for the entry in flight");
        pending.push_back(waiting(limits::FURTHER_BYTES_MIN));
        assert!(
            should_send(&pending, 1) && should_send(&pending, limits::ENTRIES_IN_FLIGHT_MAX - 1),
            "a large payload is sent at once"
        );
        assert!(
            !should_send(&pending, limits::ENTRIES_IN_FLIGHT_MAX),
            "too many entries are in flight"
        );
        pending = (1..limits::FURTHER_COMMANDS_MIN).map(|_| waiting(1)).collect();
        assert!(!should_send(&pending, 1), "fewer commands wait");
        pending.push_back(waiting(1));
        assert!(should_send(&pending, 1), "many commands are sent at once");
    }

    #[test]
    fn only_a_loaded_group_gathers_commands_and_only_briefly() {
        let millis = Duration::from_millis;
        assert_eq!(gather_time(1, millis(20)), None);
        assert_eq!(gather_time(50, millis(1)), None);
        assert_eq!(gather_time(50, millis(4)), Some(millis(2)));
        assert_eq!(gather_time(50, millis(900)), Some(limits::GATHER_MAX));
    }
}
