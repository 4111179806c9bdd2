//! The memory budget of a queue of commands.
//!
//! Invariant: one account takes only a part of the queue, by bytes and by number. A command counts
//! until it leaves the queue, even if its caller has stopped waiting.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use skep_metadata::wire::meta::v1::Proposal;
use skep_placement::ids::RecordId;

use crate::consensus::leadership::recent_writes::{LargeWrite, MetadataWriter};
use crate::consensus::limits;

/// The room in one queue. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct QueueRoom(Arc<Mutex<QueuedBytes>>);

#[derive(Debug, Default)]
struct QueuedBytes {
    total: usize,
    of_accounts: BTreeMap<RecordId, usize>,
}

/// The room that one command takes, until this is dropped.
#[derive(Debug)]
pub(crate) struct QueuePlace {
    room: QueueRoom,
    writer: Option<MetadataWriter>,
    bytes: usize,
    pub(crate) on_disk: LargeWrite,
}

impl QueueRoom {
    /// Takes room for a proposal of this size. Returns `None` if there is none for its account.
    pub(crate) fn take(&self, proposal: &Proposal, bytes: usize) -> Option<QueuePlace> {
        let writer = proposal.command.as_ref().and_then(MetadataWriter::of);
        let bytes = bytes.max(limits::WAITING_COMMAND_BYTES_MIN);
        let mut queued = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if queued.total + bytes > limits::WAITING_BYTES_MAX {
            return None;
        }
        if let Some(MetadataWriter { account, .. }) = writer {
            let held = queued.of_accounts.get(&account).unwrap_or(&0) + bytes;
            if held > limits::WAITING_BYTES_PER_ACCOUNT_MAX {
                return None;
            }
            queued.of_accounts.insert(account, held);
        }
        queued.total += bytes;
        Some(QueuePlace { room: self.clone(), writer, bytes, on_disk: LargeWrite::default() })
    }
}

impl Drop for QueuePlace {
    fn drop(&mut self) {
        let mut queued = self.room.0.lock().unwrap_or_else(PoisonError::into_inner);
        queued.total -= self.bytes;
        if let Some(MetadataWriter { account, .. }) = self.writer
            && let Some(held) = queued.of_accounts.get_mut(&account)
        {
            *held -= self.bytes;
            if *held == 0 {
                queued.of_accounts.remove(&account);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use skep_metadata::wire::meta::v1::Command;

    use super::{Proposal, QueueRoom, limits};

    #[test]
    fn one_account_leaves_room_for_others() {
        let room = QueueRoom::default();
        let take = |account: u8, bytes| {
            let command = Command { account: vec![account; 16].into(), ..Command::default() };
            room.take(&Proposal { command: Some(command), ..Proposal::default() }, bytes)
        };
        for bytes in [1, 100_000, limits::ENTRY_BYTES_MAX] {
            let held: Vec<_> = std::iter::from_fn(|| take(1, bytes)).collect();
            assert!((1..=limits::WAITING_COMMANDS_MAX / 2).contains(&held.len()));
            assert!(take(2, limits::ENTRY_BYTES_MAX).is_some());
        }
        assert!(room.0.lock().expect("nobody has panicked").of_accounts.is_empty());
    }
}
