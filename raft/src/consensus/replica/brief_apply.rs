//! Applies a few changes of single files on a thread of the runtime. Waking a blocking thread, and
//! being woken by it, costs more than such an entry does.
//!
//! Invariant: an attempt that would wait for the disk, or reads many rows, ends without any effect.
//! A blocking thread then applies the same entry, so the rows never depend on what was in memory.

use std::io;
use std::ops::Bound;
use std::sync::atomic::Ordering::Relaxed;
use std::sync::atomic::{AtomicBool, AtomicUsize};

use bytes::Bytes;
use openraft::storage::EntryResponder;
use skep_metadata::state::GroupKind;
use skep_metadata::store::{Direction, Family, ReadState, Rows, StateError};
use skep_metadata::wire::meta::v1::{Proposal, command, tree_command};

use super::apply::{EntryCommands, position_after};
use super::replica_state::ReplicaState;
use crate::consensus::leadership::recent_writes::RecentWrites;
use crate::consensus::limits;
use crate::types::{Entry, TypeConfig};

/// The attempts of one replica. They become rare while they fail, because their work is wasted.
#[derive(Clone, Default)]
pub(super) struct BriefApply {
    skips_left: u32,
    skips_after_failure: u32,
}

impl BriefApply {
    /// Applies and removes the first of `entries`, for as long as that is quick.
    pub(super) fn apply(
        &mut self,
        state: &ReplicaState,
        kind: GroupKind,
        entries: &mut Vec<EntryResponder<TypeConfig>>,
        writes: &RecentWrites,
    ) -> io::Result<()> {
        if self.skips_left > 0 {
            self.skips_left -= 1;
            return Ok(());
        }
        let reads = AtomicUsize::new(0);
        while let Some((entry, _)) = entries.first() {
            let Some(commands) = try_commit(state, kind, entry, &reads)? else {
                self.skips_left = self.skips_after_failure;
                self.skips_after_failure =
                    (2 * self.skips_left + 1).min(limits::BRIEF_APPLY_SKIPS_MAX);
                return Ok(());
            };
            commands.finish(state, entries.remove(0).1, writes);
        }
        self.skips_after_failure /= 2;
        Ok(())
    }
}

/// Commits an entry, or returns `None` if it needs a blocking thread.
fn try_commit(
    state: &ReplicaState,
    kind: GroupKind,
    entry: &Entry,
    reads: &AtomicUsize,
) -> io::Result<Option<EntryCommands>> {
    let position = position_after(state, entry.log_id)?;
    let mut commands = EntryCommands::decode(entry)?;
    if commands.batch.proposals.is_empty() || !commands.batch.proposals.iter().all(is_small) {
        return Ok(None);
    }
    let snapshot = state.snapshot();
    let Some(in_memory) = snapshot.in_memory() else { return Ok(None) };
    let cached = state.recent_rows.over(in_memory.as_ref());
    let rows = BriefReads { state: &cached, reads, has_failed: AtomicBool::new(false) };
    let changes = commands.run(&rows, kind, entry.log_id);
    if rows.has_failed.load(Relaxed) {
        return Ok(None);
    }
    commands.record_stamp(state);
    match state.commit_by(changes?, position, |store, changes| store.commit_at_once(changes)) {
        Ok(()) => Ok(Some(commands)),
        Err(StateError::NotInMemory) => Ok(None),
        Err(error) => Err(io::Error::other(error)),
    }
}

/// Returns true for the frequent commands that usually read few rows.
fn is_small(proposal: &Proposal) -> bool {
    use tree_command::What::{CreateFolder, DeleteEntry, MoveEntry, PutFile};
    match proposal.command.as_ref().and_then(|command| command.what.as_ref()) {
        Some(command::What::Tree(tree)) => {
            matches!(tree.what, Some(PutFile(_) | MoveEntry(_) | DeleteEntry(_) | CreateFolder(_)))
        }
        Some(_) | None => false,
    }
}

/// A view that allows few reads. It remembers a failure, whatever the command makes of it.
struct BriefReads<'a> {
    state: &'a dyn ReadState,
    reads: &'a AtomicUsize,
    has_failed: AtomicBool,
}

impl BriefReads<'_> {
    fn counted<T>(&self, read: Result<T, StateError>) -> Result<T, StateError> {
        let is_allowed = self.reads.fetch_add(1, Relaxed) < limits::BRIEF_APPLY_READS_MAX;
        let read = if is_allowed { read } else { Err(StateError::NotInMemory) };
        read.inspect_err(|_| self.has_failed.store(true, Relaxed))
    }
}

impl ReadState for BriefReads<'_> {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, StateError> {
        self.counted(self.state.get(family, key))
    }

    fn scan<'a>(
        &'a self,
        family: Family,
        start: Bound<&[u8]>,
        end: Bound<&[u8]>,
        direction: Direction,
    ) -> Rows<'a> {
        match self.counted(Ok(self.state.scan(family, start, end, direction))) {
            Ok(rows) => Box::new(rows.map(move |row| self.counted(row))),
            Err(error) => Box::new(std::iter::once(Err(error))),
        }
    }
}

#[cfg(all(test, feature = "rocksdb"))]
mod tests;
