//! Queues the audit lines that no Raft command produces (reads and refusals), and writes them in
//! batches.
//!
//! Invariants: no request waits for the write, no line is written twice, and lines that are dropped
//! because the queue is full or the group has no quorum are counted.

use std::collections::{BTreeMap, VecDeque};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use futures_util::future::join_all;
use skep_admission::rate::Rate;
use skep_metadata::wire::meta::v1::{
    AuditRecord, Command, IdentityCommand, NoteRefusal, command, identity_command,
};
use skep_placement::ids::GroupId;
use skep_ports::error_code::RefusedItem;
use skep_raft::errors::ProposeError;
use skep_raft::handle::Metadata;
use tokio::time::Instant;

use super::allowance::{LineSource, allowances};
use super::refused_item;
use crate::request::read_ids;
use crate::{limits, metrics};

/// The time for looking up the items of one batch. After it, lines are written without them.
const LOOKUP_WAIT: Duration = Duration::from_secs(2);
/// The number of items that are looked up at the same time.
const LOOKUPS_AT_ONCE: usize = 16;

/// A line that waits to be written.
#[derive(Debug)]
struct QueuedLine {
    record: AuditRecord,
    /// The item of a refusal, until it has been looked up.
    item: Option<Box<RefusedItem>>,
}

/// One of the two queues of a group.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct AuditLane {
    group: GroupId,
    is_bulk: bool,
}

/// The lines that wait on this node. Each group has its own bounded queues. Reads go to the group
/// of their file and refusals go to the system group, so reads cannot crowd out refusals.
#[derive(Debug)]
pub(crate) struct AuditQueue {
    metadata: Metadata,
    allowances: Rate<LineSource>,
    waiting: Mutex<BTreeMap<AuditLane, VecDeque<QueuedLine>>>,
    /// A lock that is held during each write. If a task has this lock and finds the queue empty, no
    /// write is in flight.
    writing: tokio::sync::Mutex<()>,
    /// Wakes the writer early when a group's queue is filling up.
    filling: tokio::sync::Notify,
}

/// Public: the node writes the audit log on its own behalf.
impl AuditQueue {
    pub(crate) fn new(metadata: Metadata) -> Self {
        Self {
            metadata,
            allowances: allowances(),
            waiting: Mutex::default(),
            writing: tokio::sync::Mutex::default(),
            filling: tokio::sync::Notify::new(),
        }
    }

    /// Queues a line. Returns false if there was no room for it.
    pub(crate) fn add(&self, group: GroupId, record: AuditRecord) -> bool {
        self.add_about(group, record, None)
    }

    /// Like [`AuditQueue::add`], for a line whose item has yet to be looked up. Bulk lines go
    /// without, so that a flood of refusals causes no queries.
    pub(crate) fn add_about(
        &self,
        group: GroupId,
        record: AuditRecord,
        item: Option<Box<RefusedItem>>,
    ) -> bool {
        let lane = AuditLane { group, is_bulk: !self.take_allowance(&record) };
        let mut waiting = self.waiting();
        let lines = waiting.entry(lane).or_default();
        if lines.len() >= limits::REFUSALS_WAITING {
            metrics::queued_audit_lines(group, false, 1);
            return false;
        }
        lines.push_back(QueuedLine { record, item: item.filter(|_| !lane.is_bulk) });
        if group != GroupId::SYSTEM && lines.len() == limits::REFUSALS_PER_COMMAND {
            self.filling.notify_one();
        }
        true
    }

    fn take_allowance(&self, record: &AuditRecord) -> bool {
        let source = LineSource::of(record, &self.metadata.system_stale());
        let bytes = skep_metadata::wire::encoded_bytes(record) as u64;
        self.allowances.take(source, bytes, Instant::now()).is_ok()
    }

    /// Waits until enough audit lines about reads are queued to fill one Raft command.
    pub(crate) async fn filling(&self) {
        self.filling.notified().await;
    }

    /// Writes the queued reads, and one batch of refusals from each lane: a client that is refused
    /// over and over must not keep the system group busy.
    pub(crate) async fn write(&self, deadline: Instant) {
        let _writing = self.writing.lock().await;
        for is_bulk in [false, true] {
            self.write_some(AuditLane { group: GroupId::SYSTEM, is_bulk }, deadline).await;
        }
        self.drain(|group| *group != GroupId::SYSTEM, deadline).await;
        // A request must find these lines, and those of the write that it has waited for.
        read_ids::forget();
    }

    /// Writes only the queued reads.
    pub(crate) async fn write_reads(&self, deadline: Instant) {
        let _writing = self.writing.lock().await;
        self.drain(|group| *group != GroupId::SYSTEM, deadline).await;
    }

    /// Writes all lines. Any that remain at the deadline are counted as dropped.
    pub(crate) async fn flush(&self, deadline: Instant) {
        let _writing = self.writing.lock().await;
        self.drain(|_group| true, deadline).await;
        let left = std::mem::take(&mut *self.waiting());
        for (AuditLane { group, .. }, lines) in
            left.into_iter().filter(|(_, lines)| !lines.is_empty())
        {
            tracing::warn!(
                count = lines.len(),
                "audit lines were not written before the node stopped"
            );
            metrics::queued_audit_lines(group, false, lines.len());
        }
    }

    async fn drain(&self, is_wanted: fn(&GroupId) -> bool, deadline: Instant) {
        let lanes: Vec<_> =
            self.waiting().keys().copied().filter(|lane| is_wanted(&lane.group)).collect();
        let mut drains = Vec::new();
        for lane in lanes {
            drains.push(async move {
                while Instant::now() < deadline && self.write_some(lane, deadline).await {}
            });
        }
        join_all(drains).await;
    }

    /// Writes one batch. Returns true if it was full, so that another may follow immediately.
    async fn write_some(&self, lane: AuditLane, deadline: Instant) -> bool {
        let AuditLane { group, is_bulk } = lane;
        let mut some: Vec<QueuedLine> = {
            let mut waiting = self.waiting();
            let lines = waiting.entry(lane).or_default();
            lines.drain(..lines.len().min(limits::REFUSALS_PER_COMMAND)).collect()
        };
        if some.is_empty() {
            return false;
        }
        Box::pin(self.look_up_items(&mut some, deadline)).await;
        let refusals = some.iter().map(|line| line.record.clone()).collect();
        let what = Some(note(NoteRefusal { refusals, is_bulk }));
        let command = Command { what, ..Command::default() };
        match self.metadata.propose(group, command, deadline).await {
            Ok(_done) => metrics::queued_audit_lines(group, true, some.len()),
            Err(
                ProposeError::Unavailable { .. } | ProposeError::TooBusy | ProposeError::NoSpace,
            ) => {
                self.put_back(lane, some);
                return false;
            }
            Err(error) => {
                // The batch may have been written, so a retry could duplicate it.
                tracing::warn!(count = some.len(), %error, "audit lines may be missing");
                metrics::queued_audit_lines(group, false, some.len());
            }
        }
        some.len() == limits::REFUSALS_PER_COMMAND
    }

    async fn look_up_items(&self, lines: &mut [QueuedLine], deadline: Instant) {
        let deadline = deadline.min(Instant::now() + LOOKUP_WAIT);
        for some in lines.chunks_mut(LOOKUPS_AT_ONCE) {
            let mut lookups = Vec::new();
            for line in some.iter_mut().filter(|line| line.item.is_some()) {
                lookups.push(self.look_up_item(line, deadline));
            }
            join_all(lookups).await;
        }
    }

    async fn look_up_item(&self, line: &mut QueuedLine, deadline: Instant) {
        let Some(item) = line.item.take() else { return };
        let done = refused_item::complete(&self.metadata, &mut line.record, &item, deadline).await;
        if let Err(failure) = done {
            tracing::debug!(%failure, "a refusal is recorded without its item");
        }
    }

    fn put_back(&self, lane: AuditLane, some: Vec<QueuedLine>) {
        let mut waiting = self.waiting();
        let lines = waiting.entry(lane).or_default();
        some.into_iter().rev().for_each(|line| lines.push_front(line));
        let beyond = lines.len().saturating_sub(limits::REFUSALS_WAITING);
        if beyond > 0 {
            lines.truncate(limits::REFUSALS_WAITING);
            metrics::queued_audit_lines(lane.group, false, beyond);
        }
    }

    fn waiting(&self) -> MutexGuard<'_, BTreeMap<AuditLane, VecDeque<QueuedLine>>> {
        self.waiting.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Returns the command that appends lines to a group's audit log.
pub(super) fn note(lines: NoteRefusal) -> command::What {
    let what = Some(identity_command::What::NoteRefusal(lines));
    command::What::Identity(IdentityCommand { what })
}
