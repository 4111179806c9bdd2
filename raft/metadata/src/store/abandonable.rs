//! A snapshot that stops answering once nobody waits for the result, so that a query of any kind
//! ends with its request.

use std::ops::Bound;
use std::sync::{Arc, Weak};

use bytes::Bytes;

use super::{Direction, Family, LastRow, ReadState, Rows, StateError};

/// A snapshot whose reads fail with [`StateError::Abandoned`] once its [`ReadInterest`] is dropped.
pub struct AbandonableState {
    state: Arc<dyn ReadState>,
    interest: Weak<()>,
}

/// The guard held by the task that waits for the result. Dropping it makes further reads fail.
#[derive(Debug)]
pub struct ReadInterest {
    _alive: Arc<()>,
}

impl std::fmt::Debug for AbandonableState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("AbandonableState").finish_non_exhaustive()
    }
}

impl AbandonableState {
    /// Wraps a snapshot.
    #[must_use]
    pub fn over(state: Arc<dyn ReadState>) -> (Self, ReadInterest) {
        let alive = Arc::new(());
        (Self { state, interest: Arc::downgrade(&alive) }, ReadInterest { _alive: alive })
    }

    fn check(&self) -> Result<(), StateError> {
        if self.interest.strong_count() == 0 { Err(StateError::Abandoned) } else { Ok(()) }
    }
}

impl ReadState for AbandonableState {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, StateError> {
        self.check()?;
        self.state.get(family, key)
    }

    fn scan<'a>(
        &'a self,
        family: Family,
        start: Bound<&[u8]>,
        end: Bound<&[u8]>,
        direction: Direction,
    ) -> Rows<'a> {
        Box::new(AbandonableRows {
            state: self,
            rows: self.state.scan(family, start, end, direction),
        })
    }

    fn last_rows<'a>(&'a self, family: Family) -> LastRow<'a> {
        let mut last_row = self.state.last_rows(family);
        Box::new(move |start, end| self.check().and_then(|()| last_row(start, end)))
    }

    fn count(
        &self,
        family: Family,
        start: Bound<&[u8]>,
        end: Bound<&[u8]>,
    ) -> Result<u64, StateError> {
        self.check()?;
        self.state.count(family, start, end)
    }
}

struct AbandonableRows<'a> {
    state: &'a AbandonableState,
    rows: Rows<'a>,
}

impl Iterator for AbandonableRows<'_> {
    type Item = Result<super::Row, StateError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.nth(0)
    }

    /// Forwards the call, because a store can skip rows without copying them.
    fn nth(&mut self, skipped: usize) -> Option<Self::Item> {
        let row = if skipped == 0 { self.rows.next() } else { self.rows.nth(skipped) }?;
        Some(self.state.check().and(row))
    }
}

#[cfg(test)]
mod tests {
    use super::{AbandonableState, Arc, Bound, Direction, Family, ReadState, StateError};
    use crate::store::{Changes, MemoryStore, StateStore};

    #[test]
    fn a_scan_fails_once_nobody_waits_for_it() {
        let (store, mut changes) = (MemoryStore::default(), Changes::new());
        for key in ["a", "b"] {
            changes.put(Family::Tree, key.into(), key.into());
        }
        store.commit(changes).expect("memory does not fail");
        let (state, interest) = AbandonableState::over(Arc::from(store.snapshot()));
        let all = Bound::Unbounded;
        let mut rows = state.scan(Family::Tree, all, all, Direction::Forward);
        assert!(matches!(rows.next(), Some(Ok(_))));
        drop(interest);
        assert_eq!(rows.next(), Some(Err(StateError::Abandoned)));
        assert_eq!(state.get(Family::Tree, b"a"), Err(StateError::Abandoned));
    }
}
