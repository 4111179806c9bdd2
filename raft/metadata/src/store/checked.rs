//! A snapshot whose reads can be made to fail, so that work of any kind ends once it is no longer
//! wanted or has read too much.

use std::ops::Bound;
use std::sync::Arc;

use bytes::Bytes;

use super::{Direction, Family, LastRow, ReadState, Row, Rows, StateError};
use crate::state::limits;

/// The number of bytes of a record that count as one more read.
const BYTES_PER_READ: usize = 1_024;

/// A snapshot that passes the cost of each read to a function, and fails if that does. The cost is
/// counted in reads, of which a large record counts as several.
pub struct CheckedState<Check> {
    state: Arc<dyn ReadState>,
    check: Check,
}

/// The guard held by the task that waits for the result. Dropping it makes further reads fail.
#[derive(Debug)]
pub struct ReadInterest {
    _alive: Arc<()>,
}

/// Returns a snapshot whose reads fail with [`StateError::Abandoned`] once the guard is dropped.
#[must_use]
pub fn abandonable(state: Arc<dyn ReadState>) -> (impl ReadState, ReadInterest) {
    let alive = Arc::new(());
    let interest = Arc::downgrade(&alive);
    let check = move |_reads| {
        if interest.strong_count() == 0 { Err(StateError::Abandoned) } else { Ok(()) }
    };
    (CheckedState::over(state, check), ReadInterest { _alive: alive })
}

impl<Check> std::fmt::Debug for CheckedState<Check> {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("CheckedState").finish_non_exhaustive()
    }
}

impl<Check: Fn(usize) -> Result<(), StateError> + Send + Sync> CheckedState<Check> {
    /// Wraps a snapshot.
    #[must_use]
    pub fn over(state: Arc<dyn ReadState>, check: Check) -> Self {
        Self { state, check }
    }
}

impl<Check: Fn(usize) -> Result<(), StateError> + Send + Sync> ReadState for CheckedState<Check> {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, StateError> {
        let value = self.state.get(family, key)?;
        (self.check)(1 + value.as_ref().map_or(0, Bytes::len) / BYTES_PER_READ)?;
        Ok(value)
    }

    fn scan<'a>(
        &'a self,
        family: Family,
        start: Bound<&[u8]>,
        end: Bound<&[u8]>,
        direction: Direction,
    ) -> Rows<'a> {
        if let Err(error) = (self.check)(limits::READS_PER_SCAN) {
            return Box::new(std::iter::once(Err(error)));
        }
        let rows = self.state.scan(family, start, end, direction);
        Box::new(CheckedRows { check: &self.check, rows })
    }

    fn shrink_cache(&self) {
        self.state.shrink_cache();
    }

    fn last_rows<'a>(&'a self, family: Family) -> LastRow<'a> {
        let mut last_row = self.state.last_rows(family);
        Box::new(move |start, end| (self.check)(1).and_then(|()| last_row(start, end)))
    }

    fn count(
        &self,
        family: Family,
        start: Bound<&[u8]>,
        end: Bound<&[u8]>,
    ) -> Result<u64, StateError> {
        (self.check)(limits::READS_PER_SCAN)?;
        self.state.count(family, start, end)
    }
}

struct CheckedRows<'a, Check> {
    check: &'a Check,
    rows: Rows<'a>,
}

impl<Check: Fn(usize) -> Result<(), StateError>> Iterator for CheckedRows<'_, Check> {
    type Item = Result<Row, StateError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.nth(0)
    }

    /// Forwards the call, because a store can skip rows without copying them.
    fn nth(&mut self, skipped: usize) -> Option<Self::Item> {
        let row = if skipped == 0 { self.rows.next() } else { self.rows.nth(skipped) }?;
        let bytes = row.as_ref().map_or(0, |(_, value)| value.len());
        Some((self.check)(1 + bytes / BYTES_PER_READ).and(row))
    }
}

#[cfg(test)]
mod tests {
    use super::{Arc, Bound, Direction, Family, ReadState, StateError, abandonable};
    use crate::store::{Changes, MemoryStore, StateStore};

    #[test]
    fn a_scan_fails_once_nobody_waits_for_it() {
        let (store, mut changes) = (MemoryStore::default(), Changes::new());
        for key in ["a", "b"] {
            changes.put(Family::Tree, key.into(), key.into());
        }
        store.commit(changes).expect("memory does not fail");
        let (state, interest) = abandonable(Arc::from(store.snapshot()));
        let all = Bound::Unbounded;
        let mut rows = state.scan(Family::Tree, all, all, Direction::Forward);
        assert!(matches!(rows.next(), Some(Ok(_))));
        drop(interest);
        assert_eq!(rows.next(), Some(Err(StateError::Abandoned)));
        assert_eq!(state.get(Family::Tree, b"a"), Err(StateError::Abandoned));
    }
}
