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
    of_accounts: BTreeMap<RecordId, u64>,
    faded_at: Option<Instant>,
}

impl RecentWrites {
    pub(crate) fn add(&self, account: RecordId, bytes: u64) {
        let mut written = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        *written.of_accounts.entry(account).or_default() += bytes;
    }

    pub(crate) fn bytes_of(&self, account: RecordId) -> u64 {
        let written = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        written.of_accounts.get(&account).copied().unwrap_or(0)
    }

    /// Forgets a hundredth of each count, if that is due.
    pub(crate) fn fade(&self, now: Instant) {
        let mut written = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if now >= *written.faded_at.get_or_insert(now) + limits::RECENT_WRITES_FADE_INTERVAL {
            written.faded_at = Some(now);
            written.of_accounts.values_mut().for_each(|bytes| *bytes -= bytes.div_ceil(100));
            written.of_accounts.retain(|_, bytes| *bytes > 0);
        }
    }
}
