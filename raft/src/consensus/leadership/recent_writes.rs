//! Counts the metadata that each account has recently written to this node's replicas.
//!
//! Quotas count only contents and current entries. This counts every row, such as those of notes,
//! chat, the history and the change feed, so no kind of command can be forgotten. The counts are
//! kept in memory, and start again with the node. Followers count too, so that an account does not
//! get more room from each new leader.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use skep_metadata::wire::meta::v1::{Batch, Command, Outcomes, command, identity_command};
use skep_placement::ids::RecordId;
use tokio::time::Instant;

use crate::consensus::limits;

/// The counts of all accounts. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct RecentWrites(Arc<Mutex<WrittenBytes>>);

/// The holder of one count.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct MetadataWriter {
    pub(crate) account: RecordId,
    /// True for external users, visitors and bulk audit lines.
    is_secondary: bool,
}

impl MetadataWriter {
    /// Returns the writer of a command, or `None` for the cluster's own commands. Clients cause
    /// the audit lines of reads and refusals, so all of those together count as one more account.
    pub(crate) fn of(command: &Command) -> Option<Self> {
        if command.actor.is_none()
            && let Some(command::What::Identity(identity)) = &command.what
            && let Some(identity_command::What::NoteRefusal(lines)) = &identity.what
        {
            return Some(Self { account: RecordId::default(), is_secondary: lines.is_bulk });
        }
        let account = command.charged_account()?;
        let is_secondary = command
            .actor
            .as_ref()
            .is_some_and(|it| !it.user.is_empty() && it.user != account.0.as_slice());
        Some(Self { account, is_secondary })
    }

    /// Returns the bytes that this writer may have written while `room_bytes` are left.
    pub(crate) fn allowed_bytes(self, room_bytes: u64) -> u64 {
        let room = room_bytes - (room_bytes / 2).min(limits::COMPACTION_ROOM_BYTES);
        if self.is_secondary { room / limits::SECONDARY_WRITER_DIVISOR } else { room }
    }
}

#[derive(Debug, Default)]
struct WrittenBytes {
    of_accounts: BTreeMap<MetadataWriter, AccountWrites>,
    faded_at: Option<Instant>,
    /// Each [`LargeWrite`] of any account holds a clone of this.
    large_writes: Arc<()>,
}

#[derive(Debug, Default)]
struct AccountWrites {
    bytes: u64,
    /// The part that was written since the disk has counted as full for the account, if it does.
    while_full: Option<u64>,
    /// Each [`LargeWrite`] of the account holds a clone of this.
    large_writes: Arc<()>,
}

/// The room that is set aside for a copy or a batch, until this is dropped.
#[derive(Debug, Default)]
pub(crate) struct LargeWrite {
    _of_account: Option<Arc<()>>,
    _of_node: Option<Arc<()>>,
}

/// The room that large writes may take while they are in flight.
#[derive(Clone, Copy, Debug)]
pub(crate) struct LargeWriteRoom {
    /// The room for one account, including what it has recently written.
    pub(crate) account_bytes: u64,
    /// The room for all accounts together.
    pub(crate) node_bytes: u64,
}

impl RecentWrites {
    /// Counts an applied log entry. A command that wrote few rows still takes room in the log.
    pub(crate) fn add_entry(&self, batch: &Batch, outcomes: &Outcomes) {
        for (proposal, rows_bytes) in batch.proposals.iter().zip(&outcomes.written_bytes) {
            if let Some(command) = &proposal.command
                && let Some(writer) = MetadataWriter::of(command)
            {
                self.add(writer, (prost::Message::encoded_len(command) as u64).max(*rows_bytes));
            }
        }
    }

    pub(crate) fn add(&self, writer: MetadataWriter, bytes: u64) {
        let mut written = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let own = written.of_accounts.entry(writer).or_default();
        own.bytes += bytes;
        own.while_full = own.while_full.map(|before| before + bytes);
    }

    /// Returns `None` if an account has written less than `allowed` bytes. Otherwise the disk
    /// counts as full for it, and this returns the bytes that it has written since.
    pub(crate) fn bytes_while_full(&self, writer: MetadataWriter, allowed: u64) -> Option<u64> {
        let mut written = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let own = written.of_accounts.entry(writer).or_default();
        own.while_full = (own.bytes >= allowed).then(|| own.while_full.unwrap_or(0));
        own.while_full
    }

    /// Sets room aside for a command whose rows can be counted only after it has been applied.
    /// Returns `None` if earlier ones may yet use up the room. Only the node's first is exempt.
    pub(crate) fn begin_large(
        &self,
        writer: MetadataWriter,
        room: LargeWriteRoom,
    ) -> Option<LargeWrite> {
        let mut written = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let WrittenBytes { of_accounts, large_writes, .. } = &mut *written;
        let own = of_accounts.entry(writer).or_default();
        let set_aside = |writes: &Arc<()>| {
            (Arc::strong_count(writes) as u64 - 1) * limits::LARGE_WRITE_ROOM_BYTES
        };
        let of_account = set_aside(&own.large_writes);
        let of_node = set_aside(large_writes);
        let fits_account = of_account == 0 || own.bytes + of_account < room.account_bytes;
        let fits_node = of_node == 0 || of_node + limits::LARGE_WRITE_ROOM_BYTES <= room.node_bytes;
        (fits_account && fits_node).then(|| LargeWrite {
            _of_account: Some(Arc::clone(&own.large_writes)),
            _of_node: Some(Arc::clone(large_writes)),
        })
    }

    /// Forgets a hundredth of each count, if that is due.
    pub(crate) fn fade(&self, now: Instant) {
        let mut written = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if now >= *written.faded_at.get_or_insert(now) + limits::RECENT_WRITES_FADE_INTERVAL {
            written.faded_at = Some(now);
            let faded = |bytes: u64| bytes - bytes.div_ceil(100);
            written.of_accounts.retain(|_, own| {
                (own.bytes, own.while_full) = (faded(own.bytes), own.while_full.map(faded));
                own.bytes > 0 || Arc::strong_count(&own.large_writes) > 1
            });
        }
    }
}
