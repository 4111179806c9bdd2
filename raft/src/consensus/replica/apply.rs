//! Applies one log entry to a replica's state.
//!
//! Invariant: an entry is counted, and its proposer answered, only after it has been committed.

use std::io;
use std::sync::atomic::Ordering;

use openraft::EntryPayload;
use openraft::storage::ApplyResponder;
use prost::Message;
use skep_metadata::apply::apply_batch;
use skep_metadata::level::decode_entry;
use skep_metadata::state::{ApplyPosition, GroupKind};
use skep_metadata::store::{Changes, ReadState};
use skep_metadata::wire::meta::v1::{Batch, Outcomes, command, scrub_command};

use super::replica_state::ReplicaState;
use crate::consensus::leadership::recent_writes::RecentWrites;
use crate::types::{Applied, Entry, LogId, SnapshotMeta, StoredMembership, TypeConfig};

/// Applies and commits one entry, and only then answers its proposer. Blocks.
pub(crate) fn apply_entry(
    state: &ReplicaState,
    kind: GroupKind,
    entry: Entry,
    responder: Option<ApplyResponder<TypeConfig>>,
    writes: &RecentWrites,
) -> io::Result<()> {
    let mut position = position_after(state, entry.log_id)?;
    let mut commands = EntryCommands::decode(&entry)?;
    let changes = match entry.payload {
        EntryPayload::Blank => Changes::default(),
        EntryPayload::Membership(membership) => {
            position.last_membership = StoredMembership::new(Some(entry.log_id), membership);
            Changes::default()
        }
        EntryPayload::Normal(_) => {
            let snapshot = state.snapshot();
            let rows = state.recent_rows.over(snapshot.as_ref());
            commands.run(&rows, kind, entry.log_id)?
        }
    };
    commands.record_stamp(state);
    state.commit(changes, position)?;
    commands.finish(state, responder, writes);
    if compares_replicas(&commands.batch) { state.begin_check() } else { Ok(()) }
}

/// Returns the position that a state has after a further entry.
pub(super) fn position_after(state: &ReplicaState, entry: LogId) -> io::Result<SnapshotMeta> {
    let mut position = state.applied_position();
    if position.last_log_id.is_some_and(|last| last.index >= entry.index) {
        return Err(io::Error::other(format!(
            "cannot apply entry {}: entry {:?} is already applied",
            entry.index, position.last_log_id
        )));
    }
    position.last_log_id = Some(entry);
    Ok(position)
}

/// The commands of an entry and, once they have run, their outcomes.
#[derive(Default)]
pub(super) struct EntryCommands {
    pub(super) batch: Batch,
    payload_bytes: usize,
    outcomes: Outcomes,
}

impl EntryCommands {
    pub(super) fn decode(entry: &Entry) -> io::Result<Self> {
        let EntryPayload::Normal(proposal) = &entry.payload else { return Ok(Self::default()) };
        let batch = decode_entry(proposal.payload.clone())
            .map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error))?;
        Ok(Self { batch, payload_bytes: proposal.payload.len(), outcomes: Outcomes::default() })
    }

    /// Computes the outcomes, and returns the changes to commit. It has no other effect.
    pub(super) fn run(
        &mut self,
        rows: &dyn ReadState,
        kind: GroupKind,
        entry: LogId,
    ) -> io::Result<Changes> {
        let position = ApplyPosition { index: entry.index, term: entry.leader_id.term };
        let (changes, outcomes) =
            apply_batch(rows, kind, position, &self.batch).map_err(io::Error::other)?;
        assert_eq!(
            outcomes.outcomes.len(),
            self.batch.proposals.len(),
            "entry {} must have one outcome per command",
            entry.index
        );
        self.outcomes = outcomes;
        Ok(changes)
    }

    /// Records the highest stamp. It need not be the last, because a retried command returns its
    /// saved outcome.
    pub(super) fn record_stamp(&self, state: &ReplicaState) {
        state.record_stamp(self.outcomes.outcomes.iter().map(|it| it.stamp).max().unwrap_or(0));
    }

    /// Counts the committed entry. Only the leader has a proposer to answer.
    pub(super) fn finish(
        &self,
        state: &ReplicaState,
        responder: Option<ApplyResponder<TypeConfig>>,
        writes: &RecentWrites,
    ) {
        state.commands.fetch_add(self.batch.proposals.len() as u64, Ordering::Relaxed);
        state.bytes.fetch_add(self.payload_bytes as u64, Ordering::Relaxed);
        writes.add_entry(&self.batch, &self.outcomes);
        if let Some(responder) = responder {
            responder.send(Applied { payload: self.outcomes.encode_to_vec().into() });
        }
    }
}

fn compares_replicas(batch: &Batch) -> bool {
    batch.proposals.iter().any(|proposal| {
        match proposal.command.as_ref().and_then(|command| command.what.as_ref()) {
            Some(command::What::Scrub(scrub)) => {
                matches!(scrub.what, Some(scrub_command::What::CompareReplicas(_)))
            }
            _ => false,
        }
    })
}
