//! Counts the metadata that each account has recently written to the groups that this node leads.
//!
//! Quotas count only contents and current entries. This counts every row, such as those of notes,
//! chat, the history and the change feed, so no kind of command can be forgotten. The counts are
//! kept in memory, and start again with the node.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use skep_placement::ids::RecordId;
use tokio::time::Instant;

use crate::consensus::limits;

/// The counts of all accounts. Clones share them.
#[derive(Clone, Debug, Default)]
pub(crate) struct RecentWrites(Arc<Mutex<WrittenBytes>>);

#[derive(Debug, Default)]
struct WrittenBytes {
    of_accounts: BTreeMap<RecordId, AccountWrites>,
    faded_at: Option<Instant>,
}

#[derive(Debug, Default)]
struct AccountWrites {
    bytes: u64,
    /// The part that was written since the disk has counted as full for the account, if it does.
    while_full: Option<u64>,
}

impl RecentWrites {
    pub(crate) fn add(&self, account: RecordId, bytes: u64) {
        let mut written = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let own = written.of_accounts.entry(account).or_default();
        own.bytes += bytes;
        own.while_full = own.while_full.map(|before| before + bytes);
    }

    /// Returns `None` if an account has written less than `allowed` bytes. Otherwise the disk
    /// counts as full for it, and this returns the bytes that it has written since.
    pub(crate) fn bytes_while_full(&self, account: RecordId, allowed: u64) -> Option<u64> {
        let mut written = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let own = written.of_accounts.entry(account).or_default();
        own.while_full = (own.bytes >= allowed).then(|| own.while_full.unwrap_or(0));
        own.while_full
    }

    /// Forgets a hundredth of each count, if that is due.
    pub(crate) fn fade(&self, now: Instant) {
        let mut written = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if now >= *written.faded_at.get_or_insert(now) + limits::RECENT_WRITES_FADE_INTERVAL {
            written.faded_at = Some(now);
            let faded = |bytes: u64| bytes - bytes.div_ceil(100);
            written.of_accounts.retain(|_, own| {
                (own.bytes, own.while_full) = (faded(own.bytes), own.while_full.map(faded));
                own.bytes > 0
            });
        }
    }
}
