//! Limits the part of one log entry that an account's commands may take.
//!
//! All commands of an entry are answered together, so each of them waits for the others. Once an
//! account has had its share, its further commands are turned away without effect, and their
//! gateways propose them again.
//!
//! Invariant: everything that a command reads or writes counts, also if it is rejected or only
//! returns a stored result.

use std::collections::BTreeMap;

use skep_placement::ids::RecordId;

use crate::state::limits;
use crate::state::transaction::Transaction;

/// The reads that each account has made in this entry.
#[derive(Default)]
pub(super) struct EntryShares(BTreeMap<RecordId, usize>);

impl EntryShares {
    /// Returns true if the account must leave the rest of the entry to others.
    pub(super) fn is_used_up(&self, transaction: &Transaction<'_>, account: RecordId) -> bool {
        transaction.is_contended()
            && self.0.get(&account).is_some_and(|reads| *reads > limits::READS_PER_ENTRY_SHARE)
    }

    pub(super) fn charge(&mut self, account: RecordId, reads: usize) {
        *self.0.entry(account).or_default() += reads;
    }
}
