//! The folder sums, counters and totals, which a transaction keeps in decoded form.

use skep_placement::ids::EntryId;

use super::Transaction;
use crate::keys::{Counter, CounterKey, SumsKey};
use crate::level::Level;
use crate::store::StateError;
use crate::wire::meta::v1::{FolderSums, GroupTotals};

impl Transaction<'_> {
    /// Returns a folder's sums, or `None` if it has none yet.
    pub(crate) fn sums(&self, folder: EntryId) -> Result<Option<FolderSums>, StateError> {
        match self.overlay.sums.get(folder) {
            Some(sums) => Ok(Some(sums)),
            None => self.get(&SumsKey { folder }),
        }
    }

    pub(crate) fn set_sums(&mut self, folder: EntryId, mut sums: FolderSums) {
        sums.etag_has_id |= self.level >= Level::TWO && sums.changed_at == self.stamp();
        self.overlay.sums.set(folder, sums);
    }

    /// Increments a counter and returns its new value. The first value is 1.
    pub(crate) fn next(&mut self, which: Counter) -> Result<u64, StateError> {
        let last = match self.overlay.counters.get(which) {
            Some(last) => last,
            None => self.get(&CounterKey { which })?.unwrap_or(0),
        };
        self.overlay.counters.set(which, last + 1);
        Ok(last + 1)
    }

    /// Returns the group's totals.
    pub(crate) fn totals(&self) -> GroupTotals {
        self.overlay.totals.get(()).unwrap_or_default()
    }

    /// Updates the group's totals.
    pub(crate) fn count(
        &mut self,
        change: impl FnOnce(&mut GroupTotals) -> Result<(), StateError>,
    ) -> Result<(), StateError> {
        let was = self.totals();
        let mut is = was;
        change(&mut is)?;
        if is != was {
            self.overlay.totals.set((), is);
        }
        Ok(())
    }
}

/// Subtracts from a counter. An underflow is reported as corruption.
pub(crate) fn take(counter: &mut u64, amount: u64, what: &str) -> Result<(), StateError> {
    *counter = counter.checked_sub(amount).ok_or_else(|| {
        StateError::corrupt(format!("{what}: cannot subtract {amount} from {counter}"))
    })?;
    Ok(())
}

/// Subtracts from a counter, stopping at 0. This is for counters that may be too low, such as one
/// that has stopped at its maximum.
pub(crate) fn take_saturating(counter: &mut u64, amount: u64) {
    *counter = counter.saturating_sub(amount);
}
