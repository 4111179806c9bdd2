//! A snapshot for queries that run on the runtime's threads. Even a point lookup reads once per
//! folder on its path, and users decide how long a path is.

use std::ops::Bound;
use std::sync::atomic::AtomicUsize;
use std::sync::atomic::Ordering::Relaxed;

use bytes::Bytes;
use skep_metadata::store::{Direction, Family, ReadState, Rows, StateError};

use crate::consensus::limits;

/// A snapshot that fails with [`StateError::NotInMemory`] after [`limits::INLINE_READS_MAX`]
/// reads, so that the query starts again on a blocking thread.
pub(super) struct BriefState<'a> {
    state: &'a dyn ReadState,
    reads: AtomicUsize,
    may_scan: bool,
}

impl<'a> BriefState<'a> {
    pub(super) fn over(state: &'a dyn ReadState) -> Self {
        Self { state, reads: AtomicUsize::new(0), may_scan: true }
    }

    /// Also fails at the first scan, for a query whose rows can be many and large.
    pub(super) fn without_scans(state: &'a dyn ReadState) -> Self {
        Self { may_scan: false, ..Self::over(state) }
    }

    fn count_read(&self) -> Result<(), StateError> {
        let is_allowed = self.reads.fetch_add(1, Relaxed) < limits::INLINE_READS_MAX;
        if is_allowed { Ok(()) } else { Err(StateError::NotInMemory) }
    }
}

impl ReadState for BriefState<'_> {
    fn get(&self, family: Family, key: &[u8]) -> Result<Option<Bytes>, StateError> {
        self.count_read()?;
        self.state.get(family, key)
    }

    fn scan<'a>(
        &'a self,
        family: Family,
        start: Bound<&[u8]>,
        end: Bound<&[u8]>,
        direction: Direction,
    ) -> Rows<'a> {
        let allowed = if self.may_scan { self.count_read() } else { Err(StateError::NotInMemory) };
        match allowed {
            Ok(()) => self.state.scan(family, start, end, direction),
            Err(error) => Box::new(std::iter::once(Err(error))),
        }
    }
}

#[cfg(test)]
mod tests {
    use skep_metadata::store::{MemoryStore, StateStore};

    use super::{Bound, BriefState, Direction, Family, ReadState, StateError, limits};

    #[test]
    fn a_long_query_must_leave_the_runtime() {
        let snapshot = MemoryStore::default().snapshot();
        let (state, all) = (BriefState::over(snapshot.as_ref()), Bound::Unbounded);
        for _ in 0..limits::INLINE_READS_MAX {
            assert_eq!(state.get(Family::Tree, b"a"), Ok(None));
        }
        assert_eq!(state.get(Family::Tree, b"a"), Err(StateError::NotInMemory));
        let row = state.scan(Family::Tree, all, all, Direction::Forward).next();
        assert_eq!(row, Some(Err(StateError::NotInMemory)));
        let state = BriefState::without_scans(snapshot.as_ref());
        assert_eq!(state.get(Family::Tree, b"a"), Ok(None));
        assert_eq!(state.scan(Family::Tree, all, all, Direction::Forward).next(), row);
    }
}
